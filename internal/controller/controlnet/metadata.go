package controlnet

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/protocol/private"
)

// Metadata fetches the cluster's metadata for a quorum.Observer. It goes to the active controller, which it finds by asking
// any other, and keeps the Directory informed. It is used by one goroutine at a time.
type Metadata struct {
	*leaderLink
	clusterID func() string
	timeout   time.Duration
	// foreign has the addresses whose last answer came from a cluster with another id.
	foreign refusals
	// joined is set once a controller has served this node.
	joined bool
	// followed is the leader that a refusal has named in this search. redials counts the new connections since then; see follow.
	followed Active
	redials  int
}

// NewMetadata returns a source that connects with its first fetch. clusterID may return an empty id as long as this node
// does not know it; timeout bounds one request beyond the time that the controller may wait for news.
func NewMetadata(o peer.Options, d *Directory, clusterID func() string, timeout time.Duration, log *zap.Logger) *Metadata {
	return &Metadata{leaderLink: newLeaderLink(o, d, log), clusterID: clusterID, timeout: timeout}
}

// FetchMetadata implements quorum.Source. It keeps searching for the active controller until ctx ends or the controllers refuse
// this node for good.
func (m *Metadata) FetchMetadata(ctx context.Context, req *private.FetchMetadataRequest) (resp *private.FetchMetadataResponse, err error) {
	timeout := func() time.Duration { return m.timeout + time.Duration(req.MaxWaitMillis)*time.Millisecond }
	err = m.retry(ctx, timeout(), func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, timeout())
		defer cancel()
		if resp, err = m.ask(ctx, req); err != nil {
			req.MaxWaitMillis = 0 // the search may lead to the same silent controller, and should give up on it sooner
		}
		return err
	}, kerr.InconsistentClusterID)
	return resp, err
}

func (m *Metadata) ask(ctx context.Context, req *private.FetchMetadataRequest) (*private.FetchMetadataResponse, error) {
	req.ClusterID = m.clusterID()
	answer, err := m.do(ctx, req)
	if err != nil {
		return nil, err
	}
	resp, ok := answer.(*private.FetchMetadataResponse)
	if !ok {
		return nil, fmt.Errorf("the controller answered %T to FetchMetadata", answer)
	}
	m.recordLeader(resp)
	// A refusal without an id is final: it is the active controller's verdict on this node's history, or comes from an old release.
	if resp.ErrorCode != kerr.InconsistentClusterID.Code || resp.ClusterID == "" {
		m.foreign.forget(m.asked.Address)
	} else if !m.outvoted() {
		return nil, fmt.Errorf("that controller belongs to cluster %s, and this node to cluster %s; check the directories of both",
			resp.ClusterID, req.ClusterID)
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		if resp.ErrorMessage != nil {
			err = fmt.Errorf("%s: %w", *resp.ErrorMessage, err)
		}
		return nil, err
	}
	return resp, nil
}

// outvoted notes that the controller which was asked has another cluster id, and reports whether this node is the wrong one. It is if
// the search has come round to that controller again, and the configured ones whose refusals do not hold are no majority.
func (m *Metadata) outvoted() bool {
	m.link().Close() // The next question looks the name up again.
	again, refusing := m.foreign.holds(m.asked.Address, m.joined), 0
	m.foreign.add(m.asked.Address)
	for _, address := range m.directory.configured {
		if m.foreign.holds(address, m.joined) {
			refusing++
		}
	}
	return again && 2*refusing >= len(m.directory.configured)
}

// recordLeader records the leader: the controller that has answered, or the one that its refusal names.
func (m *Metadata) recordLeader(resp *private.FetchMetadataResponse) {
	leader := Active{ID: resp.LeaderID, Epoch: resp.LeaderEpoch}
	if resp.LeaderHost != "" {
		leader.Address = hostPort(resp.LeaderHost, resp.LeaderPort)
	}
	switch {
	case resp.ErrorCode == 0:
		m.joined, m.followed = true, Active{}
		m.directory.noteOwnAddress(leader.ID, leader.Address)
		m.confirm(leader.ID, leader.Epoch)
	case leader.ID >= 0 && leader.Address != "" && leader.ID != m.asked.ID:
		m.follow(leader)
	default:
		m.directory.Invalidate(m.asked)
	}
}

// maxRedials is how many new connections get to look for the leader behind one address. Of three controllers, they miss it in 4% of cases.
const maxRedials = 8

// follow turns to the leader that a refusal has named. If it is named a second time, its address has failed, as behind address
// translation. The address of the refusal may be that of a load balancer, so new connections to it may reach the leader.
func (m *Metadata) follow(leader Active) {
	if leader == m.followed && m.redials < maxRedials {
		m.redials++
		m.link().Close()
		m.directory.Invalidate(m.asked)
		m.named = Active{ID: model.NoLeader, Address: m.asked.Address}
		return
	}
	m.followed, m.redials = leader, 0
	m.directory.SetActive(leader)
}
