package crash

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// reportedLines is how much of each node's log a failed run prints.
const reportedLines = 30

// reportFailure ends the nodes of a failed run and keeps their logs and goroutines. A seed does not repeat the timing, so this may
// be the only evidence.
func (c *chaos) reportFailure() {
	if !c.Failed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	m, err := c.admin.Metadata(ctx, "t")
	c.Logf("partitions: %+v, error: %v", m.Topics["t"].Partitions.Sorted(), err)
	dir, err := os.MkdirTemp("", "kbroker-chaos-")
	if err != nil {
		c.Log("the logs cannot be kept:", err)
		return
	}
	for i, p := range c.nodes {
		lines := strings.SplitAfter(p.log.String(), "\n")
		p.quit()
		name := filepath.Join(dir, fmt.Sprint("node-", i+1, ".log"))
		err := os.WriteFile(name, []byte(p.log.String()), 0o600)
		c.Logf("node %d, whole in %s (error: %v):\n%s", i+1, name, err, strings.Join(lines[max(0, len(lines)-reportedLines):], ""))
	}
}

// quit makes a running process print its goroutines and end.
func (p *process) quit() {
	if p.cmd == nil {
		return
	}
	running := p.cmd.Process
	defer time.AfterFunc(10*time.Second, func() { running.Kill() }).Stop()
	running.Signal(syscall.SIGQUIT)
	running.Signal(syscall.SIGCONT) // it may be frozen
	p.cmd.Wait()
	p.cmd = nil
}
