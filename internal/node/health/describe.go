package health

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/netcause"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/auth/tlsconfig"
	"github.com/kbroker/kbroker/protocol/private"
)

// These timeouts keep a dead controller or a hanging disk from using up the time that `kbroker health` has.
const (
	controllerProblemsTimeout = 2 * time.Second
	silentControllerTimeout   = time.Second
	hangingSourcesTimeout     = 500 * time.Millisecond
)

// Describe implements api.Problems.
func (h *Health) Describe(ctx context.Context, req *private.DescribeProblemsRequest) *private.DescribeProblemsResponse {
	resp, roles := &private.DescribeProblemsResponse{}, &h.o.Config().Node
	if roles.Broker {
		resp.Brokers = []int32{h.nodeID}
	}
	if roles.Controller {
		resp.Controllers = []int32{h.nodeID}
	}
	for _, p := range slices.Concat(h.o.Progress.Problems(), h.ownProblems(req.Brief)) {
		resp.Problems = append(resp.Problems, private.Problem(p))
	}
	if !req.AskControllers || !h.o.Image().Policy().PrivateMessages {
		return resp
	}
	voters := h.o.Voters()
	answers := make([]private.DescribeProblemsResponse, len(voters))
	var wg sync.WaitGroup
	for i, m := range voters {
		silent := slices.Contains(req.Silent, m.ID)
		if silent || !slices.Contains(req.Except, m.ID) {
			wg.Go(func() { answers[i] = h.askController(ctx, m, req.Brief, silent) })
		}
	}
	wg.Wait()
	for _, a := range answers {
		resp.Problems = append(resp.Problems, a.Problems...)
		resp.Brokers = append(resp.Brokers, a.Brokers...)
		resp.Controllers = append(resp.Controllers, a.Controllers...)
	}
	return resp
}

// ownProblems asks the node's sources. While a disk hangs, some may wait for a lock that a write holds, and must not hide that disk.
func (h *Health) ownProblems(brief bool) []model.Problem {
	all := func() []model.Problem {
		return slices.Concat(h.o.Problems.Problems(), h.OnRequest.Problems(), h.pendingUpgrade())
	}
	if brief {
		return h.Brief.Problems()
	}
	if h.o.Watcher.StallError() == nil {
		return all()
	}
	if problems, ok := h.asking.Do(hangingSourcesTimeout, all); ok {
		return problems
	}
	message := fmt.Sprintf("node %d cannot list all its problems until its disk responds", h.nodeID)
	return append(h.Brief.Problems(), model.Problem{Code: "broker-not-checked", Check: "brokers", Message: message})
}

// askController returns the answer of a controller, or a problem that says why there is none. A silent one is reported as such anyway.
func (h *Health) askController(ctx context.Context, m config.Voter, brief, silent bool) (result private.DescribeProblemsResponse) {
	timeout := controllerProblemsTimeout
	if silent {
		timeout = silentControllerTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	address := net.JoinHostPort(m.Host, strconv.Itoa(int(m.Port)))
	req := &private.DescribeProblemsRequest{Brief: brief || silent}
	resp, err := h.o.Pool.DoAtIfSupported(ctx, m.ID, address, metadata.FeatureKbrokerVersion, metadata.OldestServedLevel, req)
	if err == nil {
		answer := resp.(*private.DescribeProblemsResponse)
		if err = kerr.ErrorForCode(answer.ErrorCode); err == nil {
			return *answer
		}
	}
	message := fmt.Sprintf("controller %d at %s did not list its problems: %s", m.ID, address, netcause.Of(err))
	switch {
	case tlsconfig.IsExpired(err):
		result.Controllers = []int32{m.ID}
		result.Problems = []private.Problem{{Code: "node-certificate-expired", Check: "config", Message: message}}
	case !silent && !errors.Is(err, peer.ErrUnsupported): // Apache Kafka's controllers keep no list.
		result.Problems = []private.Problem{{Code: "controller-not-checked", Warning: true, Check: "quorum", Message: message}}
	}
	return result
}
