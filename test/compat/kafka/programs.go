package kafka

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// Output runs a prepared program and returns what it printed, which also goes to log. An error carries the end of it.
func Output(cmd *exec.Cmd, log io.Writer) (string, error) {
	var out bytes.Buffer
	cmd.Stdout = io.MultiWriter(&out, log)
	cmd.Stderr = cmd.Stdout
	err := cmd.Run()
	if err != nil {
		text := out.String()
		err = fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args[:min(len(cmd.Args), 3)], " "), err, text[max(0, len(text)-2000):])
	}
	return out.String(), err
}

// Run is Output for programs whose output only matters when they fail.
func Run(cmd *exec.Cmd, log io.Writer) error {
	_, err := Output(cmd, log)
	return err
}

// Needed installs Debian packages unless the shell command probe succeeds.
func Needed(ctx context.Context, log io.Writer, probe string, packages ...string) error {
	if Run(Command(ctx, "sh", "-c", probe), io.Discard) == nil {
		return nil
	}
	if err := Apt(ctx, log, "", "update", "-qq"); err != nil {
		return err
	}
	return Apt(ctx, log, "", append([]string{"install", "-y", "-qq", "--no-install-recommends"}, packages...)...)
}

// CondaProgram installs a package of conda-forge with micromamba, unless it is cached, and returns the path of one of its programs.
func CondaProgram(ctx context.Context, condaPackage, name string) (string, error) {
	dir, err := Installed(strings.ReplaceAll(condaPackage, "=", "-"), func(dir string) error {
		install := Command(ctx, "micromamba", "create", "-y", "-q", "-p", filepath.Join(dir, "env"),
			"--override-channels", "-c", "conda-forge", condaPackage)
		return Run(install, io.Discard)
	})
	return filepath.Join(dir, "env", "bin", name), err
}

// aptPatience bounds the wait for another process's installation.
const aptPatience = 10 * time.Minute

// Apt runs apt-get in a directory, by default the working directory. It retries while another apt-get holds the lock.
func Apt(ctx context.Context, log io.Writer, dir string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, aptPatience)
	defer cancel()
	for {
		cmd := Command(ctx, "apt-get", args...)
		cmd.Dir = dir
		out, err := Output(cmd, log)
		if err == nil || !strings.Contains(out, "Could not get lock") {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}
