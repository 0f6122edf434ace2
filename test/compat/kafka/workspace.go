package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/kbroker/kbroker/internal/cli/profile/profiletest"
	"github.com/kbroker/kbroker/test/mutate"
)

// folderPrefix begins the name of every Workspace's folder; sweep looks for it.
const folderPrefix = "kbroker-compat-"

// lockName is the file in a Workspace's folder that is locked as long as its owner lives.
const lockName = ".lock"

// Workspace is a temporary folder and what runs in it. It is safe for concurrent use.
type Workspace struct {
	dir     string
	lock    *os.File
	signals chan os.Signal
	watched chan struct{}

	building sync.Mutex // held while a binary is built

	mu struct {
		sync.Mutex
		clusters []*Cluster
		closed   bool
	}
}

// NewWorkspace creates a temporary directory and removes those of killed processes. Close or a termination signal ends
// everything that was started in it.
func NewWorkspace() (*Workspace, error) {
	profiletest.Isolate()
	sweep(os.TempDir())
	dir, err := os.MkdirTemp("", folderPrefix)
	if err != nil {
		return nil, err
	}
	lock, err := lockFolder(dir)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	w := &Workspace{dir: dir, lock: lock, signals: make(chan os.Signal, 1), watched: make(chan struct{})}
	signal.Notify(w.signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	go w.watch()
	return w, nil
}

// Dir is the folder; callers may put their own files in it.
func (w *Workspace) Dir() string { return w.dir }

// watch waits for a signal, cleans up, and raises the signal again.
func (w *Workspace) watch() {
	defer close(w.watched)
	s, told := <-w.signals
	if !told {
		return
	}
	_ = w.clean() // the process is ending, so the error cannot be reported
	signal.Reset(s)
	if num, ok := s.(syscall.Signal); ok {
		_ = syscall.Kill(os.Getpid(), num)
	}
}

// Close kills what still runs, waits for it and removes the folder.
func (w *Workspace) Close() error {
	err := w.clean()
	signal.Stop(w.signals)
	w.mu.Lock()
	first := !w.mu.closed
	w.mu.closed = true
	w.mu.Unlock()
	if first {
		close(w.signals)
	}
	<-w.watched
	return err
}

func (w *Workspace) clean() error {
	w.mu.Lock()
	clusters := w.mu.clusters
	w.mu.clusters = nil
	w.mu.Unlock()
	var errs []error
	for _, c := range clusters {
		errs = append(errs, c.Close())
	}
	errs = append(errs, os.RemoveAll(w.dir), w.lock.Close())
	if err := errors.Join(errs...); err != nil && !errors.Is(err, os.ErrClosed) {
		return err
	}
	return nil
}

func (w *Workspace) add(c *Cluster) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.clusters = append(w.mu.clusters, c)
}

// Broker builds kbroker from this tree, once per set of build tags, and returns the binary's path.
func (w *Workspace) Broker(tags string) (string, error) {
	w.building.Lock()
	defer w.building.Unlock()
	path := filepath.Join(w.dir, strings.TrimSuffix("kbroker-"+tags, "-"))
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	root, err := ModuleRoot()
	if err != nil {
		return "", err
	}
	overlay := ""
	if slices.Contains(strings.Split(tags, ","), "uncoordinated") { // the shipped code has no such switch
		if overlay, err = mutate.Uncoordinated(root, path+".sources"); err != nil {
			return "", err
		}
	}
	cmd := Command(context.Background(), "go", "build", "-tags", tags, "-overlay", overlay, "-o", path, "./cmd/kbroker")
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build kbroker: %w\n%s", err, out)
	}
	return path, nil
}

// ModuleRoot is the folder of go.mod, found from this source file's place or from the working directory.
func ModuleRoot() (string, error) {
	if _, file, _, ok := runtime.Caller(0); ok {
		root := filepath.Join(filepath.Dir(file), "..", "..", "..")
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			return filepath.Clean(root), nil
		}
	}
	out, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	return filepath.Dir(strings.TrimSpace(string(out))), nil
}

// sweep removes the directories of dead processes, which it recognizes by their free lock.
func sweep(temp string) {
	dirs, err := filepath.Glob(filepath.Join(temp, folderPrefix+"*"))
	if err != nil {
		return
	}
	for _, dir := range dirs {
		if _, err := os.Stat(filepath.Join(dir, lockName)); err != nil {
			continue // still being created, or not a Workspace
		}
		if lock, err := lockFolder(dir); err == nil {
			_ = os.RemoveAll(dir) // the next sweep tries again
			_ = lock.Close()
		}
	}
}

// lockFolder takes the folder's lock without waiting.
func lockFolder(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return f, nil
}

// Command prepares a program that ends with this process: it gets a process group of its own, which is killed as a whole
// when ctx ends, and is killed by the kernel when its parent dies.
func Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.SysProcAttr = ownGroup()
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}
