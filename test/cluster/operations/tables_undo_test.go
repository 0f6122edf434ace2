package operations

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/undo"
	"github.com/kbroker/kbroker/test/internal/harness"
)

const withLag = " -c min.compaction.lag.ms=1d"

// badPeriod is when a deployment has written to the topic t.
type badPeriod struct{ since, until time.Time }

func (s tableSite) deploy(write func()) (p badPeriod) {
	time.Sleep(time.Second)
	p.since = time.Now()
	write()
	time.Sleep(time.Second)
	p.until = time.Now()
	return p
}

func (p badPeriod) undo(flags string) string {
	return fmt.Sprintf("undo t --since @%d --until @%d %s", p.since.UnixMilli(), p.until.UnixMilli(), flags)
}

func (p badPeriod) request(cl *kgo.Client) *undo.Request {
	return &undo.Request{Topic: &keys.Topic{Client: admin.New(cl), Name: "t", Patience: time.Hour}, Since: p.since, Until: p.until}
}

func TestUndoTakesBackOnlyTheBadWrites(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 3"+asTable)
		s.run(0, "produce t --header from=good --partitioner sarama"+rows(0, 1000, "good"))
		period := s.deploy(func() {
			s.run(0, "produce t --header from=bad"+rows(700, 1100, "bad"))
			s.run(0, "produce t --transactional-id x"+rows(0, 100, "-"))
			aborted := s.Txn("t")
			defer aborted.Client.Close()
			aborted.Write("key500=aborted")
			aborted.End(kgo.TryAbort)
		})
		s.run(0, "produce t --header from=good"+rows(600, 750, "later"))
		before := s.run(0, "topic describe t")
		s.run(0, period.undo(""), "350 to restore", "100 to delete", " 50 left, because they were written again", "--execute writes 450 records")
		require.Equal(s, before, s.run(0, "topic describe t"))

		require.NotContains(s, s.run(0, period.undo("--execute"), "wrote 450 records"), "warning")
		s.requireValues("t", map[string]int{"good": 850, "later": 150})
		require.Equal(s, strings.Repeat("good", 1000), s.run(0, "consume t --table --format %h{%v}"))
		after := s.run(0, "topic describe t")
		s.run(0, period.undo("--execute"), "450 left, because they are as they were before", "nothing to undo")
		s.run(0, period.undo("--execute --json"), `"written": 0`, `"doubts": []`)
		require.Equal(s, after, s.run(0, "topic describe t"))
	})
}

func TestUndoNeverGuesses(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 1"+asTable)
		s.run(0, "produce t"+rows(0, 100, "good"))
		period := s.deploy(func() {
			s.run(0, "produce t"+rows(0, 10, "bad"))
			s.run(0, "compaction run t --wait")
			s.run(0, "produce t"+rows(90, 100, "bad"))
		})
		s.run(4, period.undo("--execute"), "earlier value of 10 keys in t-0", "min.compaction.lag.ms", "nothing was changed")
		s.run(0, "topic alter t"+withLag)
		s.run(4, period.undo("--execute"), "10 keys in t-0")
		s.requireValues("t", map[string]int{"good": 80, "bad": 20})
		s.run(0, period.undo("--execute --if-unknown keep"), "10 left, because their earlier state is unknown", "warning")
		s.requireValues("t", map[string]int{"good": 90, "bad": 10})

		// The log has gaps now, but the lag holds.
		period = s.deploy(func() { s.run(0, "produce t"+rows(200, 210, "new")) })
		s.runQuietly(period.undo("--execute"))
		s.requireValues("t", map[string]int{"good": 90, "bad": 10})
	})
}

func TestUndoNoticesAPassThatOvertakesItsRead(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 1"+asTable)
		s.run(0, "produce t"+rows(0, 1, "outdated"))
		s.run(0, "produce t --compression none"+rows(1, 40, strings.Repeat("v", 50_000)))
		s.run(0, "produce t"+rows(0, 1, "good"))
		period := s.deploy(func() { s.run(0, "produce t"+rows(0, 1, "bad")) })
		cl := s.Client()
		defer cl.Close()
		request, compacted := period.request(cl), false
		request.Progress = func(int) {
			if !compacted {
				compacted = true
				s.run(0, "compaction run t --wait")
			}
		}
		plan, err := request.Plan(s.Context())
		require.NoError(s, err)
		defer plan.Close()
		require.ErrorIs(s, plan.Check(s.Context()), undo.ErrDoubt)
	})
}

func TestUndoLeavesErasedKeys(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 1"+asTable+withLag)
		s.run(0, "produce t"+rows(0, 4, "good"))
		period := s.deploy(func() {
			s.run(0, "produce t"+rows(1, 4, "-"))
			s.run(0, "key erase t key0 --yes")
		})
		s.run(0, "key erase t key1 --yes")
		s.run(0, "key erase t key2 --exact --yes")
		s.run(0, period.undo("--execute"), "3 left, because they were erased")
		require.Equal(s, "key3", s.run(0, "consume t --table --format %k"))
	})
}

func TestUndoStopsForOpenTransactions(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 1"+asTable)
		s.run(0, "produce t"+rows(0, 3, "good"))
		txn := s.Txn("t")
		defer txn.Client.Close()
		period := s.deploy(func() {
			s.run(0, "produce t"+rows(0, 2, "bad"))
			txn.Write("key2=bad")
		})
		s.run(1, period.undo("--execute"), "stopped after 0 of 2 writes", "offset 5 that was not committed")
		txn.End(kgo.TryCommit)
		txn.Write("key1=later")
		s.run(1, period.undo("--execute"), "stopped after 0 of 3 writes", "in an open transaction, at offset 7")
		txn.End(kgo.TryCommit)
		txn.Write("other=later")
		s.run(0, period.undo("--execute"), "wrote 2 records")
		txn.End(kgo.TryCommit)
		s.requireValues("t", map[string]int{"good": 2, "later": 2})
	})
}

func TestUndoThatProducersHaveStoppedIsFinishedByTheNextRun(t *testing.T) {
	withTables(t, func(s tableSite) {
		good := strings.Repeat("g", 1000)
		s.run(0, "topic create t -p 1"+asTable+withLag)
		s.run(0, "produce t"+rows(100, 1000, good))
		period := s.deploy(func() { s.run(0, "produce t"+rows(100, 1000, "bad")) })
		// The undo connects its producer between its last look at the log and its first write.
		var interfere atomic.Pointer[string]
		cl := s.Client(kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			if line := interfere.Swap(nil); line != nil {
				s.Execute(s.Context(), *line)
			}
			return s.Dial(ctx, network, address)
		}))
		defer cl.Close()
		executeWith := func(line, want string) {
			plan, err := period.request(cl).Plan(s.Context())
			require.NoError(s, err)
			defer plan.Close()
			require.NoError(s, plan.Check(s.Context()))
			interfere.Store(&line)
			require.ErrorContains(s, plan.Execute(s.Context()), want)
			require.Positive(s, plan.Written)
			require.Less(s, plan.Written, plan.Restore)
		}
		executeWith("key erase t key100 --exact --yes", "has overwritten its records in t-0 at the offsets 1800")
		executeWith("produce t"+rows(700, 701, "later"), "has written one of the keys meanwhile")
		s.run(0, period.undo("--execute"))
		s.requireValues("t", map[string]int{good: 898, "later": 1})
	})
}

// forgetfulConn breaks instead of delivering the answer to a Produce request, if loses says so.
type forgetfulConn struct {
	net.Conn
	loses    func() bool
	produced atomic.Bool
}

func (c *forgetfulConn) Write(request []byte) (int, error) {
	c.produced.Store(binary.BigEndian.Uint16(request[4:]) == uint16(kmsg.Produce))
	return c.Conn.Write(request)
}

func (c *forgetfulConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.produced.Swap(false) && c.loses() {
		return 0, errors.Join(io.EOF, c.Close())
	}
	return n, err
}

func TestUndoThatLosesAnswersSaysWhatItHasOverwritten(t *testing.T) {
	for lost, want := range map[int32]string{
		1:             "has overwritten its records in t-0 at the offsets 4",
		math.MaxInt32: "may have overwritten what producers wrote to t-0 from offset 4 on",
	} {
		t.Run(fmt.Sprint(lost), func(t *testing.T) {
			withTables(t, func(s tableSite) {
				s.run(0, "topic create t -p 1"+asTable+withLag)
				s.run(0, "produce t"+rows(0, 2, "good"))
				period := s.deploy(func() { s.run(0, "produce t"+rows(0, 2, "bad")) })
				var interferes atomic.Bool
				var answers atomic.Int32
				cl := s.Client(kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
					if interferes.Swap(false) {
						s.Execute(s.Context(), "produce t"+rows(0, 1, "later"))
					}
					conn, err := s.Dial(ctx, network, address)
					return &forgetfulConn{Conn: conn, loses: func() bool { return answers.Add(1) <= lost }}, err
				}))
				defer cl.Close()
				request := period.request(cl)
				request.Topic.Patience = 5 * time.Second
				plan, err := request.Plan(s.Context())
				require.NoError(s, err)
				defer plan.Close()
				require.NoError(s, plan.Check(s.Context()))
				interferes.Store(true)
				require.ErrorContains(s, plan.Execute(s.Context()), want)
			})
		})
	}
}

// A period that moves with the clock would soon begin behind the bad writes, and have the undo's own. A second run would undo the undo.
func TestUndoWritesOnlyForFixedTimes(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 1"+asTable+withLag)
		s.run(0, "produce t"+rows(0, 3, "good"))
		time.Sleep(time.Hour)
		s.run(0, "produce t"+rows(0, 3, "bad"))
		time.Sleep(10 * time.Minute)
		fixed := regexp.MustCompile(`--since \d\S+ --until \d\S+ --execute`)
		for _, moving := range []string{"--since -15m --until now", "--since @1 --until now", "--since -15m --until 2999-01-01"} {
			require.Regexp(s, fixed, s.run(2, "undo t --execute "+moving, "fixed times"))
		}
		flags := fixed.FindString(s.run(0, "undo t --since -15m --until now", "3 to restore"))
		s.run(0, "undo t "+flags, "wrote 3 records")
		time.Sleep(10 * time.Minute)
		s.run(0, "undo t "+flags, "nothing to undo")
		s.requireValues("t", map[string]int{"good": 3})
	})
}

func TestUndoWarnsOfKeysInTwoPartitionsAndCompressesALargeValue(t *testing.T) {
	withTables(t, func(s tableSite) {
		large := strings.Repeat("g", 20_000)
		s.run(0, "topic create t -p 2"+asTable)
		s.run(0, "produce t -p 0 --compression gzip"+rows(0, 2, large))
		s.run(0, "topic alter t -c max.message.bytes=10000")
		period := s.deploy(func() {
			s.run(0, "produce t -p 0"+rows(0, 1, "bad"))
			s.run(0, "produce t -p 1"+rows(1, 2, "bad"))
		})
		s.run(0, period.undo("--execute"), "another partition also has a value for 1 key")
		require.Equal(s, "20000 20000 ", s.run(0, "consume t -p 0 --table --format %V\\x20"))
		require.Empty(s, s.run(0, "consume t -p 1 --table"))
	})
}

func TestUndoInATopicThatValidatesSchemaIDs(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 1"+asTable)
		s.run(0, "produce t"+rows(0, 1, "plain"))
		period := s.deploy(func() { s.run(0, "produce t --header __Key_TypeId__=Name --header trace=7"+rows(0, 2, "bad")) })
		s.run(0, "topic alter t -c confluent.value.schema.validation=true")
		s.run(1, period.undo("--execute"), "stopped after 0 of 2 writes", "INVALID_RECORD")
		s.run(0, "topic alter t -c confluent.value.schema.validation=false")
		s.run(0, period.undo("--execute"))
		require.Equal(s, "key0:;key1:__Key_TypeId__;", s.run(0, "consume t --offset 3 --until end --format %k:%h{%k};"))
	}, harness.WithRegistry)
}

func TestUndoExplainsWrongInput(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create stream")
		s.run(2, "undo t --since -1h", "both are required")
		s.run(2, "undo t --since 17 --until now", "want a time")
		s.run(2, "undo t --since now --until -1h", "does not lie after")
		s.run(2, "undo t --since -1h --until now --if-unknown guess", "fail, keep or delete")
		s.run(1, "undo t --since -1h --until now", "does not exist")
		s.run(1, "undo stream --since -1h --until now", "only a compacted topic")
	})
}

func TestOwnerOfATopicCanUndoButSeesNoSize(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 1"+asTable)
		s.run(0, "produce t"+rows(0, 3, "good"))
		period := s.deploy(func() { s.run(0, "produce t"+rows(0, 5, "bad")) })
		require.Regexp(s, `\nt +1 +1 +\d+ B\n`, s.run(0, "topic list"))
		asOwner := func(code int, line, want string) {
			got, output := harness.Invocation{Dial: s.Net.Host(harness.AppHost).Dial}.Run(s.Context(), line+" --bootstrap "+harness.Address)
			require.Equal(s, code, got, output)
			require.Regexp(s, want, output)
		}
		grant := func(ops ...kadm.ACLOperation) {
			s.Admin(func(ctx context.Context, a *kadm.Client) {
				_, err := a.CreateACLs(ctx, harness.ForApp(ops...).Topics("t"))
				require.NoError(s, err)
			})
			time.Sleep(time.Second)
		}
		s.run(0, "acl create --cluster --operation all --allow-principal User:* --deny-principal User:* --deny-host "+harness.AppHost)
		grant(kadm.OpRead)
		asOwner(1, period.undo(""), "DESCRIBE_CONFIGS")
		grant(kadm.OpDescribeConfigs)
		asOwner(1, period.undo("--execute"), "stopped after 0 of 5 writes.*WRITE")
		grant(kadm.OpWrite)
		asOwner(0, period.undo("--execute"), "wrote 5 records")
		asOwner(0, "topic list", `^TOPIC.*\nt +1 +1 +unknown\n$`)
		asOwner(0, "topic list --json", `"bytes": -1`)
	}, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
}
