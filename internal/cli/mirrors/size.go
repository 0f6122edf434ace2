package mirrors

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

// freeSpaceTime bounds the question for the free space, so that a broker that hangs does not delay the warning while the copy runs.
const freeSpaceTime = 5 * time.Second

// addFreeSpace completes an estimate, which may be nil. What the brokers do not tell stays unknown.
func addFreeSpace(ctx context.Context, cl *admin.Client, s *mirrorapi.Size) {
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, freeSpaceTime)
	defer cancel()
	brokers, _ := cl.Kadm.ListBrokers(ctx)
	local := map[int32]bool{}
	for _, b := range brokers {
		local[b.NodeID] = b.Host == "localhost" || net.ParseIP(b.Host).IsLoopback()
	}
	dirs, _ := cl.LogDirs(ctx)
	s.FreeBytes = freeBytes(dirs, local)
}

// freeBytes returns the room in the log directories that take new partitions, or mirrorapi.Unknown. It counts each volume once.
// Directories of one broker with the same figures are taken to share a volume. So are those of the same size on local brokers: the three
// nodes of a test cluster on a laptop with 10 GB free have 10 GB, not 30.
func freeBytes(dirs []admin.LogDir, local map[int32]bool) (free int64) {
	type volume struct {
		broker        int32
		total, usable int64
	}
	counted := map[volume]bool{}
	for _, d := range dirs {
		v := volume{d.Broker, d.TotalBytes, d.UsableBytes}
		if local[d.Broker] { // They answer at different moments, so their free space differs a little.
			v = volume{broker: -1, total: d.TotalBytes}
		}
		if d.UsableBytes >= 0 && !d.Cordoned && !counted[v] {
			counted[v] = true
			free += d.UsableBytes
		}
	}
	if len(counted) == 0 {
		return mirrorapi.Unknown
	}
	return free
}

func neededBytes(s *mirrorapi.Size) int64 { return s.Bytes * int64(s.Replicas) }

// size shows an estimate, or else why there is none.
func (p *report) size(s *mirrorapi.Size, whyUnknown string) {
	if s == nil {
		p.line("to copy: not known: %s", whyUnknown)
		return
	}
	text := "about " + output.Size(s.Bytes)
	if s.Replicas > 1 {
		text += fmt.Sprintf(", or %s with %d replicas", output.Size(neededBytes(s)), s.Replicas)
	}
	if s.LeftOutBytes > 0 {
		text += "; start.from leaves out about " + output.Size(s.LeftOutBytes)
	}
	p.line("to copy: %s", text)
	if s.FreeBytes == mirrorapi.Unknown {
		p.line("free space: not known; see 'kbroker logdir list'")
	} else {
		p.line("free space: %s", output.Size(s.FreeBytes))
	}
	if s.Seconds == mirrorapi.Unknown {
		p.line("time: not known without bytes.per.second")
	} else {
		p.line("time: about %s at %s/s", duration(s.Seconds), output.Size(s.BytesPerSecond))
	}
	if len(s.Unmeasured) > 0 {
		p.line("warning: the size does not include all of these topics, which could not be measured: %s", mirrorapi.Some(s.Unmeasured))
	}
	if s.Sampled {
		p.notes("the size is a rough estimate from a few records, because the source has tiered topics, or does not show its log " +
			"directories to the mirror's user")
	}
}

// warnIfTooLarge writes to standard error, so that the warning is also seen with --json.
func warnIfTooLarge(r *command.Remote, s *mirrorapi.Size, mirror string, dryRun bool) {
	if s == nil || s.FreeBytes == mirrorapi.Unknown || neededBytes(s) <= s.FreeBytes {
		return
	}
	remedy := "Choose fewer topics, or leave old records out with start.from=1h"
	if !dryRun {
		remedy = fmt.Sprintf("A full disk refuses the writes to all topics, so stop the copy with 'kbroker mirror pause %s'. "+
			"Then choose fewer topics, or add space", mirror)
	}
	r.Warnf("warning: the copy does not fit on the disks: it needs about %s, and %s are free. %s",
		output.Size(neededBytes(s)), output.Size(s.FreeBytes), remedy)
}
