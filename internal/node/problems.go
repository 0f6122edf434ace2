package node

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

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/protocol/private"
)

// controllerProblemsTimeout keeps a dead controller from using up the time that `kbroker health` has.
const controllerProblemsTimeout = 2 * time.Second

// problemSources are the components that can tell `kbroker health` what is wrong with them.
type problemSources struct {
	mu   sync.Mutex
	list []func() []model.Problem
}

// add registers a source. A source must answer from memory, because health is asked most when a disk hangs.
func (s *problemSources) add(source func() []model.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, source)
}

// Problems returns what the sources report now, in the order of their registration.
func (s *problemSources) Problems() (problems []model.Problem) {
	s.mu.Lock()
	sources := slices.Clone(s.list)
	s.mu.Unlock()
	for _, source := range sources {
		problems = append(problems, source()...)
	}
	return problems
}

// pendingUpgrade reminds of the last step of an upgrade. Until then the cluster lacks the safeguards of the new level.
func pendingUpgrade(img *metadata.Image) []model.Problem {
	level := img.Feature(metadata.FeatureKbrokerVersion)
	if img.UnderKRaft() || level >= metadata.LatestLevel {
		return nil
	}
	supportsLatest := func(f metadata.FeatureRange) bool {
		return f.Name == metadata.FeatureKbrokerVersion && f.Max >= metadata.LatestLevel
	}
	for b := range img.Brokers() {
		if !slices.ContainsFunc(b.Features, supportsLatest) {
			return nil
		}
	}
	message := fmt.Sprintf("%s is %d, so some safeguards against crashes and failing disks are off; once every node is upgraded and "+
		"you will not go back, run kbroker feature upgrade", metadata.FeatureKbrokerVersion, level)
	return []model.Problem{{Warning: true, Check: "config", Message: message}}
}

// problemsView implements api.Problems.
type problemsView struct{ n *Node }

// Describe implements api.Problems.
func (v problemsView) Describe(ctx context.Context, req *private.DescribeProblemsRequest) (problems []private.Problem) {
	own := append(v.n.problems.Problems(), pendingUpgrade(v.n.metadata.Image())...)
	if hosted := v.n.hosted.Load(); hosted != nil {
		own = append(own, hosted.problems.Problems()...)
	}
	for _, p := range own {
		problems = append(problems, private.Problem(p))
	}
	if !req.AskControllers || v.n.metadata.Image().UnderKRaft() {
		return problems
	}
	controllers := slices.DeleteFunc(v.n.controllers(v.n.o.Config.Node.ControllerListeners[0]), func(m api.QuorumMember) bool {
		return slices.Contains(req.Except, m.ID)
	})
	answers := make([][]private.Problem, len(controllers))
	var wg sync.WaitGroup
	for i, m := range controllers {
		wg.Go(func() { answers[i] = v.askController(ctx, m) })
	}
	wg.Wait()
	return append(problems, slices.Concat(answers...)...)
}

func (v problemsView) askController(ctx context.Context, m api.QuorumMember) []private.Problem {
	ctx, cancel := context.WithTimeout(ctx, controllerProblemsTimeout)
	defer cancel()
	address := net.JoinHostPort(m.Host, strconv.Itoa(int(m.Port)))
	req := &private.DescribeProblemsRequest{}
	resp, err := v.n.surveys.DoIfSupported(ctx, address, metadata.FeatureKbrokerVersion, metadata.LevelRecovery, req)
	if errors.Is(err, peer.ErrUnsupported) {
		return nil // an older version keeps no list
	}
	if err == nil {
		answer := resp.(*private.DescribeProblemsResponse)
		if err = kerr.ErrorForCode(answer.ErrorCode); err == nil {
			return answer.Problems
		}
	}
	message := fmt.Sprintf("controller %d at %s did not list its problems: %v", m.ID, address, err)
	return []private.Problem{{Warning: true, Check: "quorum", Message: message}}
}
