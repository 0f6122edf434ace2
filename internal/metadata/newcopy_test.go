package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestWhichReplicaIsANewCopy(t *testing.T) {
	img, kafka := Empty(), NewBuilder(Empty())
	kafka.SetUnderKRaft()
	abandoned := func(list ...Replica) func(*Partition) {
		return func(p *Partition) { p.Integrity = &Integrity{Abandoned: list} }
	}
	for name, c := range map[string]struct {
		change           func(*Partition)
		want, underKRaft bool
	}{
		"never in sync":           {func(*Partition) {}, true, false},
		"once in sync":            {func(p *Partition) { p.LastKnownELR = []int32{1} }, false, false},
		"the first incarnation":   {func(p *Partition) { p.Incarnations[0] = 1 }, true, false},
		"no replica":              {func(p *Partition) { p.Replicas[0] = 3 }, false, false},
		"given up":                {func(p *Partition) { p.Directories[0] = model.ReleasedDirectory }, true, true},
		"abandoned when complete": {abandoned(Replica{1, 5}, Replica{2, 4}), false, false},
		"abandoned while copying": {abandoned(Replica{1, 5}, Replica{1, 4}), true, false},
	} {
		p := &Partition{Replicas: []int32{1, 2}, Incarnations: []int64{5, 5}, Directories: make([]model.UUID, 2)}
		c.change(p)
		require.Equal(t, c.want, img.IsNewCopy(p, 1), name)
		require.Equal(t, c.want && name != "the first incarnation", img.MayHaveReplacedLog(p, 1), name)
		require.Equal(t, c.underKRaft, kafka.Peek().IsNewCopy(p, 1), name)
	}
}
