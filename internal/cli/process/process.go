package process

import (
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/cli/kafkatools/names"
)

// Start runs this program with other arguments in a process that outlives this one, and appends its output to a file.
func Start(args, env []string, outputFile string) (*os.Process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	out, err := os.OpenFile(outputFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640) // It gets the audit lines.
	if err != nil {
		return nil, err
	}
	defer func() { _ = out.Close() }() // the process has its own
	cmd := exec.Command(self, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = env, out, out, detached()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return cmd.Process, nil
}

// Server is a process of kbroker that runs a node.
type Server struct {
	PID int
	// Config is what the node was started with. Its file is named so that this process can read it.
	Config config.Options
	// Signal reaches no other process if the id has been reused.
	Signal func(os.Signal) error
}

// mainPackage identifies a binary of kbroker, whatever its name and version.
const mainPackage = "github.com/kbroker/kbroker/cmd/kbroker"

// Servers lists the nodes whose processes this user may inspect. It needs the /proc of Linux.
func Servers() ([]Server, error) {
	return serversIn("/proc", func(executable string) bool {
		info, err := buildinfo.ReadFile(executable)
		return err == nil && info.Path == mainPackage
	})
}

func serversIn(proc string, isKbroker func(executable string) bool) ([]Server, error) {
	entries, err := os.ReadDir(proc)
	if err != nil {
		return nil, fmt.Errorf("cannot list the processes of this machine; send SIGTERM to the node yourself: %w", err)
	}
	var servers []Server
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		handle, err := os.FindProcess(pid) // before the checks, so that they concern the process that gets the signal
		if err != nil {
			continue
		}
		dir := filepath.Join(proc, e.Name())
		o, isServer := serverOptions(readWords(filepath.Join(dir, "cmdline")))
		if !isServer || !isKbroker(filepath.Join(dir, "exe")) {
			_ = handle.Release() // it fails only on Windows
			continue
		}
		o.Env = readWords(filepath.Join(dir, "environ"))
		if filepath.IsAbs(o.File) {
			o.File = dir + "/root" + o.File
		} else if o.File != "" {
			o.File = dir + "/cwd/" + o.File // Join would resolve ".." before the link
		}
		servers = append(servers, Server{PID: pid, Config: o, Signal: handle.Signal})
	}
	return servers, nil
}

// readWords returns nothing for a process that has ended or is not this user's.
func readWords(path string) []string {
	content, _ := os.ReadFile(path)
	if len(content) == 0 {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(content), "\x00"), "\x00")
}

// serverOptions reads the command line of a node. It refuses every other one, such as that of kbroker consume.
func serverOptions(argv []string) (o config.Options, isServer bool) {
	script, args, isScript := names.Find(argv)
	if isScript {
		o, daemon, err := ParseStart(args)
		return o, script == "kafka-server-start" && !daemon && err == nil
	}
	flags := serverFlags(&o)
	flags.StringVarP(&o.File, "config", "c", "", "")
	flags.Bool("schema-registry", false, "")
	isServer = len(argv) > 0 && flags.Parse(argv[1:]) == nil && flags.NArg() == 0
	return o, isServer
}

func serverFlags(o *config.Options) *pflag.FlagSet {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringArrayVar(&o.Overrides, "override", nil, "")
	return flags
}

// ParseStart reads the arguments of kafka-server-start: [-daemon] FILE [--override PROPERTY=VALUE]...
func ParseStart(args []string) (o config.Options, daemon bool, err error) {
	if len(args) > 0 && args[0] == "-daemon" {
		daemon, args = true, args[1:]
	}
	flags := serverFlags(&o)
	switch err := flags.Parse(args); {
	case err != nil:
		return o, daemon, err
	case flags.NArg() > 1:
		return o, daemon, fmt.Errorf("found non argument parameters: %s", strings.Join(flags.Args()[1:], ","))
	case flags.Arg(0) == "":
		return o, daemon, errors.New("the properties file is missing")
	}
	o.File = flags.Arg(0)
	return o, daemon, nil
}
