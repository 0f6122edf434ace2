package apps

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// program is the command line of a library's applications. The package's comment describes its input and its output.
type program []string

func (p program) run(ctx context.Context, r *Run, arrivals <-chan Application) error {
	cmd := kafka.Command(ctx, p[0], slices.Concat(p[1:], r.javaSettings)...) // The other programs ignore these arguments.
	if r.login != nil {
		cmd.Env = append(cmd.Environ(), "APPS_CA="+r.login.authorityFile)
	}
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var feeding sync.WaitGroup
	feeding.Go(func() {
		forEach(ctx, arrivals, func(a Application) {
			_, _ = io.WriteString(in, a.line()) // Wait reports the end of the program.
		})
	})
	for lines := bufio.NewScanner(out); lines.Scan(); {
		r.parse(lines.Text())
	}
	cancel()
	feeding.Wait()
	return cmd.Wait()
}

// forEach calls start for each application that arrives until ctx ends.
func forEach(ctx context.Context, arrivals <-chan Application, start func(Application)) {
	for {
		select {
		case a := <-arrivals:
			start(a)
		case <-ctx.Done():
			return
		}
	}
}

// parse records one line of a program's output.
func (r *Run) parse(line string) {
	matches := func(format string, fields ...any) bool {
		_, err := fmt.Sscanf(line, format, fields...)
		return err == nil
	}
	var name string
	var number int
	var read row
	switch words := strings.SplitN(line, " ", 3); {
	case matches("done %s %d", &name, &number):
		r.succeeded(name, number)
	case matches("read %s %d %d", &name, &read.partition, &read.offset):
		r.consumed(name, read.partition, read.offset)
	case matches("row %s %d %d %s %t", &name, &read.partition, &read.offset, &read.key, &read.deleted):
		r.cached(name, read)
	case len(words) == 3 && words[0] == "error":
		r.failed(words[1], Error, words[2])
	case len(words) == 3 && words[0] == "crash":
		r.failed(words[1], Crash, words[2])
	default:
		r.note(line)
	}
}
