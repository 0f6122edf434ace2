package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

// member is a process of the client under test. A supervisor restarts it whenever it ends.
type member struct {
	name  string
	start func() *exec.Cmd
	log   string

	mu struct {
		sync.Mutex
		cmd     *exec.Cmd
		started time.Time
		stopped bool
		// ended counts its own exits, killed the times that it was killed.
		ended, killed int
		meant         bool // the end that comes next is ours
	}
	done chan struct{}
}

// crew are all processes of a client.
type crew []*member

func newCrew(size int, dir string, start func(i int) *exec.Cmd) (crew, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	var c crew
	for i := range size {
		m := &member{name: fmt.Sprintf("client %d", i+1), start: func() *exec.Cmd { return start(i) }, done: make(chan struct{})}
		m.log = filepath.Join(dir, fmt.Sprintf("client-%d.log", i+1))
		c = append(c, m)
		go m.supervise()
	}
	return c, nil
}

// restartPause keeps a client that cannot start from taking the machine.
const restartPause = 300 * time.Millisecond

func (m *member) supervise() {
	defer close(m.done)
	for m.run() {
		time.Sleep(restartPause)
	}
}

// run starts the process, waits for its end and reports whether to restart it.
func (m *member) run() bool {
	out, err := os.OpenFile(m.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return false
	}
	defer out.Close()
	m.mu.Lock()
	if m.mu.stopped {
		m.mu.Unlock()
		return false
	}
	cmd := m.start()
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		m.mu.Unlock()
		fmt.Fprintln(out, err)
		return true
	}
	m.mu.cmd, m.mu.started, m.mu.meant = cmd, time.Now(), false
	m.mu.Unlock()
	err = cmd.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.cmd = nil
	if m.mu.meant {
		m.mu.killed++
	} else {
		m.mu.ended++
		fmt.Fprintf(out, "%s ended by itself: %v\n", time.Now().Format(time.TimeOnly), err)
	}
	return !m.mu.stopped
}

// signal sends a signal to the process and all that it started, if it runs.
func (m *member) signal(s syscall.Signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.cmd == nil {
		return
	}
	m.mu.meant = m.mu.meant || s == syscall.SIGKILL
	_ = syscall.Kill(-m.mu.cmd.Process.Pid, s) // it may have ended just now
}

// describe says how long the process has run, and quotes the end of the log of all its starts.
func (m *member) describe() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	log, err := os.ReadFile(m.log)
	if err != nil {
		log = []byte(err.Error())
	}
	return fmt.Sprintf("%s was last started %s ago, was killed %d times and has ended by itself %d times; its log ends with:\n%s",
		m.name, time.Since(m.mu.started).Round(time.Second), m.mu.killed, m.mu.ended, end(string(log)))
}

// stop kills all processes for good and returns how often members had ended by themselves, and how often they were killed before.
func (c crew) stop() (ended, killed int) {
	for _, m := range c {
		m.mu.Lock()
		m.mu.stopped = true
		ended, killed = ended+m.mu.ended, killed+m.mu.killed
		m.mu.Unlock()
		m.signal(syscall.SIGKILL)
	}
	for _, m := range c {
		<-m.done
	}
	return ended, killed
}
