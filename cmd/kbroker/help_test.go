package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHelpListsEveryCommandUnderATask(t *testing.T) {
	_, out, _ := runCommand(t, "help")
	require.Regexp(t, `Look up, restore, erase and compact keys:\n  compaction .*\n  key `, out)
	require.NotContains(t, out, "Additional Commands", "add the command to the tasks in internal/cli/help.go")
}

func TestCommandsAreFoundByTheWordsThatPeopleTry(t *testing.T) {
	for line, want := range map[string]string{
		"help erase":          "\nkbroker record erase ",
		"help gdpr":           "Usage:\n  kbroker key erase",
		"help look up":        "Usage:\n  kbroker key get",
		"help delete":         "\nkbroker topic delete ",
		"help frobnicate":     `there is no command "frobnicate"`,
		"compact":             "did you mean kbroker compaction run?",
		"erase t alice --yes": "did you mean kbroker key erase or kbroker record erase?",
		"status":              " kbroker health or ",
		"lag":                 "did you mean kbroker group describe?",
		"backup":              "docs/operate/backup.md",
		"help backup":         "docs/operate/backup.md",
		"serve --config x":    "kbroker without a command runs a broker",
		"frobnicate":          "key, leader,",
		"tropic":              "did you mean kbroker topic?",
	} {
		code, out, errOut := runCommand(t, strings.Fields(line)...)
		require.Contains(t, out+errOut, want, line)
		require.Equal(t, strings.HasPrefix(line, "help"), code == 0, line)
	}
}

func TestTheCommandsThatEraseListTheirFlagsInSections(t *testing.T) {
	for _, noun := range []string{"key", "record"} {
		_, out, _ := runCommand(t, noun, "erase", "--help")
		require.Regexp(t, `(?s)Examples:.*Selection flags:.* --topics .*Safety flags:.* --yes .*Output flags:.*Connection flags:.* --bootstrap `, out)
		require.Equal(t, 1, strings.Count(out, "-y, --yes"))
	}
}
