package health

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/netcause"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/security/auth/tlsconfig"
	"github.com/kbroker/kbroker/protocol/private"
)

// To the cluster, a node with a hanging disk or an expired certificate looks like a stopped one. This file finds out that it runs, so
// that nobody is told to start or remove it, and puts its fault before what follows from it.

// absentBrokerTimeout is short, because such a broker is usually down. askProblems waits for half of it.
const absentBrokerTimeout = 2 * time.Second

// runningAdvice follows the statement that a node is running, but takes no part in the cluster.
const runningAdvice = "see the other findings about it, its log, and its connections to the controllers"

// askAbsent asks a broker that is fenced or has not answered.
func askAbsent(ctx context.Context, o peer.Options, b admin.Broker) nodeAnswers {
	var connected atomic.Bool
	dial := o.Dial
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		connected.Store(err == nil)
		return conn, err
	}
	pool := peer.NewPool(o)
	defer pool.Close()
	ctx, cancel := context.WithTimeout(ctx, absentBrokerTimeout)
	defer cancel()
	answer, err := askProblems(ctx, pool, b, &private.DescribeProblemsRequest{Brief: true})
	running := nodeAnswers{brokers: []int32{b.ID}, controllers: []int32{b.ID}}
	timedOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
	switch {
	case slices.Contains(answer.brokers, b.ID): // Another node may have got its address.
		return answer
	case tlsconfig.IsExpired(err):
		running.findings = []Finding{{Code: "certificate-expired", Severity: SeverityError, Check: "config",
			Message: fmt.Sprintf("this client cannot connect to broker %d: %s", b.ID, netcause.Of(err))}}
		return running
	case connected.Load() && timedOut: // A process that is frozen holds its port. A proxy without one would hang up.
		return running
	}
	return nodeAnswers{}
}

// causes are the faults of one node from which other findings follow, the more basic ones first.
var causes = []model.FindingCode{
	"disk-not-responding", "disk-read-only", "disk-full", "metadata-log-unwritable", "log-dir-offline", "disk-slow",
	"node-certificate-expired", "certificate-expired", "certificate-revoked", "voter-diverged", "broker-isolated",
}

// causesFirst orders findings. It treats all but the errors among causes as equal.
func causesFirst(a, b Finding) int {
	rank := func(f Finding) int {
		if i := slices.Index(causes, f.Code); i >= 0 && f.Severity == SeverityError {
			return i
		}
		return len(causes)
	}
	return rank(a) - rank(b)
}
