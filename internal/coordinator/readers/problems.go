package readers

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// problemsTimeout bounds the wait for the coordinators. Those that do not answer are reported by others.
	problemsTimeout = 2 * time.Second
	// maxProblems bounds the readers that one broker names.
	maxProblems = 10
	// droppedWarning is how long a report that found no room is mentioned.
	droppedWarning = 24 * time.Hour
)

// Problems names the readers that have read on past removed tombstones, for kbroker health. They are warnings, because the
// cluster itself is sound, and a rolling restart must not wait for a consumer's copy.
func (s *Service) Problems() (problems []model.Problem) {
	ctx, cancel := context.WithTimeout(context.Background(), problemsTimeout)
	defer cancel()
	warn := func(code model.FindingCode, format string, args ...any) {
		p := model.Problem{Code: code, Warning: true, Check: "readers", Message: fmt.Sprintf(format, args...)}
		if !slices.Contains(problems, p) {
			problems = append(problems, p)
		}
	}
	found, _ := s.Describe(ctx, &private.DescribeReadersRequest{Clients: true})
	for _, r := range found {
		if r.Grade < reading.Skipped {
			break
		}
		if len(problems) == maxProblems {
			warn("tombstones-missed", "there are more reports of missed tombstones; kbroker compaction describe lists them")
			break
		}
		who := fmt.Sprintf("group %.255q", r.Group)
		if r.Client.IsClient() {
			who = fmt.Sprintf("client %q on %s", r.Client.Name, r.Client.Host)
		}
		warn("tombstones-missed", "%s has missed tombstones of %s and has read on, so its local state may have deleted keys; "+
			"kbroker compaction describe %[2]s gives the remedy", who, r.Topic)
	}
	if isRecent(s.droppedMs.Load(), droppedWarning) {
		warn("tombstone-reports-dropped", "broker %d had no room for further reports of missed tombstones; read its log, and make room with kbroker compaction acknowledge",
			s.o.NodeID)
	}
	return append(problems, s.trackingProblems()...)
}

// isRecent takes a time in Unix milliseconds, or 0 for never.
func isRecent(ms int64, within time.Duration) bool {
	return ms != 0 && time.Since(time.UnixMilli(ms)) < within
}
