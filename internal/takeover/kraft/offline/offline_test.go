package offline

import (
	"archive/tar"
	"bytes"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/test/long"
)

const combined = "broker,controller"

var topicID = model.UUID{1}

func put(t *testing.T, fsys vfs.FS, name, content string) {
	require.NoError(t, vfs.MkdirAllDurable(fsys, path.Dir(name), 0o755))
	require.NoError(t, vfs.WriteFileAtomic(fsys, name, []byte(content)))
}

// kafkaNode writes the directories /ID/a and /ID/b as Kafka leaves them, in a static quorum of the nodes 1 to voters.
func kafkaNode(t *testing.T, fsys vfs.FS, id int, roles string, voters int) Options {
	listeners := "PLAINTEXT://127.0.0.1:9092"
	if roles == combined {
		listeners += ",CONTROLLER://127.0.0.1:9093"
	}
	cfg, _, err := config.Load(config.Options{Overrides: []string{
		fmt.Sprint("node.id=", id), "process.roles=" + roles, fmt.Sprintf("log.dirs=/%d/a,/%[1]d/b", id), "listeners=" + listeners,
		"controller.listener.names=CONTROLLER",
		"controller.quorum.voters=" + strings.Join([]string{"1@127.0.0.1:9093", "2@127.0.0.2:9093", "3@127.0.0.3:9093"}[:voters], ","),
	}})
	require.NoError(t, err)
	for i, dir := range cfg.Node.LogDirs {
		put(t, fsys, dir+"/meta.properties", fmt.Sprintf("version=1\r\ncluster.id=c\r\nnode.id=%d\r\ndirectory.id=%s\r\n", id, model.UUID{byte(id), byte(i)}))
		put(t, fsys, dir+"/.kafka_cleanshutdown", `{"version":0,"brokerEpoch":1}`)
	}
	put(t, fsys, cfg.Node.LogDirs[1]+"/t-0/"+kraft.SegmentName(0), "records")
	o := Options{FS: fsys, Config: cfg}
	put(t, fsys, o.folder().file(quorum.StateFile), `{"leaderId":1}`)
	o.append(t, 1, &kraft.FeatureLevel{Name: metadata.FeatureMetadataVersion, Level: 21}, &kraft.RegisterBroker{BrokerID: 1, BrokerEpoch: 1},
		&kraft.Topic{Name: "t", TopicID: topicID}, &kraft.Partition{TopicID: topicID, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	return o
}

func (o Options) folder() folder { return folderIn(o.FS, o.Config.Node.MetadataLogDir) }

func (o Options) kafkaState(t *testing.T) *kraft.State {
	s, err := kraft.ReadDir(o.FS, o.folder().path, "c", math.MaxInt64)
	require.NoError(t, err)
	return s
}

// append adds a segment to Kafka's log.
func (o Options) append(t *testing.T, epoch int32, records ...kraft.Record) {
	end := o.kafkaState(t).Position().EndOffset
	put(t, o.FS, o.folder().file(kraft.SegmentName(end)), string(kraft.EncodeBatch(end, epoch, 21, records...)))
}

func succeed(t *testing.T, convert func(Options) (*Result, error), o Options) *Result {
	t.Helper()
	result, err := convert(o)
	require.NoError(t, err)
	return result
}

func saveAs(owner Owner, file string) func(Options) (*Result, error) {
	return func(o Options) (*Result, error) { return Save(o, owner, file) }
}

// opener returns the program that starts on a copy of the disk, and checks that it finds the metadata.
func opener(t *testing.T, o Options, disk *memfs.FS) Owner {
	o.FS = disk.CrashClone(0, 100)
	c := &o.Config.Node
	for _, dir := range c.LogDirs {
		require.True(t, exists(o.FS, dir, ".kafka_cleanshutdown")) // offline.O5
	}
	if state, _ := o.folder().state(); !strings.Contains(state, "kbroker") {
		own, _ := o.folder().names(quorum.OwnsFile)
		require.Empty(t, own)
		if c.Controller {
			require.Equal(t, 1, o.kafkaState(t).Image().PartitionCount())
			_, err := logdir.Open(o.FS, c.MetadataLogDir)
			require.ErrorIs(t, err, logdir.ErrForeign)
		}
		return Kafka
	}
	require.NoError(t, Resume(o.FS, c.MetadataLogDir))
	for _, dir := range c.LogDirs {
		_, err := logdir.Open(o.FS, dir)
		require.NoError(t, err)
	}
	if c.Controller {
		q, err := quorum.Open(quorum.Options{FS: o.FS, Dir: o.folder().path, NodeID: c.ID, Voters: []int32{c.ID}})
		require.NoError(t, err)
		require.Equal(t, 1, q.Image().PartitionCount())
	}
	return Kbroker
}

// crashEverywhere converts a node, and checks the disks that a crash before each file operation may leave.
func crashEverywhere(t *testing.T, o Options, convert func(Options) (*Result, error), to Owner) {
	disk := o.FS.(*memfs.FS)
	var clones []*memfs.FS
	watched := faultfs.New(disk, 0)
	watched.SetHook(func(faultfs.Call) error {
		for _, percent := range []int{0, 50, 100} {
			clones = append(clones, disk.CrashClone(uint64(len(clones)), percent))
		}
		return nil
	})
	o.FS = watched
	result := succeed(t, convert, o)
	require.Empty(t, disk.OpenFiles())
	require.Equal(t, to, opener(t, o, disk.CrashClone(0, 0)))
	require.NotEqual(t, to, opener(t, o, clones[0]))
	for _, clone := range clones {
		if opener(t, o, clone) == to && result.Backup != "" {
			require.True(t, exists(clone, result.Backup)) // offline.O2
		}
		o.FS = clone
		succeed(t, convert, o)
		require.Equal(t, to, opener(t, o, clone))
		require.False(t, exists(clone, o.folder().staged().path))
		require.Equal(t, to == Kbroker, exists(clone, o.Config.Node.LogDirs[1], string(logdir.Compacted)))
	}
}

func TestCrashAtEveryFileOperation(t *testing.T) { // offline.O1
	long.Test(t)
	disk := memfs.New()
	controller, broker := kafkaNode(t, disk, 1, combined, 1), kafkaNode(t, disk, 4, "broker", 1)
	broker.From = []string{"/copy"}
	succeed(t, saveAs(Kafka, "/copy"), controller)
	crashEverywhere(t, controller, Import, Kbroker)
	crashEverywhere(t, broker, Import, Kbroker)
	succeed(t, saveAs(Kbroker, "/copy"), controller)
	crashEverywhere(t, controller, Export, Kafka)
	crashEverywhere(t, broker, Export, Kafka)
}

// tree returns the files below a folder, except the locks.
func tree(fsys vfs.FS, dir string) (files []string) {
	entries, _ := fsys.ReadDir(dir)
	for _, e := range entries {
		if name := path.Join(dir, e.Name()); e.Name() != ".lock" {
			data, _ := vfs.ReadFile(fsys, name)
			files = append(append(files, name+"="+string(data)), tree(fsys, name)...)
		}
	}
	return files
}

func refuse(t *testing.T, convert func(Options) (*Result, error), o Options, text string) {
	t.Helper()
	before := tree(o.FS, "/")
	_, err := convert(o)
	require.ErrorContains(t, err, text)
	require.Equal(t, before, tree(o.FS, "/")) // offline.O3
}

func TestBackupHoldsTheOldFolderAndASecondRunChangesNothing(t *testing.T) {
	o := kafkaNode(t, memfs.New(), 1, combined, 1)
	for _, convert := range []func(Options) (*Result, error){Import, Export, Import} {
		old := tree(o.FS, o.folder().path)
		data, err := vfs.ReadFile(o.FS, succeed(t, convert, o).Backup)
		require.NoError(t, err)
		archive := tar.NewReader(bytes.NewReader(data))
		for _, want := range old {
			header, err := archive.Next()
			require.NoError(t, err)
			got := bytes.NewBufferString("/1/a/" + header.Name + "=")
			got.ReadFrom(archive)
			require.Equal(t, want, got.String())
		}
		before := tree(o.FS, "/")
		require.Equal(t, Unchanged, succeed(t, convert, o).Outcome)
		require.Equal(t, before, tree(o.FS, "/"))
	}
	require.True(t, exists(o.FS, "/1/a/takeover-backup-kafka-2.tar"))
}

func TestAllNodesGetTheNewestLog(t *testing.T) { // offline.O4
	disk := memfs.New()
	put(t, disk, "/copies/.hidden", "")
	nodes := []Options{kafkaNode(t, disk, 1, combined, 3), kafkaNode(t, disk, 2, combined, 3), kafkaNode(t, disk, 3, combined, 3)}
	nodes[0].append(t, 1, &kraft.NoOp{}, &kraft.RemoveTopic{TopicID: topicID}) // longer, and never committed
	nodes[1].append(t, 2, &kraft.Topic{Name: "new", TopicID: model.UUID{2}})
	o := nodes[0]
	refuse(t, Import, o, "the cluster has other nodes")
	o.From = []string{"/copies"}
	refuse(t, Import, o, "/copies is empty")
	succeed(t, saveAs(Kafka, "/copies/1"), nodes[0])
	refuse(t, saveAs(Kafka, "/copies/1"), nodes[1], "exists and is no earlier copy from this node")
	succeed(t, saveAs(Kafka, "/copies/2"), nodes[1])
	refuse(t, Import, o, "the log of voter 3 is missing")
	o.Without = []int32{2, 3}
	refuse(t, Import, o, "1 of 3 voters are no majority")
	o.Without = []int32{3}
	o.append(t, 1, &kraft.NoOp{})
	refuse(t, Import, o, "/copies/1: this controller has run since")
	succeed(t, saveAs(Kafka, "/copies/1"), o)

	var seeds []string
	for _, n := range nodes {
		n.From, n.Without = o.From, o.Without
		result := succeed(t, Import, n)
		require.Equal(t, &Source{Controller: 2, EndOffset: 5, Epoch: 2, MetadataVersion: 21, Brokers: 1, Topics: 2, Partitions: 1}, result.Source)
		data, err := vfs.ReadFile(disk, n.folder().file("00000000000000000005-0000000003.snapshot"))
		require.NoError(t, err)
		seeds = append(seeds, result.Fingerprint+string(data))
	}
	require.Len(t, slices.Compact(seeds), 1)
	refuse(t, Export, o, "metadata of Apache Kafka, not of kbroker")
}

func TestImportRefusals(t *testing.T) {
	for text, spoil := range map[string]func(o *Options){
		"stop the node first":         func(o *Options) { o.FS.Lock("/1/b/.lock") },
		"/1/b has no meta.properties": func(o *Options) { o.FS.RemoveAll("/1/b") },
		"belongs to node 1, not to":   func(o *Options) { o.Config.Node.ID = 2 },
		"no metadata log of Apache":   func(o *Options) { o.FS.RemoveAll(o.folder().path) },
		"split --undo":                func(o *Options) { o.folder().setState(`{"kbroker":"split","controllerDir":"/c"}`) },
		"middle of a handover":        func(o *Options) { o.folder().setState(quorum.KeepOut) },
		"not a complete file":         func(o *Options) { o.From = []string{"/1/a/meta.properties"} },
		"has other nodes":             func(o *Options) { o.append(t, 1, &kraft.RegisterBroker{BrokerID: 2, BrokerEpoch: 4}) },
		"is not finalized":            func(o *Options) { o.append(t, 1, &kraft.ZKMigrationState{State: 1}) },
		"had the voters [1 2]":        func(o *Options) { o.append(t, 2, &kraft.LeaderChange{Voters: []kraft.VoterKey{{ID: 2}, {ID: 1}}}) },
		"uses ZooKeeper": func(o *Options) {
			o.FS.RemoveAll(o.folder().path)
			put(t, o.FS, "/1/a/meta.properties", "version=0\nbroker.id=1")
		},
		"comes from directory": func(o *Options) {
			o.append(t, 1, &kraft.Voters{Voters: []kraft.Voter{{ID: 1, Directory: model.UUID{9}}}})
		},
	} {
		o := kafkaNode(t, memfs.New(), 1, combined, 1)
		spoil(&o)
		refuse(t, Import, o, text)
	}
}

func TestImportOfANodeThatWasMigratedFromZooKeeper(t *testing.T) {
	o := kafkaNode(t, memfs.New(), 1, combined, 1)
	for i, dir := range o.Config.Node.LogDirs {
		put(t, o.FS, dir+"/meta.properties", fmt.Sprint("version=0\nbroker.id=1\ncluster.id=c\ndirectory.id=", model.UUID{1, byte(i)}))
	}
	o.append(t, 1, &kraft.ZKMigrationState{State: 3})
	require.Equal(t, Converted, succeed(t, Import, o).Outcome)
}

func TestImportDropsKbrokersFilesOnlyIfKafkaRanLast(t *testing.T) {
	for feature, kept := range map[string]bool{metadata.FeatureKbrokerVersion: true, metadata.FeatureGroupVersion: false} {
		o := kafkaNode(t, memfs.New(), 1, combined, 1)
		o.append(t, 1, &kraft.RegisterBroker{BrokerID: 1, BrokerEpoch: 4, Features: []kraft.FeatureRange{{Name: feature, Max: 1}}})
		plan, checkpoint := "/1/b/t-0/segments.plan", "/1/b/"+string(logdir.Incarnations)
		put(t, o.FS, plan, "{}")
		put(t, o.FS, checkpoint, "0\n0\n")
		succeed(t, Import, o)
		require.Equal(t, []bool{kept, kept}, []bool{exists(o.FS, plan), exists(o.FS, checkpoint)})
	}
}

// The metadata call the broker Kafka's in all cases.
func TestImportKeepsThePlansOfLogsThatKafkaHasNotOpened(t *testing.T) {
	summary, cleaned := seglog.Summary{End: 1}.FileName(), kraft.SegmentName(0)+".cleaned"
	for name, c := range map[string]struct {
		files                   []string
		keepsPlan, keepsJournal bool
	}{
		"Kafka has not run":                   {[]string{"t-0/" + summary}, true, true},
		"the log had no summary yet":          {[]string{"t-0/" + cleaned, "u-0/" + summary}, true, true},
		"Kafka has stopped between two logs":  {[]string{"u-0/" + summary}, false, true},
		"Kafka has crashed in its compaction": {[]string{"t-0/" + cleaned}, false, false},
		"Kafka has skipped a stray":           {[]string{"u-0." + strings.Repeat("a", 32) + "-stray/" + summary}, false, false},
	} {
		o := kafkaNode(t, memfs.New(), 1, combined, 1)
		plan, wal := "t-0/segments.plan", path.Base(journal.NewFile(o.FS, "/1/b", 1, journal.Stamped).Path())
		for _, file := range append(c.files, plan, wal) {
			put(t, o.FS, "/1/b/"+file, "")
		}
		notes := strings.Join(succeed(t, Import, o).Notes, " ")
		require.Equal(t, !c.keepsJournal, strings.Contains(notes, "without the journal"), name)
		kept := []bool{exists(o.FS, "/1/b", plan), exists(o.FS, "/1/b", wal)}
		require.Equal(t, []bool{c.keepsPlan, c.keepsJournal}, kept, name)
	}
}

func TestExportLeavesKafkaOnlyLogsThatItMayServe(t *testing.T) {
	o := kafkaNode(t, memfs.New(), 1, combined, 1)
	succeed(t, Import, o)
	put(t, o.FS, "/1/a/lost+found/x", "")
	put(t, o.FS, "/1/b/t-0/segments.plan", "{}")
	refuse(t, Export, o, "/1/a/lost+found: Kafka does not start")
	o.FS.RemoveAll("/1/a/lost+found")
	refuse(t, Export, o, "/1/b/t-0: a crash has interrupted")

	put(t, o.FS, "/1/b/"+string(logdir.Incarnations), "0\n1\nt 0 0\n")
	put(t, o.FS, "/1/b/addresses", "")
	o.OwnFiles = []string{"addresses"}
	require.Regexp(t, `^\[for groups and transactions, a single broker of Kafka also needs (\S+factor=1,? ){3}`+
		`the log of t-0 is outdated.* /1/b/t-0\.\w+-stray afterwards]$`, succeed(t, Export, o).Notes)
	require.False(t, exists(o.FS, "/1/b/t-0") || exists(o.FS, "/1/b/addresses"))
}

func TestExportedPartitionWaitsForACompleteReplica(t *testing.T) {
	type ids = []int32
	led := metadata.Partition{Leader: 2, ISR: ids{1, 2}, ELR: ids{3}}
	for _, c := range []struct {
		from      metadata.Partition
		elr       int16
		lost      ids
		isrAndELR []ids
	}{
		{led, 1, nil, []ids{nil, {2, 1, 3}, {2}}},
		{led, 0, nil, []ids{{2}, nil, nil}},
		{led, 0, ids{2}, []ids{{1}, nil, nil}},
		{metadata.Partition{Leader: -1, ELR: ids{3}, LastKnownELR: ids{1}}, 1, nil, []ids{nil, {3}, {1}}},
		{metadata.Partition{Leader: -1, ELR: ids{3}, LastKnownELR: ids{1}}, 0, ids{3}, []ids{{3}, nil, nil}},
		{metadata.Partition{Leader: -1, LastKnownELR: ids{1}}, 0, nil, []ids{{1}, nil, nil}},
	} {
		p := c.from
		(&kafkaFilter{levels: map[string]int16{metadata.FeatureELRVersion: c.elr}, lost: c.lost}).stop(&p)
		require.Equal(t, c.isrAndELR, []ids{p.ISR, p.ELR, p.LastKnownELR})
		require.Equal(t, model.NoLeader, p.Leader)
		require.Equal(t, c.from.Leader != p.Leader, p.LeaderEpoch == 1)
	}
}

func TestSnapshotForAnOlderKafka(t *testing.T) {
	broker := metadata.ConfigResource{Type: metadata.ResourceBroker}
	img, err := applyAt(metadata.Empty(), []metadata.Record{
		&metadata.ClusterRecord{ClusterID: "c"}, &metadata.CountersRecord{LastBrokerEpoch: 70},
		&metadata.FeatureRecord{Name: metadata.FeatureMetadataVersion, Level: 33}, &metadata.FeatureRecord{Name: metadata.FeatureELRVersion, Level: 1},
		&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: 1},
		&metadata.ConfigRecord{Resource: broker, Key: "balancer.enable", Value: new("true")},
		&metadata.ConfigRecord{Resource: broker, Key: "log.retention.ms", Value: new("5")},
		&metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceGroup, Name: "g"}, Key: "share.auto.offset.reset", Value: new("earliest")},
		&metadata.TopicRecord{Name: "t", ID: topicID},
		&metadata.PartitionRecord{TopicID: topicID, State: metadata.Partition{
			Replicas: []int32{1, 2}, ELR: []int32{2}, Leader: -1, Incarnations: []int64{4, 5}, Directories: make([]model.UUID, 2),
		}},
	}, 9, 2)
	require.NoError(t, err)
	release := map[string]int16{metadata.FeatureMetadataVersion: 21}
	snapshot, err := snapshotForKafka(img, release, nil)
	require.NoError(t, err)
	require.Equal(t, kraft.Position{EndOffset: 71, Epoch: 3}, snapshot.at)
	require.Len(t, snapshot.notes, 4)
	s, err := kraft.ReadSnapshot("c", snapshot.at, snapshot.data)
	require.NoError(t, err)
	require.Equal(t, kraft.Facts{Features: release, Configs: map[metadata.ConfigResource]map[string]string{broker: {"log.retention.ms": "5"}}}, s.Facts())
	require.Equal(t, []int32{2}, s.Image().Topic("t").Partitions[0].ISR)

	img, _, err = img.Apply([]metadata.Record{&metadata.ACLRecord{ACL: metadata.ACL{ResourceType: 2, Principal: "User:a", Host: "127.0.0.0/8"}}})
	require.NoError(t, err)
	_, err = snapshotForKafka(img, release, nil)
	require.ErrorContains(t, err, "its host is the range 127.0.0.0/8")
	_, err = snapshotForKafka(img, nil, nil)
	require.NoError(t, err)
}

func TestSmallSegmentSizeGetsItsOldNameBackForAnOldRelease(t *testing.T) {
	topic := metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "t"}
	img, err := applyAt(metadata.Empty(), []metadata.Record{
		&metadata.ClusterRecord{ClusterID: "c"}, &metadata.FeatureRecord{Name: metadata.FeatureMetadataVersion, Level: 21},
		&metadata.TopicRecord{Name: "t", ID: topicID},
		&metadata.ConfigRecord{Resource: topic, Key: "internal.segment.bytes", Value: new("1000")},
		&metadata.ConfigRecord{Resource: topic, Key: "segment.bytes", Value: new("2000000")},
	}, 9, 2)
	require.NoError(t, err)
	for level, want := range map[int16]map[string]string{21: {"segment.bytes": "1000"}, 27: img.Config(topic.Type, "t")} {
		snapshot, err := snapshotForKafka(img, map[string]int16{metadata.FeatureMetadataVersion: level}, nil)
		require.NoError(t, err)
		require.Equal(t, want, snapshot.image.Config(topic.Type, "t"))
	}
}
