package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// notef adds a line to the history. Its time can be looked up in the logs of the nodes.
func (c *chaos) notef(format string, a ...any) {
	line := time.Now().Format("15:04:05.000 ") + fmt.Sprintf(format, a...)
	c.history = append(c.history, line)
	if *seedCount == 1 && strings.HasPrefix(format, "action") {
		c.t.Log(line)
	}
}

// reportedLines is how much of its history a failed run prints.
const reportedLines = 150

// report ends the nodes of a failed run and keeps their logs, goroutines and files. A seed does not repeat the timing, so this may be
// the only evidence.
func (c *chaos) report() {
	c.notef("failed: %s", context.Cause(c.ctx))
	c.t.Logf("seed %d has done this:\n%s", c.seed, strings.Join(c.history[max(0, len(c.history)-reportedLines):len(c.history)-1], "\n"))
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	health, err := c.command(ctx, "health")
	if err == nil && errors.Is(context.Cause(c.ctx), errWrongData) {
		c.t.Errorf("seed %d: kbroker health is green despite this failure: %s", c.seed, context.Cause(c.ctx))
	}
	c.t.Logf("kbroker health says:\n%s", health)
	c.quit()
	kept, err := os.MkdirTemp("", fmt.Sprintf("kbroker-chaos-%d-", c.seed)) // it outlives the test
	if err == nil {
		history := strings.Join(append(c.history, health), "\n")
		err = errors.Join(copyTree(c.dir+"/.", kept), os.WriteFile(filepath.Join(kept, "history.txt"), []byte(history), 0o600))
	}
	if err != nil {
		c.t.Log("not everything could be kept:", err)
	}
	c.t.Logf("the history, and each node's output.log and disks, are in %s\nto draw the same actions: make chaos SEED=%d ACTIONS=%d RUN='%s'",
		kept, c.seed, c.step, *only)
}

// quit makes the running nodes print their goroutines and end.
func (c *chaos) quit() {
	for _, n := range c.nodes {
		if n.Running() {
			syscall.Kill(n.PID(), syscall.SIGQUIT)
			syscall.Kill(n.PID(), syscall.SIGCONT) // it may be frozen
		}
	}
	for _, n := range c.nodes {
		for deadline := time.Now().Add(patience); n.Running() && time.Now().Before(deadline); {
			time.Sleep(retryPause)
		}
		n.Kill()
	}
}
