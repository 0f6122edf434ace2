package readers

import (
	"context"
	"math"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

func (s *suite) newTable() {
	s.write((*writer).fillRows)
}

// replicaReturns is repeated if the machine was too slow for the reads that it is about.
func (s *suite) replicaReturns() {
	defer s.keepWriting()()
	defer s.keepReading()()
	unproven := s.named(ordinary, mirrored)
	for range attempts {
		brokers := s.shuffledBrokers()
		node := s.Node(brokers[0])
		s.takeDown(node)
		s.startReassignment(s.named(rebuilt), brokers[1:]...)
		row := s.deleteDuringAbsence()
		s.startReassignment(s.named(rebuilt), brokers...)

		// A large log takes a while to compact, and this small one would be done before any reader came.
		s.setCompactionLag(s.named(ordinary, mirrored), time.Hour)
		s.bringBack(node)
		s.assign(s.topics, brokers...)
		overtaken := s.readDuringPass(row)
		s.note("reads that got a deleted value, were overtaken by the pass and ended in time: %v", overtaken)
		unproven = slices.DeleteFunc(unproven, func(t *topic) bool { return 2*overtaken[t.name] >= len(s.drivers) })
		if len(unproven) == 0 || onKafka() {
			return
		}
	}
	s.T.Errorf("%s: the pass of a returned replica overtook fewer than half of the clients", tooFewJudged)
}

// deletedRow is the key of a row that is never written again.
type deletedRow string

func (row deletedRow) matches(r record) bool { return r.key == string(row) }
func (row deletedRow) isValue(r record) bool { return row.matches(r) && r.value != "" }

// deleteRows deletes the oldest rows of all topics, and returns the first of them.
func (s *suite) deleteRows() deletedRow {
	row := deletedRow(rowKey(s.deletedRows))
	s.write((*writer).replaceOldestRows)
	s.deletedRows += rowsInBatch
	return row
}

// deleteDuringAbsence deletes rows, and waits until their tombstones are overdue. Where the cluster does not wait for the absent
// replica, they are gone by then.
func (s *suite) deleteDuringAbsence() deletedRow {
	row := s.deleteRows()
	for _, t := range s.named(rebuilt) {
		require.NoError(s.T, t.do(s.T.Context(), (*writer).deleteLongKeys))
	}
	for _, t := range s.topics {
		s.awaitGone(t, "a deleted value", row.isValue)
	}
	// Kafka's replicas would diverge after a longer absence, and that would hide the faults of clients.
	if onKafka() {
		return row
	}
	time.Sleep(*retention)
	s.awaitRemoval(s.named(tiered, rebuilt), "a tombstone that the absent replica lacks", row)
	return row
}

// awaitRemoval gives topics a deadline until the tombstone of a row is gone. Without one, it would stay for readers that are away.
func (s *suite) awaitRemoval(topics []*topic, what string, row deletedRow) {
	for _, t := range topics {
		t.home.configure([]*topic{t}, "max.compaction.lag.ms", time.Hour.Milliseconds())
	}
	for _, t := range topics {
		t.home.awaitGone(t, what, row.matches)
		t.home.configure([]*topic{t}, "max.compaction.lag.ms", math.MaxInt64)
	}
}

// bringBack starts a node after a long absence, and checks that it has set its log of the rebuilt topic aside.
func (s *suite) bringBack(node *kafka.Node) {
	strays := func() int {
		found, err := filepath.Glob(filepath.Join(node.LogDir(), rebuilt+"-0.*-stray"))
		require.NoError(s.T, err)
		return len(found)
	}
	before := strays()
	s.start(node)
	require.Equal(s.T, before+len(s.named(rebuilt)), strays(), "the old logs that broker %d has set aside", node.ID)
}

// readDuringPass lets slow readers get a deleted value from the returned leader, which then compacts. It counts the reads of each
// topic that were still slow after that pass, so that they depended on the tombstone outlasting it.
func (s *suite) readDuringPass(row deletedRow) map[string]int {
	waiting := s.named(ordinary, mirrored)
	reads := s.beginAll(waiting, plan{committed: true, slow: true})
	ctx, cancel := context.WithTimeout(s.T.Context(), slowTime()/3)
	defer cancel()
	for _, r := range reads {
		select {
		case <-r.begun:
		case <-ctx.Done():
		}
	}
	s.setCompactionLag(waiting, 0)
	passed := map[*topic]time.Time{}
	for _, t := range waiting {
		s.awaitGone(t, "a deleted value", row.isValue)
		passed[t] = time.Now()
	}
	awaitReads(reads)
	overtaken := map[string]int{}
	for _, r := range reads {
		if r.inTime() && slices.ContainsFunc(r.got, row.isValue) && passed[r.topic].Sub(r.began) < slowTime() {
			overtaken[r.topic.name]++
		}
	}
	return overtaken
}

// replicasRestartAndMove restarts the leader under slow readers. Then another replica is removed, copied anew and elected.
func (s *suite) replicasRestartAndMove() {
	defer s.keepWriting()()
	defer s.keepReading()()
	rounds := 3
	if testing.Short() {
		rounds = 1
	}
	for range rounds {
		brokers := s.shuffledBrokers()
		s.assign(s.topics, brokers...)
		reads := s.beginAll(s.topics, plan{committed: s.rand.IntN(2) == 0, slow: true})
		time.Sleep(slowTime() / 4)
		s.takeDown(s.Node(brokers[0]))
		s.deleteRows()
		s.start(s.Node(brokers[0]))
		s.note("broker %d loses its replicas, gets new ones and leads", brokers[1])
		s.assign(s.topics, brokers[0], brokers[2])
		s.assign(s.topics, brokers[1], brokers[0], brokers[2])
		awaitReads(reads)
	}
}

// quietWeekend lets logs that end in a transaction rest until their markers are due, and then writes one more record. It takes
// max.compaction.lag.ms to have a quiet log compacted up to its end.
func (s *suite) quietWeekend() {
	defer s.keepReading()()
	s.configure(s.topics, "max.compaction.lag.ms", retention.Milliseconds()/2)
	defer s.configure(s.topics, "max.compaction.lag.ms", math.MaxInt64)
	for _, what := range []step{(*writer).commitTwice, (*writer).writeOneValue} {
		s.write(what)
		if onKafka() { // Kafka keeps these markers.
			time.Sleep(*retention)
			continue
		}
		for _, t := range s.topics {
			s.awaitGone(t, "the markers", record.isMarker)
		}
	}
}

// mirrorMissesTombstones pauses the mirror until its source has removed tombstones. Slow readers get the values before it resumes.
func (s *suite) mirrorMissesTombstones() {
	defer s.keepWriting()()
	for _, t := range s.named(mirrored) {
		s.Run("mirror pause site")
		s.awaitRemoval([]*topic{t}, "a tombstone that the copy lacks", s.deleteRows())
		reads := s.beginAll([]*topic{t}, plan{committed: true, slow: true})
		time.Sleep(slowTime() / 4)
		s.Run("mirror resume site")
		awaitReads(reads)
	}
}

// named returns those of the named topics that the run has.
func (s *suite) named(names ...string) []*topic {
	return slices.DeleteFunc(slices.Clone(s.topics), func(t *topic) bool { return !slices.Contains(names, t.name) })
}

func (s *suite) shuffledBrokers() (ids []int32) {
	for _, i := range s.rand.Perm(len(s.Nodes())) {
		ids = append(ids, s.Nodes()[i].ID)
	}
	return ids
}

func (s *suite) takeDown(node *kafka.Node) {
	if s.rand.IntN(2) == 0 {
		s.note("broker %d is killed", node.ID)
		node.Kill()
	} else {
		s.note("broker %d shuts down", node.ID)
		s.StopNodes(node)
	}
}

func (s *suite) start(node *kafka.Node) {
	s.note("broker %d starts", node.ID)
	s.StartNodes(node)
	s.AwaitInSync()
}
