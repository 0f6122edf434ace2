package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/test/internal/kit"
)

// dumpTime is how long the clients get to print their threads.
const dumpTime = 5 * time.Second

// stalled explains why a run makes no progress: what the machine, the brokers and each client are doing. It also makes the clients
// print their threads into their logs.
func (s *scene) stalled(ctx context.Context, group string, cause error) error {
	err := fmt.Errorf("%w\n%s", kit.Overdue(cause), s.describeProgress(ctx, group))
	for _, m := range s.crew {
		err = errors.Join(err, errors.New(m.describe()))
		m.signal(syscall.SIGQUIT)
	}
	time.Sleep(dumpTime)
	return err
}

// describeProgress says what the brokers know of the group and the transactions.
func (s *scene) describeProgress(ctx context.Context, group string) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	var b strings.Builder
	lags, err := s.admin.Lag(ctx, group)
	fmt.Fprintln(&b, "group:", err)
	for _, l := range lags.Sorted() {
		fmt.Fprintf(&b, "  %s of %d members\n", l.State, len(l.Members))
		for _, p := range l.Lag.Sorted() {
			fmt.Fprintf(&b, "  %s-%d committed %d of %d, read by %s\n", p.Topic, p.Partition, p.Commit.At, p.End.Offset, clientOf(p.Member))
		}
	}
	described, err := s.admin.DescribeTransactions(ctx)
	fmt.Fprintln(&b, "transactions:", err)
	for _, t := range described.Sorted() {
		fmt.Fprintf(&b, "  %s %s of producer %d epoch %d since %d: %v\n", t.TxnID, t.State, t.ProducerID, t.ProducerEpoch, t.StartTimestamp, t.Topics)
	}
	stable, err := s.admin.ListCommittedOffsets(ctx)
	fmt.Fprintln(&b, "last stable offsets:", err)
	stable.Each(func(o kadm.ListedOffset) { fmt.Fprintf(&b, "  %s-%d %d\n", o.Topic, o.Partition, o.Offset) })
	return b.String()
}

func clientOf(m *kadm.DescribedGroupMember) string {
	if m == nil {
		return "nobody"
	}
	return m.MemberID
}

// keepEvidence ends a failed run, and keeps the output of its brokers and clients. With -keep it also copies the brokers' disks.
func (s *scene) keepEvidence() error {
	s.crew.stop()
	kept := kit.Report(kit.LogTo(s.out), s.cluster.All()...)
	if kept == "" || len(s.crew) == 0 {
		return nil
	}
	err := os.CopyFS(filepath.Join(kept, "clients"), os.DirFS(filepath.Join(s.dir, "logs")))
	if s.keep == "" {
		return err
	}
	disks := os.DirFS(filepath.Dir(filepath.Dir(s.cluster.Nodes()[0].LogDir())))
	return errors.Join(err, os.CopyFS(filepath.Join(s.keep, fmt.Sprintf("%s-%d", s.name, s.seed)), disks))
}
