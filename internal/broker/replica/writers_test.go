package replica

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestWhichWritersEachRoleAdmits(t *testing.T) {
	all := []Writer{Producer, Deleter, Mirror, Retention, Fetcher, Tier, TierRecovery}
	for name, c := range map[string]struct {
		role Role
		want []Writer
	}{
		"a leader":                    {Role{Kind: Leading, Leader: 1}, []Writer{Producer, Deleter, Retention, Tier}},
		"a leader that resigns":       {Role{Kind: Resigning, Leader: 1}, []Writer{Producer, Deleter, Tier}},
		"a leader that yields":        {Role{Kind: Yielding, Leader: 1}, []Writer{Deleter, Tier}},
		"a mirror's leader":           {Role{Kind: Leading, Leader: 1, Mirror: "m"}, []Writer{Mirror, Retention, Tier}},
		"a mirror's in a later epoch": {Role{Kind: Leading, Leader: 1, Epoch: 1, Mirror: "m"}, []Writer{Retention, Tier}},
		"a mirror's that yields":      {Role{Kind: Yielding, Leader: 1, Mirror: "m"}, []Writer{Tier}},
		"a follower":                  {Role{Kind: Following, Leader: 2}, []Writer{Fetcher, Tier}},
		"a mirror's follower":         {Role{Kind: Following, Leader: 2, Mirror: "m"}, []Writer{Fetcher, Tier}},
		"a follower in a later epoch": {Role{Kind: Following, Leader: 2, Epoch: 1}, []Writer{Tier}},
		"a follower without a leader": {Role{Kind: Following, Leader: model.NoLeader}, []Writer{Tier}},
		"a replica that refills":      {Role{Kind: Refilling, Leader: 2}, []Writer{Fetcher, Tier}},
		"an outdated replica":         {Role{Kind: Outdated, Leader: model.NoLeader}, []Writer{Tier}},
		"a recovering replica":        {Role{Kind: Recovering, Leader: model.NoLeader}, []Writer{Tier, TierRecovery}},
		"one in a later epoch":        {Role{Kind: Recovering, Leader: model.NoLeader, Epoch: 1}, []Writer{Tier}},
		"a retired replica":           {Role{Kind: Retired, Leader: model.NoLeader}, []Writer{}},
	} {
		admitted := slices.DeleteFunc(slices.Clone(all), func(w Writer) bool { return !c.role.Admits(w, 0) })
		assert.Equal(t, c.want, admitted, name)
	}
}
