package mirror

import (
	"flag"
	"slices"
	"testing"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

var (
	enabled = flag.Bool("mirror", false, "run the tests, which start Apache Kafka")
	binary  = flag.String("kbroker", "", "absolute path of the kbroker to test; built from this tree unless set")

	workspace *kafka.Workspace
)

// The versions that run with ZooKeeper. The first has no topic ids, and the first two can still write the old message formats.
const kafka24, kafka28, kafka39 = "2.4.1", "2.8.2", "3.9.1"

var allVersions = []string{kafka.DefaultVersion, kafka39, kafka28, kafka24}

// testCase is something that a mirror has to manage.
type testCase struct {
	// name is also the prefix of the case's topics and groups.
	name string
	run  func(*trial)
	// only limits the case to some versions.
	only []string
	// short lists the versions with which it runs under -short.
	short []string
	// restarts marks a case that restarts Kafka, and so runs before the others.
	restarts bool
}

var (
	newest          = []string{kafka.DefaultVersion}
	oldest          = []string{kafka24}
	newestAndOldest = []string{kafka.DefaultVersion, kafka24}
)

var cases = []testCase{
	{name: "lost-tail", run: (*trial).lostTail, restarts: true, short: oldest},
	{name: "streams", run: (*trial).moveStreams, only: []string{kafka39}},
	{name: "slow-link", run: (*trial).firstCopyOverSlowLink, short: newest},
	{name: "absence", run: (*trial).absence, short: newestAndOldest},
	{name: "old-formats", run: (*trial).oldFormats, only: []string{kafka28, kafka24}, short: oldest},
	{name: "records", run: (*trial).recordsAndConfigs, short: newestAndOldest},
	{name: "large-record", run: (*trial).largeRecord, short: newest},
	{name: "timestamps", run: (*trial).timestamps, short: newest},
	{name: "emptied", run: (*trial).emptiedPartition, short: newest},
	{name: "late-start", run: (*trial).lateStart},
	{name: "deleted-copy", run: (*trial).deletedCopy, short: newest},
	{name: "moved-group", run: (*trial).movedGroup, short: newest},
	{name: "rate", run: (*trial).rateLimit, short: newest},
	{name: "load", run: (*trial).verifyUnderLoad, short: newest},
	{name: "flipped-bit", run: (*trial).damagedBatch, short: newest},
	{name: "recreated", run: (*trial).recreatedTopic, short: newestAndOldest},
	{name: "secure", run: (*trial).secureSource, short: newest},
	{name: "switch", run: (*trial).promotion, short: newestAndOldest},
	{name: "writers", run: (*trial).transactionalWriters},
	{name: "deletions", run: (*trial).deletionsInSource},
	{name: "busy-switch", run: (*trial).promotionOfBusySource, short: newest},
	{name: "disaster", run: (*trial).failoverInTransaction, short: newest},
	{name: "killed-switch", run: (*trial).interruptedPromotions, only: newest},
}

func (c testCase) runsWith(version string) bool {
	if testing.Short() {
		return slices.Contains(c.short, version)
	}
	return c.only == nil || slices.Contains(c.only, version)
}

func TestKafka(t *testing.T) {
	requireEnabled(t)
	for _, version := range allVersions {
		t.Run(version, func(t *testing.T) {
			shared := &source{version: version}
			t.Cleanup(func() { shared.close(t) })
			for _, c := range cases {
				if !c.runsWith(version) {
					continue
				}
				t.Run(c.name, func(t *testing.T) {
					if !c.restarts {
						t.Parallel()
					}
					c.run(newTrial(t, c.name, shared))
				})
			}
		})
	}
}

func requireEnabled(t *testing.T) {
	if !*enabled {
		t.Skip("make mirror runs this test")
	}
}

func TestMain(m *testing.M) { kit.Main(m, enabled, binary, &workspace) }
