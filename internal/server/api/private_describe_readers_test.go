package api

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/protocol/private"
)

type fakeReaders []private.Reader

func (fakeReaders) GroupHolds(context.Context, *private.GroupHoldsRequest) *private.GroupHoldsResponse {
	return &private.GroupHoldsResponse{}
}

func (f fakeReaders) Describe(context.Context, *private.DescribeReadersRequest) ([]private.Reader, error) {
	return f, nil
}

func TestDescribeReadersNeitherListsNorCountsWhatTheCallerMayNotDescribe(t *testing.T) {
	w := newWorld(t)
	w.Readers = slices.Repeat(fakeReaders{{Group: "secret", Topic: "t"}, {Group: "g", Topic: "secret"}, {Group: "g", Topic: "t"}}, maxReaders+2)
	w.Authorizer = denyList{w}
	w.denied["DESCRIBE GROUP secret"], w.denied["DESCRIBE TOPIC secret"] = true, true
	resp := w.ask(t, &private.DescribeReadersRequest{}).(*private.DescribeReadersResponse)
	require.Equal(t, []int{maxReaders, 2}, []int{len(resp.Readers), int(resp.Omitted)})
	require.Equal(t, []private.Reader{{Group: "g", Topic: "t"}}, slices.Compact(resp.Readers))
}

func (f fakeReaders) Acknowledge(_ context.Context, _ string, selected func(*private.Reader) bool) (int, error) {
	return len(slices.DeleteFunc(slices.Clone(f), func(g private.Reader) bool { return !selected(&g) })), nil
}

func TestAcknowledgeMissesSelectsVisibleReadersByKind(t *testing.T) {
	w := newWorld(t)
	w.Readers = fakeReaders{{Group: "secret"}, {Group: "a"}, {Client: reading.Client("a", "h1")}, {Client: reading.Client("a", "h2")}}
	w.Authorizer, w.denied["DESCRIBE GROUP secret"] = denyList{w}, true
	for want, req := range []*private.AcknowledgeMissesRequest{{Groups: []string{"secret"}}, {Groups: []string{"a"}}, {Clients: []string{"a"}}, {}} {
		lines := w.audit(t, func() { require.EqualValues(t, want, w.ask(t, req).(*private.AcknowledgeMissesResponse).Acknowledged) })
		require.Subset(t, lines[0], map[string]any{"action": "AcknowledgeMisses", "outcome": "success"})
	}
}
