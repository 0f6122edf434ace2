package health

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
)

func TestHealthOfDisks(t *testing.T) {
	for _, tc := range []struct {
		dir      admin.LogDir
		severity string
	}{
		{admin.LogDir{TotalBytes: 100 << 30, UsableBytes: 11 << 30}, ""},
		{admin.LogDir{TotalBytes: -1, UsableBytes: -1}, ""},
		{admin.LogDir{TotalBytes: 100 << 30, UsableBytes: 9 << 30}, SeverityWarning},
		{admin.LogDir{TotalBytes: 100 << 30}, SeverityError},
		{admin.LogDir{Error: "KAFKA_STORAGE_ERROR"}, SeverityError},
	} {
		h := (&healthFacts{cluster: &admin.Cluster{}, quorum: &admin.Quorum{}, dirs: []admin.LogDir{tc.dir}}).judge()
		require.Equal(t, tc.severity, append(h.Findings, Finding{})[0].Severity, tc.dir)
		require.Equal(t, tc.severity != SeverityError, h.Healthy)
	}
}

func TestHealthTellsAVoterWithANewDiskHowToGetItsVoteBack(t *testing.T) {
	q := &admin.Quorum{Voters: []admin.QuorumMember{{ID: 1, Directory: "a"}, {ID: 2, Directory: "b"}, {ID: 3, Directory: "old", SilentMillis: -1}}}
	advice := func() string { return (&healthFacts{cluster: &admin.Cluster{}, quorum: q}).judge().Findings[0].Message }
	q.Observers = []admin.QuorumMember{{ID: 4, Directory: "other"}}
	require.Contains(t, advice(), "if it has stopped, start it")
	q.Observers = []admin.QuorumMember{{ID: 3, Directory: "new"}}
	require.Contains(t, advice(), "kbroker quorum remove 3, then kbroker quorum add 3")
	require.NotContains(t, advice(), "start it")
}

func TestHealthWarnsOfChecksThatTheUserMayNotMake(t *testing.T) {
	h := (&healthFacts{cluster: &admin.Cluster{}, quorumErr: kerr.ClusterAuthorizationFailed, dirsErr: &kadm.AuthError{Err: kerr.ClusterAuthorizationFailed}}).judge()
	require.True(t, h.Healthy)
	require.Len(t, h.Findings, 2)
}

func TestHealthSaysWhyACheckFailed(t *testing.T) {
	late := fmt.Errorf("read answer: %w", context.DeadlineExceeded)
	f := healthFacts{
		cluster: &admin.Cluster{}, quorumErr: late, problems: notAsked(admin.Broker{ID: 1}, late),
		dirsErr: &kadm.ShardErrors{Name: "DescribeLogDirs", AllFailed: true, Errs: []kadm.ShardError{{Err: late}}},
	}
	var got []string
	for _, found := range f.judge().Findings {
		got = append(got, fmt.Sprintf("%s %s: %s", found.Severity, found.Code, found.Message))
	}
	require.Equal(t, []string{
		"error quorum-unavailable: the quorum could not be checked: the request timed out",
		"error disks-not-checked: the disks could not be checked: the request timed out",
		"error broker-not-checked: broker 1 did not list its problems: the request timed out",
	}, got)
}

// A broker without the controller role refuses connections while it starts, so it gives no sign of life.
func TestHealthDoesNotTakeASilentBrokerForAStoppedOne(t *testing.T) {
	f := healthFacts{cluster: &admin.Cluster{Brokers: []admin.Broker{{ID: 4, State: admin.BrokerFenced}}}, quorum: &admin.Quorum{}}
	require.Contains(t, fmt.Sprint(f.judge().Findings), "broker 4 is down, still starting or cut off")
}

func TestHealthNamesTheCauseFirstAndLeavesARunningNodeAlone(t *testing.T) {
	f := healthFacts{
		cluster:  &admin.Cluster{Brokers: []admin.Broker{{ID: 1, State: admin.BrokerFenced}}},
		quorum:   &admin.Quorum{Voters: []admin.QuorumMember{{ID: 1, Directory: "a", SilentMillis: -1}}},
		problems: []Finding{{Code: "disk-slow", Severity: SeverityWarning}, {Code: "disk-not-responding", Severity: SeverityError}},
	}
	require.Regexp(t, "start it.*quorum remove 1.*start it.*broker remove 1", fmt.Sprint(f.judge().Findings))
	f.runningBrokers, f.runningControllers = []int32{1}, []int32{1}
	var codes []string
	for _, found := range f.judge().Findings {
		codes = append(codes, found.Code)
		require.NotRegexp(t, `(?i)\bstart|remove`, found.Message+found.Remedy)
	}
	require.Equal(t, []string{"disk-not-responding", "voter-down", "broker-down", "disk-slow"}, codes)
}
