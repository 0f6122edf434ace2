package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/netcause"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// nodeAnswers is what some nodes say of themselves.
type nodeAnswers struct {
	findings []Finding
	// brokers and controllers are known to be running.
	brokers, controllers []int32
}

// gatherProblems asks the brokers for what only they can see. One of them also asks the controllers. Findings that several
// nodes report are listed once. req is a result of controllersRequest.
func gatherProblems(ctx context.Context, c *admin.Client, brokers []admin.Broker, req *private.DescribeProblemsRequest) (all nodeAnswers) {
	options := admin.PeerOptions(c.Kgo)
	pool := peer.NewPool(options)
	defer pool.Close()

	answers, errs := make([]nodeAnswers, len(brokers)), make([]error, len(brokers))
	var up, absent sync.WaitGroup
	for i, b := range brokers {
		if b.State == admin.BrokerUp {
			up.Go(func() {
				answers[i], errs[i] = askProblems(ctx, pool, b, &private.DescribeProblemsRequest{Brief: req.Brief})
			})
		} else if b.Address != "" {
			absent.Go(func() { answers[i] = askAbsent(ctx, options, b) })
		}
	}
	up.Wait()
	for i, b := range brokers {
		if req.AskControllers && b.State == admin.BrokerUp && errs[i] == nil {
			more, err := askProblems(ctx, pool, b, req)
			errs[i] = err
			if err == nil { // It repeats the broker's own problems, whose durations may have changed meanwhile.
				answers[i] = more
			}
			break
		}
	}
	absent.Wait()

	for i, a := range answers {
		all.findings = append(all.findings, a.findings...)
		all.findings = append(all.findings, notAsked(brokers[i], errs[i])...)
		all.brokers = append(all.brokers, a.brokers...)
		all.controllers = append(all.controllers, a.controllers...)
	}
	all.findings = distinctFindings(all.findings)
	return all
}

// distinctFindings lists equal findings once.
func distinctFindings(all []Finding) (distinct []Finding) {
	seen := map[[3]string]bool{}
	for _, f := range all {
		if key := [3]string{f.Severity, f.Check, f.Message}; !seen[key] {
			seen[key] = true
			distinct = append(distinct, f)
		}
	}
	return distinct
}

// controllersRequest returns the request for the controllers that are not asked as brokers. quorum is nil if it could not be described.
func controllersRequest(brokers []admin.Broker, quorum *admin.Quorum) *private.DescribeProblemsRequest {
	req := &private.DescribeProblemsRequest{AskControllers: true}
	for _, b := range brokers {
		if b.State == admin.BrokerUp {
			req.Except = append(req.Except, b.ID)
		}
	}
	if quorum == nil {
		return req
	}
	left := slices.DeleteFunc(slices.Clone(quorum.Voters), func(v admin.QuorumMember) bool { return slices.Contains(req.Except, v.ID) })
	req.AskControllers = len(left) > 0
	for _, v := range left {
		if !v.Responsive() {
			req.Except = append(req.Except, v.ID)
			req.Silent = append(req.Silent, v.ID)
		}
	}
	return req
}

// firstLevelWithProblems is lower than the levels that this release serves. While upgraded nodes wait for the migration, only the others
// answer, and their lists say why.
const firstLevelWithProblems = 2

func askProblems(ctx context.Context, pool *peer.Pool, b admin.Broker, req *private.DescribeProblemsRequest) (nodeAnswers, error) {
	ctx, cancel := admin.HalfOfDeadline(ctx)
	defer cancel()
	resp, err := pool.DoIfSupported(ctx, b.Address, metadata.FeatureKbrokerVersion, firstLevelWithProblems, req)
	if err != nil {
		return nodeAnswers{}, err
	}
	answer := resp.(*private.DescribeProblemsResponse)
	findings := make([]Finding, len(answer.Problems))
	for i, p := range answer.Problems {
		findings[i] = Finding{Code: p.Code, Severity: SeverityError, Check: p.Check, Message: p.Message}
		if p.Warning {
			findings[i].Severity = SeverityWarning
		}
	}
	return nodeAnswers{findings, answer.Brokers, answer.Controllers}, kerr.ErrorForCode(answer.ErrorCode)
}

// notAsked returns the finding about a broker that did not list its problems, because silence must not pass for good health.
// Apache Kafka and older versions of kbroker keep no such list.
func notAsked(b admin.Broker, err error) []Finding {
	switch {
	case err == nil || errors.Is(err, peer.ErrUnsupported):
		return nil
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return []Finding{{Code: "check-not-permitted", Severity: SeverityWarning, Check: "brokers",
			Message: "not checked: that needs the permission to describe the cluster"}}
	}
	return []Finding{{Code: "broker-not-checked", Severity: SeverityError, Check: "brokers",
		Message: fmt.Sprintf("broker %d did not list its problems: %s", b.ID, netcause.Of(err))}}
}
