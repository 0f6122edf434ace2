package repair

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/internal/base/model"
)

func TestPlanDiscardsNothingThatMayBeTheOnlyRightCopy(t *testing.T) {
	favors := func(borneOut bool, likeliest ...int32) audit.Report {
		return audit.Report{Findings: []audit.Finding{{}}, Likeliest: likeliest, BorneOut: borneOut}
	}
	from3 := Choices{Sources: map[model.TopicPartition]int32{{Topic: "t"}: 3}}
	for _, tc := range []struct {
		report  audit.Report
		choices Choices
		want    string
	}{
		{audit.Report{}, from3, ""},
		{favors(true, 2, 3), Choices{}, "[1] from 2 in [2 3 1]"},
		{favors(true, 3), Choices{}, "[1 2] from 3 in [3 1 2]"},
		{favors(false, 3), Choices{}, "--accept-likely copies from broker 3; --from t-0=BROKER names the replica to keep"},
		{favors(false, 3), Choices{AcceptLikely: true}, "[1 2] from 3 in [3 1 2]"},
		{favors(false), Choices{AcceptLikely: true}, "the logs favor no replica; --from t-0=BROKER names the replica to keep"},
		{favors(true, 1, 2), from3, "[1 2] from 3 in [3 1 2]"},
		{audit.Report{Notes: []audit.Finding{{}}}, Choices{AcceptLikely: true}, ""},
		{audit.Report{Notes: []audit.Finding{{}}}, from3, "[1 2] from 3 in [3 1 2]"},
		{audit.Report{Uncounted: 1}, Choices{AcceptLikely: true}, "the logs favor no replica; --from t-0=BROKER names the replica to keep"},
		{audit.Report{Unread: map[int32]error{2: errors.New("offline")}}, from3, "try again when all replicas are in sync"},
		{audit.Report{Findings: []audit.Finding{{Kind: audit.StableOffsetIsStuck}}}, from3, "a copy would not help"},
	} {
		var p Plan
		p.add(&audit.Partition{Topic: "t", Replicas: []int32{1, 2, 3}}, &tc.report, tc.choices)
		got := ""
		for _, r := range p.Repairs {
			got += fmt.Sprint(r.Wrong, " from ", r.Source, " in ", r.working())
		}
		for _, u := range p.Undecided {
			got += u.Remedy
		}
		require.Equal(t, tc.want, got)
		require.Equal(t, tc.want != "", errors.Is(p.Err(), ErrNotRepaired), tc.want)
	}
}

func TestRepairBorrowsABrokerOnlyIfItNeedsOne(t *testing.T) {
	ids := []int32{1, 2, 3, 4}
	for _, tc := range []struct {
		replicas, brokers, minInSync int
		spare                        []int32
		refuses                      bool
	}{{3, 4, 2, nil, false}, {3, 4, 3, []int32{4}, false}, {3, 3, 3, nil, true}, {2, 3, 1, []int32{3}, false}, {2, 2, 1, nil, false}} {
		r := Repair{Steps: Steps{Replicas: ids[:tc.replicas]}}
		r.pickSpare(ids[:tc.brokers], tc.minInSync)
		require.Equal(t, tc.spare, r.Spare, "%+v", tc)
		require.Equal(t, tc.refuses, r.RefusesWrites, "%+v", tc)
	}
}

func TestJournalRefusesStepsThatNoPlanMakes(t *testing.T) {
	for text, want := range map[string]bool{
		`{"replicas":[3,1],"source":1,"wrong":[3],"spare":[2]}`: true,
		`{"replicas":[3,1],"source":1}`:                         true,
		`{"replicas":[1],"source":1,"spare":[2]}`:               false,
		`{"replicas":[1,2],"source":1,"spare":[3,4]}`:           false,
		`{"replicas":[1,2],"source":1,"spare":[2]}`:             false,
		`{"replicas":[1,2],"source":1,"wrong":[1]}`:             false,
		`{"replicas":[1,2],"source":1,"wrong":[3]}`:             false,
		`{"replicas":[1,2],"source":3}`:                         false,
	} {
		var s Steps
		require.NoError(t, json.Unmarshal([]byte(text), &s))
		require.Equal(t, want, s.valid(), text)
	}
}
