package kafkatools

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
)

// replica is one broker's copy of a partition.
type replica struct {
	tp     topicPartition
	broker int32
}

func (r replica) String() string { return fmt.Sprintf("%s-%d", r.tp, r.broker) }

// dirMove puts a replica into a log directory.
type dirMove struct {
	replica
	dir string
}

func (p plan) dirMoves() (moves []dirMove) {
	for _, e := range p {
		for i, dir := range e.LogDirs {
			if dir != anyDir {
				moves = append(moves, dirMove{replica{e.key(), e.Replicas[i]}, dir})
			}
		}
	}
	return moves
}

func (l *layout) fetchDirs(s *session) {
	l.dirs, l.futureDirs = map[replica]string{}, map[replica]string{}
	for _, id := range l.live {
		dirs, err := s.admin.BrokerLogDirs(s.deadline(), id)
		if err != nil {
			s.logf("WARN", "The log directories of broker %d are unknown: %v", id, err)
		}
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			into := l.dirs
			if p.IsFuture {
				into = l.futureDirs
			}
			into[replica{partitionOf(p.Topic, p.Partition), id}] = p.Dir
		})
	}
}

func (l *layout) describeDirMove(m dirMove) string {
	switch current, future := l.dirs[m.replica], l.futureDirs[m.replica]; {
	case current == "":
		return fmt.Sprintf("Partition %s cannot be found in any live log directory on broker %d.", m.tp, m.broker)
	case future == m.dir:
		return fmt.Sprintf("Reassignment of replica %s is still in progress.", m.replica)
	case future != "":
		return fmt.Sprintf("Partition %s on broker %d is being moved to log dir %s instead of %s.", m.tp, m.broker, future, m.dir)
	case current != m.dir:
		return fmt.Sprintf("Partition %s on broker %d is not being moved from log dir %s to %s.", m.tp, m.broker, current, m.dir)
	}
	return fmt.Sprintf("Reassignment of replica %s completed successfully.", m.replica)
}

// startDirMoves retries until --timeout, because a broker may not have made a new replica yet.
func startDirMoves(s *session, moves []dirMove) error {
	giveUp := time.Now().Add(millis(int(s.longOr("timeout", 10000))))
	for len(moves) > 0 {
		m := moves[0]
		results, err := s.admin.AlterLogDir(s.deadline(), m.broker, m.dir, admin.SetOf([]topicPartition{m.tp}))
		switch err = cmp.Or(err, results[m.tp.Topic][m.tp.Partition].Err); {
		case err == nil:
			s.printf("Successfully started moving log directory to %s for replica %s with broker %d ", m.dir, m.tp, m.broker)
			moves = moves[1:]
		case !errors.Is(err, kerr.ReplicaNotAvailable):
			return throw(commandFailed, "Failed to alter dir for %s", m.replica).causedBy(err)
		case time.Now().After(giveUp), admin.Sleep(s.ctx, pollInterval) != nil:
			return tersef("Timed out before log directory move%s could be started for: %s", plural(len(moves)), joined(moves, ","))
		}
	}
	return nil
}
