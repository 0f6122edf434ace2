package main

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/cli/command"
)

// wrongSettingVariable names the exit code for a wrong setting, after which the systemd unit does not restart the node. The usual
// code 2 cannot serve for that, because it also follows a panic or a file that is not there yet.
const wrongSettingVariable = "KBROKER_WRONG_SETTING_EXIT_CODE"

// withServiceExitCode gives that code to an error of load which only an edit of the configuration can end.
func withServiceExitCode(err error) error {
	code, unset := strconv.ParseUint(os.Getenv(wrongSettingVariable), 10, 8)
	problems, wrong := errors.AsType[config.Problems](err)
	awaitsProvider := slices.ContainsFunc(problems, func(p config.Problem) bool { return strings.HasPrefix(p.Value, "${") })
	if unset != nil || code == 0 || !wrong || awaitsProvider {
		return err
	}
	return &command.ExitError{Code: int(code), Err: unusableConfig{problems}}
}
