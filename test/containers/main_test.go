package containers

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

var (
	enabled  = flag.Bool("containers", false, "run the tests, which need a Docker engine")
	binary   = flag.String("kbroker", "", "put this binary into the image, on a private engine")
	autocrlf = flag.Bool("autocrlf", false, "build the image from a clone of the last commit with core.autocrlf=true")
	inside   = flag.Bool("inside", false, "set by the test itself when it runs under engine.sh")
)

const repository = "../.."

func TestMain(m *testing.M) {
	if flag.Parse(); !*enabled {
		return
	}
	if err := runOnEngine(context.Background(), m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runOnEngine(ctx context.Context, m *testing.M) error {
	quietly := func(name string, args ...string) error {
		return kafka.Run(kafka.Command(ctx, name, args...), io.Discard)
	}
	if *inside || *binary == "" && quietly("docker", "version") == nil {
		source := repository
		if *autocrlf {
			clone, err := os.MkdirTemp("", "kbroker-clone-")
			if err != nil {
				return err
			}
			defer os.RemoveAll(clone)
			if err := quietly("git", "clone", "--config", "core.autocrlf=true", repository, clone); err != nil {
				return err
			}
			source = clone
		}
		if err := quietly("make", "-C", source, "image"); err != nil {
			return err
		}
		m.Run()
		return nil
	}
	if *binary == "" {
		if err := quietly("make", "-C", repository, "build"); err != nil {
			return err
		}
		*binary = repository + "/bin/kbroker"
	}
	if err := download(ctx); err != nil {
		return err
	}
	cmd := kafka.Command(ctx, "./engine.sh", append([]string{*binary, os.Args[0], "-inside"}, os.Args[1:]...)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}

// download fills the cache, because there is no network under engine.sh.
func download(ctx context.Context) (err error) {
	for _, m := range modules() {
		if _, err := m.install(ctx); err != nil {
			return err
		}
	}
	if !testing.Short() {
		_, err = kafka.Install(ctx, kafka.DefaultVersion)
	}
	return err
}
