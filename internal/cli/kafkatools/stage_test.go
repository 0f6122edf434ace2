package kafkatools

import (
	"context"
	"hash/crc32"
	"io"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/memnet"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/cli/kafkatools/names"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/node"
)

// stage is the world of one transcript. Nodes, their disks and the network are in memory; the scripts' files are in the working
// directory.
type stage struct {
	*testing.T
	host  *memnet.Host
	fs    vfs.FS
	nodes map[string]*node.Node
	// background holds a function for each running script that interrupts it and waits.
	background []func()
}

// stages counts the simulated days that tests have used. The regexp library keeps one clock for the process, which must not go back.
var stages int

func onStage(t *testing.T, play func(*stage)) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		stages++
		time.Sleep(time.Until(time.Date(2026, time.June, stages, 0, 0, 0, 0, time.UTC)))
		s := &stage{T: t, host: memnet.New().Host("127.0.0.1"), fs: memfs.New(), nodes: map[string]*node.Node{}}
		defer func() {
			s.interrupt()
			for _, n := range s.nodes {
				assert.NoError(t, n.Stop())
			}
			time.Sleep(time.Minute) // lets that clock's goroutine end
		}()
		play(s)
	})
}

func (s *stage) nodeOptions(cfg *config.Config) node.Options {
	return node.Options{Config: cfg, FS: s.fs, Listen: s.host.Listen, Dial: s.host.Dial, Logger: zap.NewNop()}
}

func (s *stage) env(input string, out, errOut io.Writer) Env {
	return Env{
		In: strings.NewReader(input), Out: out, Err: errOut, FS: s.fs,
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if strings.Contains(address, ".invalid:") {
				return nil, &net.DNSError{Name: address, IsNotFound: true}
			}
			return s.host.Dial(ctx, network, address)
		},
		Format: func(cfg *config.Config, b quorum.Bootstrap) error { return node.FormatWith(s.nodeOptions(cfg), b) },
	}
}

var (
	shellWord = regexp.MustCompile(`'[^']*'|\S+`)
	unescape  = strings.NewReplacer(`\n`, "\n", `\t`, "\t", `\r`, "\r", `\0`, "\x00", "<large>", strings.Repeat("x", 100000))
)

func shellWords(line string) []string {
	return mapped(shellWord.FindAllString(line, -1), func(word string) string { return strings.Trim(word, "'") })
}

// run runs a command line, which may begin with "printf TEXT |" and may end in "> /dev/full" or "| true".
func (s *stage) run(ctx context.Context, line string) (code int, out, errOut string) {
	line, full := strings.CutSuffix(line, " > /dev/full")
	line, closed := strings.CutSuffix(line, " | true")
	words, input := shellWords(line), ""
	if len(words) > 3 && words[2] == "|" {
		words, input = words[3:], unescape.Replace(words[1])
	}
	script, args, _ := names.Find(words)
	var stdout, stderr strings.Builder
	var w io.Writer = &stdout
	if full {
		w = failingWriter{syscall.ENOSPC}
	} else if closed {
		w = failingWriter{syscall.EPIPE}
	}
	code = Run(ctx, script, args, s.env(input, w, &stderr))
	return code, stdout.String(), stderr.String()
}

type failingWriter struct{ err error }

func (w failingWriter) Write([]byte) (int, error) { return 0, w.err }

// direct follows a directive of a transcript.
func (s *stage) direct(line string) {
	verb, rest, _ := strings.Cut(line, " ")
	switch words := shellWords(rest); verb {
	case "file": // NAME LINE...
		require.NoError(s, os.WriteFile(words[0], []byte(unescape.Replace(strings.Join(words[1:], "\n"))), 0o600))
	case "start": // FILE...
		s.start(words)
	case "stop": // FILE
		require.NoError(s, s.nodes[rest].Stop())
		delete(s.nodes, rest)
	case "wipe":
		s.fs = memfs.New()
	case "sleep":
		d, err := time.ParseDuration(rest)
		require.NoError(s, err)
		time.Sleep(d)
	case "run":
		code, out, errOut := s.run(s.Context(), rest)
		require.Zero(s, code, "%s\n%s%s", rest, out, errOut)
	case "background":
		ctx, cancel := context.WithCancel(s.Context())
		done := make(chan int)
		go func() { code, _, _ := s.run(ctx, rest); done <- code }()
		s.background = append(s.background, func() { cancel(); assert.Equal(s, 130, <-done, rest) })
	case "interrupt":
		s.interrupt()
	case "produce", "commit", "begin", "hang": // ADDRESS TOPIC PARTITION VALUE...
		s.produce(verb, words)
	default:
		s.Fatalf("unknown directive %q", line)
	}
}

func (s *stage) interrupt() {
	for _, stop := range s.background {
		stop()
	}
	s.background = nil
}

func (s *stage) start(files []string) {
	nodes, errs := make([]*node.Node, len(files)), make([]error, len(files))
	var starting sync.WaitGroup
	for i, file := range files {
		cfg, _, err := config.Load(config.Options{File: file, Env: []string{"CLUSTER_ID=MkU3OEVBNTcwNTJENDM2Qg"}, Overrides: []string{
			"http.listener=", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0",
		}})
		require.NoError(s, err)
		starting.Go(func() { nodes[i], errs[i] = node.Start(context.Background(), s.nodeOptions(cfg)) })
	}
	starting.Wait()
	for i, file := range files {
		require.NoError(s, errs[i])
		s.nodes[file] = nodes[i]
	}
	time.Sleep(3 * time.Second)
}

// produce writes plain records, or each in a transaction of the id pay-1 that is committed or left open, or a hanging one.
func (s *stage) produce(verb string, words []string) {
	opts := []kgo.Opt{kgo.SeedBrokers(words[0]), kgo.Dialer(s.host.Dial), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())}
	transactional := verb == "commit" || verb == "begin"
	if transactional {
		opts = append(opts, kgo.TransactionalID("pay-1"), kgo.TransactionTimeout(time.Minute))
	} else {
		opts = append(opts, kgo.MaxVersions(kversion.V2_8_0()), kgo.DisableIdempotentWrite())
	}
	cl, err := kgo.NewClient(opts...)
	require.NoError(s, err)
	defer cl.Close()
	partition, err := strconv.Atoi(words[2])
	require.NoError(s, err)
	for _, value := range words[3:] {
		if transactional {
			require.NoError(s, cl.BeginTransaction())
		}
		require.NoError(s, cl.ProduceSync(s.Context(), &kgo.Record{Topic: words[1], Partition: int32(partition), Value: []byte(unescape.Replace(value))}).FirstErr())
		if verb == "commit" {
			require.NoError(s, cl.EndTransaction(s.Context(), kgo.TryCommit))
		}
	}
	if verb == "hang" {
		s.hang(cl, words[1], int32(partition))
	}
}

// hang appends a transactional batch of producer 4242 that is an hour old.
func (s *stage) hang(cl *kgo.Client, topic string, partition int32) {
	const transactional, lengthEnd, crcEnd = 0x10, 12, 21
	at := time.Now().Add(-time.Hour).UnixMilli()
	batch := kmsg.RecordBatch{
		Magic: 2, Attributes: transactional, FirstTimestamp: at, MaxTimestamp: at, ProducerID: 4242, NumRecords: 1, Records: (&kmsg.Record{Length: 6}).AppendTo(nil),
	}
	raw := batch.AppendTo(nil)
	batch.Length, batch.CRC = int32(len(raw)-lengthEnd), int32(crc32.Checksum(raw[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	resp, err := (&kmsg.ProduceRequest{TransactionID: new("lost"), Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch.AppendTo(nil)}},
	}}}).RequestWith(s.Context(), cl)
	require.NoError(s, err)
	require.Zero(s, resp.Topics[0].Partitions[0].ErrorCode)
}
