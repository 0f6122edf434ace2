package mirror

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/memnet"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// firstSourceNode is the lowest node id of the source. The ids give the nodes their addresses, so all steps of the harness work on
// both clusters.
const firstSourceNode = 11

// side describes one cluster of combined nodes. The zero value is one node. With harness.TierSwitch it gets a bucket.
type side struct {
	nodes    int
	settings []string
}

// pair is a source and the cluster that mirrors it, whose nodes have the ids from 1.
type pair struct {
	*testing.T
	source, target *harness.Cluster
}

// withPair runs a test in virtual time. Neither cluster has a topic or a mirror yet.
func withPair(t *testing.T, source, target side, test func(p *pair)) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		network.SetDefaultDelay(time.Millisecond)
		p := &pair{T: t, source: source.start(t, network, firstSourceNode)}
		defer p.source.Close()
		p.target = target.start(t, network, 1)
		defer p.target.Close()
		test(p)
	})
}

func (s side) start(t *testing.T, network *memnet.Network, firstID int32) *harness.Cluster {
	return harness.NewClusterOnNetwork(t, network, firstID, max(s.nodes, 1), s.settings...)
}

// reversed is the pair for the way back.
func (p *pair) reversed() *pair { return &pair{T: p.T, source: p.target, target: p.source} }

// createLine returns the command that creates the mirror "prod".
func (p *pair) createLine(flags ...string) string {
	return "mirror create prod --from-bootstrap " + p.source.Bootstrap + " " + strings.Join(flags, " ")
}

// mirror creates the mirror "prod" and waits until it has caught up.
func (p *pair) mirror(flags ...string) {
	p.Helper()
	p.target.ExpectCommand(0, p.createLine(flags...))
	p.catchUp()
}

func (p *pair) catchUp() {
	p.Helper()
	p.target.ExpectCommand(0, "mirror wait prod --timeout 1m")
}

// fill creates a topic with one partition in the source, and writes records such as "key=value".
func (p *pair) fill(topic string, records ...string) {
	p.Helper()
	p.source.CreateTopic(topic, 1, -1)
	p.source.AppendRecords(topic, records...)
}

// requireEqual compares partition 0 of a topic as consumers see it, with the offsets.
func (p *pair) requireEqual(topic string) {
	p.Helper()
	// In a copy, an ABORT marker also stands in for each aborted batch.
	isAbort := func(record string) bool { return strings.HasSuffix(record, " ABORT") }
	require.Equal(p, slices.DeleteFunc(p.source.CommittedRecords(topic), isAbort), slices.DeleteFunc(p.target.CommittedRecords(topic), isAbort))
}

func (p *pair) describe(topic string) mirrorapi.Topic {
	p.Helper()
	var d mirrorapi.Description
	require.NoError(p, json.Unmarshal([]byte(p.target.Expect(0, "mirror describe prod --json "+topic)), &d))
	return d.Topics[0]
}

// findings returns the codes of the target's findings about mirrors.
func (p *pair) findings() []string {
	p.Helper()
	return slices.DeleteFunc(p.target.FindingCodes(), func(code string) bool { return !strings.HasPrefix(code, "mirror-") })
}

// loseSource cuts the power of all nodes of the source.
func (p *pair) loseSource() {
	for _, n := range p.source.Running() {
		n.Kill(1, 100)
	}
}
