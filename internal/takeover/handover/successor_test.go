package handover

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/kraftest"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	home, controllerDir = "/data", "/controller"
	controllerFolder    = controllerDir + "/" + kraft.Folder
	kafkaState          = `{"leaderId":1,"leaderEpoch":1,"currentVoters":[{"voterId":3},{"voterId":1},{"voterId":2}],"data_version":0}`
)

var approval = &metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceBroker}, Key: private.HandoverApproval, Value: new("true")}

func voterOf(ids ...int32) *config.Node {
	node := &config.Node{ID: 1, Controller: true, MetadataLogDir: controllerDir, ControllerListeners: []string{"CONTROLLER"}}
	for _, id := range ids {
		node.Voters = append(node.Voters, config.Voter{ID: id, Host: "127.0.0.1", Port: 9000 + id})
	}
	return node
}

// splitNode returns the disk of a split node whose KRaft log has the records.
func splitNode(t *testing.T, records ...metadata.Record) *memfs.FS {
	disk, kafka := memfs.New(), kraftest.New("cluster")
	defer kafka.Close()
	kafka.Commit(kraft.FromMetadata(&metadata.FeatureRecord{Name: metadata.FeatureMetadataVersion, Level: kraft.MaxMetadataVersion}))
	for _, r := range records {
		kafka.Commit(kraft.FromMetadata(r))
	}
	require.NoError(t, kafka.WriteDir(disk, home+"/"+kraft.Folder))
	require.NoError(t, vfs.WriteFileAtomic(disk, home+"/"+kraft.Folder+"/"+quorum.StateFile, []byte(kafkaState)))
	require.NoError(t, vfs.WriteFileAtomic(disk, home+"/meta.properties", fmt.Appendf(nil, "version=1\ncluster.id=cluster\nnode.id=1\ndirectory.id=%s\n", model.UUID{1})))
	require.NoError(t, split.Do(disk, &config.Node{ID: 1, Broker: true, Controller: true, MetadataLogDir: home}, controllerDir, nil))
	return disk
}

func open(t *testing.T, disk vfs.FS) *Successor {
	t.Helper()
	s, err := Open(disk, voterOf(1, 2, 3), zap.NewNop())
	require.NoError(t, err)
	return s
}

// handover.H5: a crash at any file operation leaves Kafka's directory as it was, or one in which kbroker keeps its word and finishes.
func TestCrashAtEveryStepOfAHandover(t *testing.T) {
	seed := open(t, splitNode(t, approval, &metadata.ProducerIDsRecord{Next: 5000})).offer.Load().seed
	disk := splitNode(t, approval)
	faulty := faultfs.New(disk, 1)
	s, outcomes := open(t, faulty), map[string]int{}
	faulty.SetHook(func(faultfs.Call) error {
		for _, percent := range []int{0, 50, 100} {
			outcomes[recoverFromCrash(t, disk.CrashClone(uint64(outcomes["kbroker"]+outcomes["sealed"]), percent), s.Status(), seed)]++
		}
		return nil
	})
	for _, st := range []step{{action: seal}, {action: promise, round: 2}, {action: accept, round: 2}, {action: promise, round: 3}, {action: install}} {
		require.NoError(t, s.carryOut(st, seed))
	}
	require.NoError(t, offline.Reunite(faulty, home))
	require.Len(t, outcomes, 3)
	left, err := disk.ReadDir(controllerDir)
	require.NoError(t, err)
	require.Empty(t, left)
	t.Log(outcomes)
}

func recoverFromCrash(t *testing.T, disk *memfs.FS, published Status, seed []byte) (outcome string) {
	if state, _ := vfs.ReadFile(disk, controllerFolder+"/"+quorum.StateFile); string(state) == kafkaState {
		require.Equal(t, published, open(t, disk).Status())
		return "kafka"
	}
	outcome = "kbroker"
	require.NoError(t, offline.Reunite(disk, home))
	if split.ControllerDir(disk, home) != "" {
		require.True(t, ClosedToKafka(disk, controllerDir) && Pending(disk, controllerDir))
		s := open(t, disk)
		now := s.offer.Load()
		require.True(t, now.Stage == Sealed && now.Promised >= published.Promised && now.Accepted >= published.Accepted, "%+v after %+v", now.Status, published)
		require.Equal(t, now.Accepted > 0, string(now.seed) == string(seed))
		require.NoError(t, s.install(seed))
		require.NoError(t, offline.Reunite(disk, home))
		outcome = "sealed"
	}
	img, err := quorum.ReadImage(disk, home+"/"+kraft.Folder, 1)
	require.NoError(t, err)
	require.EqualValues(t, 5000, img.NextProducerID())
	require.False(t, Approved(img))
	require.True(t, ClosedToKafka(disk, home))
	_, err = disk.Stat(home + "/takeover-backup-kafka-1.tar")
	require.NoError(t, err)
	return outcome
}

func TestObjectionsNameTheirRemedy(t *testing.T) {
	require.Empty(t, open(t, splitNode(t, approval)).Status().Objection)
	require.Contains(t, open(t, splitNode(t)).Status().Objection, "run 'kbroker takeover controllers'")
	fenced := &metadata.RegisterBrokerRecord{ID: 7, Epoch: 2, Fenced: true}
	require.Contains(t, open(t, splitNode(t, approval, fenced)).Status().Objection, "still registered as broker 7: start kbroker in its place")
	fenced.Features = []metadata.FeatureRange{{Name: metadata.FeatureKbrokerVersion, Max: 8}}
	require.Contains(t, open(t, splitNode(t, approval, fenced)).Status().Objection, "an earlier release of kbroker is still registered as broker 7")
}

func TestOpenRefusesWhatCouldMakeASecondHead(t *testing.T) {
	disk := splitNode(t, approval)
	refuses := func(node *config.Node, text string) {
		t.Helper()
		_, err := Open(disk, node, zap.NewNop())
		require.ErrorContains(t, err, text)
	}
	refuses(voterOf(1), "Apache Kafka ran with [1 2 3]")
	stale := voterOf(1, 2, 3)
	stale.MetadataLogDir = home
	refuses(stale, "this node is split")
	require.NoError(t, open(t, disk).carryOut(step{action: seal}, nil))
	refuses(voterOf(1), "Apache Kafka ran with [1 2 3]")
}

// handover.H3
func TestControllerWithoutItsBallotHasNoVote(t *testing.T) {
	const path = controllerFolder + "/" + ballotFile

	disk := splitNode(t, approval)
	require.NoError(t, open(t, disk).carryOut(step{action: seal}, nil))
	other := open(t, disk).Status()
	other.ID, other.Promised = 2, 2
	require.NoError(t, vfs.WriteFileAtomic(disk, path, make([]byte, 40)))
	lost := open(t, disk).Status()
	require.NoError(t, disk.Remove(path))
	require.Equal(t, lost, open(t, disk).Status())

	require.Empty(t, lost.Voters)
	require.Equal(t, wait, rules{}.next(lost, []Status{other}).action)
	require.Equal(t, install, rules{}.next(lost, []Status{{ID: 2, Stage: Serving}}).action)
}

func TestOnlyTheLoggedDiskOfADynamicVoterCounts(t *testing.T) {
	img := open(t, splitNode(t, approval)).Image()
	voters := []kraft.Voter{{ID: 2, Directory: model.UUID{2}}, {ID: 1, Directory: model.UUID{1}}}
	log, err := kraft.ReadSnapshot("cluster", kraft.Position{EndOffset: 9, Epoch: 1}, kraft.Snapshot(img, kraft.SnapshotOptions{Epoch: 1, Voters: voters}))
	require.NoError(t, err)
	for directory, want := range map[model.UUID][]int32{{1}: {1, 2}, {9}: nil} {
		ids, err := electorate(voterOf(), directory, log, quorumState{})
		require.NoError(t, err)
		require.Equal(t, want, ids)
	}
}
