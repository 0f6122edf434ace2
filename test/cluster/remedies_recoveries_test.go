package cluster

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/node/recovery"
)

const metadataFolder = "/data/" + model.ClusterMetadataTopic + "-0"

func TestRemediesForRecoveries(t *testing.T) {
	followInTurn(t, inADrill(completeAnInterruptedRecovery), inADrill(recoverWithoutTheLostVoters), inADrill(giveUpATwinCluster),
		inADrill(nameTheNewerController), goOnWithoutTheLastChanges, deleteDamagedBootstrapRecords, separateARefusedCopy, moveOneVoter)
}

// The disk of node 3 fails after the node has found its cluster. kbroker recover then only says to start it.
func completeAnInterruptedRecovery(s *story) {
	n := s.nodes[3]
	defer s.launchRecovery(1, 2)()
	require.NoError(s, n.prepareRecovery())
	disk := faultfs.New(n.disk, 1)
	disk.SetHook(func(call faultfs.Call) error {
		if call.Op == faultfs.OpRename && call.Path == metadataFolder {
			return syscall.EIO
		}
		return nil
	})
	require.ErrorContains(s, n.startOn(disk), "replace the metadata log")
	o, err := n.options()
	require.NoError(s, err)
	d, err := recovery.Hold(o.FS, &o.Config.Node)
	require.NoError(s, err)
	require.True(s, d.Joining())
	require.NoError(s, d.Release())
	require.NoError(s, n.start())
}

// The only controller that remains has a damaged metadata log.
func recoverWithoutTheLostVoters(s *story) {
	damageMetadata(s.T, s.nodes[3].disk)
	awaitWarning := s.watchLog()
	require.Error(s, s.nodes[3].startInVain())
	awaitWarning("if they are lost for good, use 'kbroker recover'")
	s.nodes[1].disk, s.nodes[2].disk = memfs.New(), memfs.New()
	s.recoverNodes(3)
}

// Two controllers have lost their disks and founded a cluster with the configured id.
func giveUpATwinCluster(s *story) {
	_, id, _ := strings.Cut(string(s.nodes[1].file("/data/meta.properties")), "cluster.id=")
	awaitWarning := s.watchLog()
	s.each(func(n *clusterNode) error {
		if n.id == 1 {
			return nil
		}
		n.disk = memfs.New()
		o, err := n.options("controller.quorum.founding.timeout.ms=2000")
		if err == nil {
			o.Config.Node.ClusterID = strings.Fields(id)[0]
			n.node, err = node.Start(s.Context(), o)
		}
		return err
	})
	require.ErrorContains(s, s.nodes[1].startInVain(), "INCONSISTENT_CLUSTER_ID")
	awaitWarning("keep its directories, and see docs/operate/recovery.md")
	s.close()
	s.nodes[2].disk, s.nodes[3].disk = memfs.New(), memfs.New()
	s.recoverNodes(1)
}

// Controller 1 has the only intact metadata, and the configurations of the others do not name it.
func nameTheNewerController(s *story) {
	naming := func(ids ...int32) []string {
		var servers []string
		for _, id := range ids {
			servers = append(servers, hostOf(id)+":9093")
		}
		return []string{"controller.quorum.voters=", "controller.quorum.bootstrap.servers=" + strings.Join(servers, ",")}
	}
	damageMetadata(s.T, s.nodes[2].disk)
	damageMetadata(s.T, s.nodes[3].disk)
	awaitWarning := s.watchLog()
	s.each(func(n *clusterNode) error { return n.prepareRecovery() })
	var waiting sync.WaitGroup
	waiting.Go(func() { _ = s.nodes[1].startInVain(naming(2, 9)...) })
	waiting.Go(func() { // It answers but does not report at first, so that controller 2 hears of controller 1 in time.
		_ = s.nodes[3].startFor(2*time.Second, naming(9)...)
		_ = s.nodes[3].startInVain(naming(2, 3)...)
	})
	err := s.nodes[2].startInVain(naming(2, 3)...)
	waiting.Wait()
	require.Error(s, err)
	awaitWarning("controller 1 has newer metadata: name it in the configuration of this node")
	s.startAll()
}

// The only intact metadata log lacks a change that the damaged ones had.
func goOnWithoutTheLastChanges(s *story) {
	require.NoError(s, s.nodes[1].stop())
	s.mustRun("quota set --user later producer_byte_rate=1000")
	inADrill(func(s *story) {
		for _, n := range []*clusterNode{s.nodes[2], s.nodes[3]} {
			path := n.pathsIn(metadataFolder, ".raftlog")[0]
			content := n.file(path)
			content[len(bytes.TrimRight(content, "\x00"))/2] ^= 1
			require.NoError(s, vfs.WriteFileAtomic(n.disk, path, content))
		}
		awaitWarning := s.watchLog()
		s.each(func(n *clusterNode) error {
			_ = n.startInVain() // The log has the reason.
			return nil
		})
		awaitWarning("use 'kbroker recover' to go on without them")
		s.recoverNodes(1, 2, 3)
		require.NotContains(s, s.mustRun("quota list"), "later")
	})(s)
}

func deleteDamagedBootstrapRecords(s *story) {
	const path = metadataFolder + "/bootstrap-records"

	n := s.nodes[2]
	require.NoError(s, n.stop())
	require.NoError(s, vfs.WriteFileAtomic(n.disk, path, []byte("damaged")))
	require.ErrorContains(s, n.start(), path+" is damaged: delete it")
	require.NoError(s, n.disk.Remove(path))
	require.NoError(s, n.start())
}

// A backup is started beside its original, whose controllers its configuration still names.
func separateARefusedCopy(original *story) {
	original.makeDynamic()
	s := original.backUp()
	defer s.close()
	original.awaitInSync()
	s.net = original.net
	beside := &site{cluster: s.cluster, subnet: 11, dynamic: true, controllers: []int32{1, 2, 3}}
	originals := fmt.Sprintf("controller.quorum.bootstrap.servers=%s:9093,%s:9093", hostOf(1), hostOf(2))
	require.ErrorContains(s, beside.start(2, originals), "name only the restored controllers in the configuration and run 'kbroker recover'")
	s.each(func(n *clusterNode) error {
		_, err := mark(beside.options(n.id))
		return err
	})
	for id, remedy := range map[int32]string{1: "the configuration must name the recovered nodes", 3: "take it out of the configuration"} {
		ctx, cancel := context.WithTimeout(s.Context(), 3*time.Second)
		_, err := node.Start(ctx, beside.options(id, originals))
		cancel()
		require.ErrorContains(s, err, remedy)
	}
	s.each(func(n *clusterNode) error { return beside.start(n.id) })
	s.clientOptions = []kgo.Opt{kgo.SeedBrokers(beside.host(1) + ":9092")}
	original.writeNext()
	s.write(2)
	s.check()
	beside.registry(1).wantSchema(s.schema, 1)
	require.Zero(s, s.changesOfStore())
}

// At first the voter's configuration names only its own new address.
func moveOneVoter(s *story) {
	s.clientOptions = []kgo.Opt{kgo.SeedBrokers(hostOf(1) + ":9092")} // A client may give up if its seed is gone.
	s.makeDynamic()
	moved := &site{cluster: s.cluster, subnet: 10, dynamic: true, controllers: []int32{2}, hosts: map[int32]string{2: "127.0.11.2"}}
	require.NoError(s, s.nodes[2].stop())
	require.ErrorContains(s, moved.start(2, "initial.broker.registration.timeout.ms=10000"), "If only this node has moved, name the others there")
	moved.controllers = []int32{1, 2, 3}
	require.NoError(s, moved.start(2))
	s.awaitInSync()

	s.mustRun("quorum remove 3")
	s.mustRun("topic delete plain") // The majority needs the voter that has moved.
	members := s.nodes[3].node.Parts().Metadata.Image().Controllers()
	directory := members[slices.IndexFunc(members, func(c *metadata.Controller) bool { return c.Member.Node() == 3 })].Directory
	require.NoError(s, s.nodes[3].stop())
	time.Sleep(12 * time.Second)
	cl := s.client(kgo.RequestRetries(0))
	defer cl.Close()
	require.ErrorContains(s, admin.New(cl).AddVoterAt(s.Context(), 3, directory, nil), "Start it, and try again")
	require.NoError(s, moved.start(3))
	s.mustRun("quorum add 3")
	s.awaitVoters(1, 2, 3)
}

// The metadata come from a backup that lacks a compacted topic, whose log broker 4 has.
func TestRemedyForATopicThatARecoveryMakesFromItsLog(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		older := s.backUp()
		s.awaitInSync()
		s.mustRun("topic create later --partitions 1 --replication-factor 4 --config cleanup.policy=compact")
		s.appendRecords("later", "a=1", "a=2")
		s.close()
		for id := int32(1); id <= 3; id++ {
			s.nodes[id].disk = older.nodes[id].disk
		}
		awaitWarning := s.watchLog()
		s.recoverNodes(1, 2, 3, 4)
		awaitWarning("were made from their logs; check the configuration of their topics")
		require.NotContains(t, s.mustRun("topic describe later"), "cleanup.policy=compact")
		s.mustRun("topic alter later --config cleanup.policy=compact")
		s.mustRun("compaction run later --wait")
		require.Equal(t, []string{"1 a=2"}, s.committedRecords("later"))
		s.writeNext()
		s.check()
	})
}
