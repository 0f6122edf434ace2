package kafka

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
)

// PrepareCopy returns a cluster of one stopped node, on new ports, which has the id and a copy of the log directories of a stopped
// kbroker node. kbroker recover has run on it, with o.Binary.
func (w *Workspace) PrepareCopy(ctx context.Context, o Options, id int32, logDirs ...string) (*Cluster, error) {
	o.Nodes = 1
	c, err := w.Prepare(ctx, o)
	if err != nil {
		return nil, err
	}
	n := c.nodes[0]
	n.ID, n.Wrapper = id, []string{"env", "-u", "CLUSTER_ID"}
	var copies []string
	for i, dir := range logDirs {
		copies = append(copies, fmt.Sprint(n.LogDir(), i))
		err = errors.Join(err, Run(Command(ctx, "cp", "-Rp", dir, copies[i]), io.Discard))
	}
	err = errors.Join(err, n.Configure(fmt.Sprint("node.id=", id), fmt.Sprintf("controller.quorum.voters=%d@%s", id, n.controller),
		"log.dirs="+strings.Join(copies, ","), "controller.quorum.founding.timeout.ms=1000"))
	if err == nil {
		cmd := n.Command(ctx)
		cmd.Args = append(cmd.Args, "recover", "--yes")
		err = Run(cmd, io.Discard)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}
