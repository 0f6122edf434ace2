package pipelines

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// postgres is a PostgreSQL server with logical replication, which ends with its test.
type postgres struct {
	binDir string
	dir    string
	port   string
}

// findPostgres returns the folder of the server's programs. If they are not in PATH, it uses Debian's package.
func findPostgres(t *testing.T) string {
	if path, err := exec.LookPath("initdb"); err == nil {
		path, err = filepath.EvalSymlinks(path)
		require.NoError(t, err)
		return filepath.Dir(path)
	}
	const debian = "/usr/lib/postgresql/*/bin/initdb"
	require.NoError(t, kafka.Needed(t.Context(), io.Discard, "ls "+debian, "postgresql"), "install PostgreSQL, and put initdb into PATH")
	paths, err := filepath.Glob(debian)
	require.NoError(t, err)
	return filepath.Dir(paths[0])
}

// nobody runs PostgreSQL if the tests run as root, which it refuses.
const nobody = 65534

func startPostgres(t *testing.T) *postgres {
	ports, err := kafka.FreePorts(1)
	require.NoError(t, err)
	dir, err := os.MkdirTemp("", "kbroker-postgres-") //nolint:usetesting // Another user cannot enter t.TempDir.
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	if os.Geteuid() == 0 {
		require.NoError(t, os.Chown(dir, nobody, nobody))
	}
	db := &postgres{binDir: findPostgres(t), dir: dir, port: strconv.Itoa(ports[0])}
	create := db.command(t.Context(), "initdb", "-D", dir, "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync")
	require.NoError(t, kafka.Run(create, io.Discard))

	server := db.command(t.Context(), "postgres", "-D", dir, "-h", "127.0.0.1", "-p", db.port, "-k", dir, "-F", "-c", "wal_level=logical",
		"-c", "log_min_messages=fatal")
	server.Stderr = t.Output()
	server.Cancel = func() error { return server.Process.Signal(syscall.SIGQUIT) } // Unlike SIGKILL, this frees its shared memory.
	server.WaitDelay = patience
	require.NoError(t, server.Start())
	t.Cleanup(func() { server.Wait() })
	answers := func(ctx context.Context) error { return db.execute(ctx, "SELECT 1") }
	require.NoError(t, kit.Wait{Patience: patience}.For(t.Context(), "PostgreSQL to answer", answers))
	return db
}

func (db *postgres) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := kafka.Command(ctx, filepath.Join(db.binDir, program), args...)
	cmd.Dir = db.dir
	if os.Geteuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return cmd
}

// execute runs statements in one transaction.
func (db *postgres) execute(ctx context.Context, format string, a ...any) error {
	psql := db.command(ctx, "psql", "-X", "-h", "127.0.0.1", "-p", db.port, "-U", "postgres", "-c", fmt.Sprintf(format, a...))
	return kafka.Run(psql, io.Discard)
}
