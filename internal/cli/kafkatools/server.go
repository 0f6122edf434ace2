package kafkatools

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/cli/process"
)

const startUsage = "USAGE: kafka-server-start.sh [-daemon] server.properties [--override property=value]*"

func serverStartTool() tool {
	return tool{parser: ownParser, runsBare: true, command: command{name: "kafka-server-start", run: startServer}}
}

func startServer(s *session) error {
	o, daemon, err := process.ParseStart(s.words)
	switch {
	case slices.Contains(s.words, "--version"):
		s.printf("%s", kafkaVersion)
		return nil
	case len(s.words) == 0, slices.Contains(s.words, "--help"):
		s.printf(startUsage)
		return errReported
	case err != nil:
		return tersef("%v\n%s", err, startUsage)
	case daemon:
		err = startDaemon(s, o)
	default:
		err = s.env.Serve(o)
	}
	if err != nil { // also after a signal, when other tools are silent
		s.errorf("kbroker: %s", lines(err.Error()))
		return errReported
	}
	return nil
}

// startDaemon checks the configuration first, because nobody sees the errors of a process in the background.
func startDaemon(s *session, o config.Options) error {
	o.Env = s.env.Environ
	if _, _, err := config.Load(o); err != nil {
		return err
	}
	args := []string{"--config", o.File}
	for _, pair := range o.Overrides {
		args = append(args, "--override", pair)
	}
	dir := cmp.Or(s.getenv("LOG_DIR"), "logs")
	const elsewhere = "%w; LOG_DIR names another directory for the output"
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf(elsewhere, err)
	}
	file := filepath.Join(dir, "kafkaServer.out")
	p, err := process.Start(args, s.env.Environ, file)
	if failed, ok := errors.AsType[*os.PathError](err); ok && failed.Path == file {
		return fmt.Errorf(elsewhere, err)
	}
	if err != nil {
		return err
	}
	return p.Release()
}

func (s *session) getenv(name string) string {
	for _, pair := range s.env.Environ {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}

func serverStopTool() tool {
	return tool{runsBare: true, command: command{"kafka-server-stop",
		"Stop the kbroker nodes on this machine. SIGNAL may name another signal than TERM.", []option{
			{"node-id", integer, "stop only the node with this id"},
			{"process-role", text, "stop only nodes with exactly these process.roles, such as broker or broker,controller"},
		}, stopServers}}
}

func stopServers(s *session) error {
	name := strings.TrimPrefix(cmp.Or(s.getenv("SIGNAL"), "TERM"), "SIG")
	signal := map[string]os.Signal{
		"TERM": process.Terminate, "15": process.Terminate, "INT": os.Interrupt, "2": os.Interrupt, "KILL": os.Kill, "9": os.Kill,
	}[name]
	if signal == nil {
		return tersef("SIGNAL=%s is not supported: want TERM, INT or KILL", name)
	}
	if len(s.among("node-id", "process-role")) == 2 {
		s.printf("When both node-id and process-role are provided, the value for node-id will take precedence")
	}
	servers, err := s.env.Servers()
	if err != nil {
		return tersef("%v", err)
	}
	if servers = filter(servers, s.selectsServer); len(servers) == 0 {
		s.printf("No kafka server to stop")
		s.errorf("This command stops only kbroker. Apache Kafka needs its own kafka-server-stop.sh.")
		return errReported
	}
	for _, server := range servers {
		if failed := server.Signal(signal); failed != nil && !errors.Is(failed, os.ErrProcessDone) {
			s.errorf("Process %d was not stopped: %v", server.PID, failed)
			err = errReported
		}
	}
	return err
}

// selectsServer applies the options. A node whose configuration cannot be read matches none.
func (s *session) selectsServer(server process.Server) bool {
	if len(s.among("node-id", "process-role")) == 0 {
		return true
	}
	cfg, _, err := config.Load(server.Config)
	switch {
	case err != nil:
		s.errorf("Process %d is left alone, because its configuration cannot be read.", server.PID)
		return false
	case s.has("node-id"):
		return cfg.Node.ID == s.integer("node-id")
	}
	roles := splitList(valueOr(cfg.Value("process.roles"), ""), ",")
	return slices.Equal(sortedSet(roles), sortedSet(splitList(s.value("process-role"), ",")))
}
