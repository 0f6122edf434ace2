package auditlog

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
)

// disk takes room bytes, and then fails. It hangs until released is closed.
type disk struct {
	released chan struct{}
	mu       sync.Mutex
	room     int
	content  []byte
}

func (d *disk) Write(p []byte) (int, error) {
	<-d.released
	d.mu.Lock()
	defer d.mu.Unlock()
	n := min(len(p), d.room)
	d.room, d.content = d.room-n, append(d.content, p[:n]...)
	if n < len(p) {
		return n, syscall.ENOSPC
	}
	return n, nil
}

func (*disk) Close() error { return nil }

func (d *disk) setRoom(bytes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.room = bytes
}

func (d *disk) lines(t *testing.T) (lines []line) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for text := range bytes.Lines(d.content) {
		var l line
		require.NoError(t, json.Unmarshal(text, &l), "%s", text)
		lines = append(lines, l)
	}
	return lines
}

func open(t *testing.T, hanging bool) (*Log, *disk) {
	d := &disk{released: make(chan struct{}), room: 1 << 30}
	if !hanging {
		close(d.released)
	}
	l, err := Open(Options{Config: config.AuditLog{Level: "all", LinesPerSecond: 1}, Logger: zap.NewNop(), Output: d})
	require.NoError(t, err)
	t.Cleanup(func() { l.Close(context.WithoutCancel(t.Context())) })
	return l, d
}

func from(user string) identity.Caller {
	return identity.Caller{Principal: identity.User(user), Host: "10.0.0.1"}
}

// auditlog.AU2, auditlog.AU3, auditlog.AU4
func TestNoisyClientLosesOnlyItsOwnLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, d := open(t, false)
		for range 200 {
			l.Record(Event{Kind: Authentication, Caller: from("noisy"), Outcome: Failure})
			l.Record(Event{Kind: Change, Caller: from("noisy"), Outcome: Success})
		}
		l.Record(Event{Kind: Authentication, Caller: from("admin"), Outcome: Failure})
		l.Record(Event{Kind: Authentication, Caller: from("noisy"), Outcome: Success})
		time.Sleep(time.Minute)
		counts := map[string]int{}
		for _, l := range d.lines(t) {
			counts[fmt.Sprintf("%s %s %s%s", l.Principal, l.Event, l.Outcome, l.Details)]++
		}
		require.Equal(t, map[string]int{
			"User:noisy authentication failure": burstSeconds, "User:noisy change success": 200,
			"User:admin authentication failure": 1, "User:noisy authentication success": 1,
			`User:noisy dropped {"event":"authentication","failed":true,"lines":190}`: 1,
		}, counts)
		require.EqualValues(t, 190, l.queue.state().dropped[overRateLimit])
		require.False(t, l.queue.sweep(time.Now(), 0), "idle sources are forgotten")
	})
}

// auditlog.AU1, auditlog.AU2, auditlog.AU4
func TestHangingDiskBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, d := open(t, true)
		const events = 600
		for range events {
			l.Record(Event{Kind: Change, Caller: from("noisy"), Resource: strings.Repeat("a", longText), Outcome: Success})
		}
		l.Record(Event{Kind: Change, Caller: from("quiet"), Outcome: Success})
		time.Sleep(hangingAfter)
		require.Equal(t, "audit-log-unwritable", l.Problems()[0].Code)
		require.Contains(t, l.Problems()[0].Message, "hangs")
		close(d.released)
		time.Sleep(time.Minute)
		lines, lost := d.lines(t), int(l.queue.state().dropped[queueFull])
		require.Positive(t, lost)
		require.Len(t, lines, events-lost+2)
		require.Equal(t, "User:quiet", lines[len(lines)-2].Principal)
		require.Contains(t, string(lines[len(lines)-1].Details), fmt.Sprintf(`"lines":%d`, lost))
		require.True(t, l.Problems()[0].Warning)
	})
}

func TestFullDiskDelaysLinesAndTearsNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, d := open(t, false)
		d.setRoom(20)
		const forgery = "a\n{\"event\":\"change\"}\x1b"
		l.Record(Event{Kind: Change, Resource: forgery, Outcome: Success})
		l.Record(Event{Kind: Read, Details: Details{"a": strings.Repeat("\"", 1<<20)}})
		time.Sleep(time.Minute)
		require.Equal(t, "audit-log-unwritable", l.Problems()[0].Code)
		require.Contains(t, l.Problems()[0].Message, "no space left")
		d.setRoom(1 << 20)
		time.Sleep(time.Minute)
		lines := d.lines(t)
		require.Len(t, lines, 2)
		require.Equal(t, forgery, lines[0].Resource, "AU5")
		require.Less(t, len(lines[1].Details), 3*shortDetails)
		require.Empty(t, l.Problems())
	})
}

func TestFilesAreBounded(t *testing.T) {
	dir := t.TempDir()
	c := config.AuditLog{File: dir, FileBytes: 2 << 20, FileCount: 2}
	_, err := Open(Options{Config: c, Logger: zap.NewNop()})
	require.ErrorContains(t, err, "not a regular file")
	c.File = filepath.Join(dir, "audit.log")
	l, err := Open(Options{Config: c, Logger: zap.NewNop()})
	require.NoError(t, err)
	require.True(t, l.Enabled(Denial) && !l.Enabled(Read))
	for range 100 {
		l.Record(Event{Kind: Change, Resource: strings.Repeat("a", longText), Outcome: Success})
	}
	l.Close(t.Context())
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, files, 2)
	for _, f := range files {
		info, err := f.Info()
		require.NoError(t, err)
		require.LessOrEqual(t, info.Size(), c.FileBytes)
		require.EqualValues(t, 0o600, info.Mode())
	}
}

// auditlog.AU5
func TestRequestsKeepTheirSecrets(t *testing.T) {
	const secret = "c2VjcmV0"
	l, d := open(t, false)
	configs := []kmsg.IncrementalAlterConfigsRequestResourceConfig{
		{Name: "listener.name.a.ssl.key.password", Value: new(secret)}, {Name: "plugin.token", Value: new(secret)},
		{Name: "listener.name.a.plain.sasl.jaas.config", Value: new(secret)}, {Name: "log.retention.ms", Value: new("5")},
	}
	for _, req := range []kmsg.Request{
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: config.ResourceBroker, Configs: configs}}},
		&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: config.ResourceBroker, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "ssl.keystore.key", Value: new(secret)}},
		}}},
		&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Salt: []byte("secret"), SaltedPassword: []byte("secret")}}},
		&kmsg.RenewDelegationTokenRequest{HMAC: []byte("secret")},
	} {
		l.RecordRequest(from("a"), false, req, nil)
	}
	l.RecordRequest(from("a"), false, &kmsg.CreateDelegationTokenRequest{}, &kmsg.CreateDelegationTokenResponse{HMAC: []byte("secret")})
	l.Close(t.Context())
	lines := d.lines(t)
	require.Len(t, lines, 5)
	require.NotRegexp(t, secret+"|secret|736563726574", string(d.content))
	require.Contains(t, string(lines[0].Details), `"log.retention.ms":"5"`)
	require.Equal(t, Unknown, lines[0].Outcome)
	require.Equal(t, lines[3].Resource, lines[4].Resource, "a renewal can be traced to its token")
}

func TestRefusedRepetitionHidesNoChange(t *testing.T) {
	l, d := open(t, false)
	l.RecordRequest(from("a"), false,
		&kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Partitions: make([]kmsg.AlterPartitionAssignmentsRequestTopicPartition, 2),
		}}},
		&kmsg.AlterPartitionAssignmentsResponse{Topics: []kmsg.AlterPartitionAssignmentsResponseTopic{{
			Partitions: []kmsg.AlterPartitionAssignmentsResponseTopicPartition{{}, {ErrorCode: kerr.InvalidRequest.Code}},
		}}})
	l.Close(t.Context())
	lines := d.lines(t)
	require.Equal(t, []Outcome{Success, Failure}, []Outcome{lines[0].Outcome, lines[1].Outcome})
}

func TestDeletedOrRenamedFileIsReopened(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	file, err := openFile(config.AuditLog{File: path, FileBytes: 2 << 20, FileCount: 2})
	require.NoError(t, err)
	defer file.Close()
	for name, disturb := range map[string]func(){
		"deleted": func() { require.NoError(t, os.Remove(path)) },
		"renamed": func() { require.NoError(t, os.Rename(path, path+".1")) },
		"replaced": func() {
			require.NoError(t, os.Rename(path, path+".2"))
			require.NoError(t, os.WriteFile(path, nil, 0o600))
		},
		"truncated": func() { require.NoError(t, os.Truncate(path, 0)) },
	} {
		_, err = file.Write([]byte("before\n"))
		require.NoError(t, err)
		disturb()
		for range 2 {
			_, err = file.Write([]byte("after\n"))
			require.NoError(t, err)
		}
		content, err := os.ReadFile(path)
		require.NoError(t, err, name)
		require.Equal(t, "after\nafter\n", string(content), name)
	}
}

// auditlog.AU5
func TestLinesHoldNoControlCharacters(t *testing.T) {
	const text = "é\\\u202e\u009b\x7f"
	l, d := open(t, false)
	l.Record(Event{Kind: Change, Resource: text, Details: Details{"principal": text}, Outcome: Success})
	l.Close(t.Context())
	require.Equal(t, text, d.lines(t)[0].Resource)
	require.Equal(t, 2, strings.Count(string(d.content), `"é\\\u202e\u009b\u007f"`))
}

// A line holds only the beginning of large details, so the rest must cost no memory. In JSON a control character takes six bytes.
func TestLargeDetailsAreCutBeforeTheyAreEncoded(t *testing.T) { // auditlog.AU1
	const count, textBytes = 2000, 2000
	text := strings.Repeat("\x01", textBytes)
	long := strings.Repeat(text, count/16)
	configs := Details{}
	for i := range count {
		configs[fmt.Sprint("name", i)] = &text
	}
	names, properties := Details{}, map[string]string{}
	for i := range count {
		names[fmt.Sprint(i, text)] = nil
		properties[fmt.Sprint("name", i)] = text
	}
	for name, details := range map[string]Details{
		"a list":        {"first": 1, "renewers": slices.Repeat([]string{text}, count), "second": "x"},
		"nested values": {"configs": configs, "empty": Details(nil), "partitions": 3},
		"names":         names,
		"properties":    {"adopted": []string{}, "properties": properties},
		"one text":      {"properties": map[string]string{"a": long}},
		"one name":      {"configs": Details{long: nil}},
		"named text":    {"outcome": Outcome(long)},
		"numbers":       {"replicas": map[int32][]int32{7: make([]int32, count*textBytes/4), 10: {1}}},
		"raw JSON":      {"config": map[string]json.RawMessage{"a": json.RawMessage(`"` + strings.Repeat("\x7f", count*textBytes/4) + `"`)}},
		"empty texts":   {"topics": make([]string, count*textBytes/4)},
	} {
		t.Run(name, func(t *testing.T) {
			e := Event{Kind: Change, Outcome: Failure, Details: details}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			encoded := e.encode(time.Now(), 1)
			runtime.ReadMemStats(&after)
			require.Less(t, int(after.TotalAlloc-before.TotalAlloc), count*textBytes/4)

			var l struct{ Details map[string]string }
			require.NoError(t, json.Unmarshal(encoded, &l))
			whole := clip(string(marshal(details)), shortDetails)
			if name == "raw JSON" { // A part of it can only be shown as a text.
				whole = strings.Replace(whole, `:"`, `:"\"`, 1)[:shortDetails] + "..."
			}
			require.Equal(t, map[string]string{"truncated": whole}, l.Details)
		})
	}
}

func TestDetailsThatFitStayAsTheyAre(t *testing.T) {
	details := Details{
		"none": []string(nil), "empty": []string{}, "no map": Details(nil), "no value": (*string)(nil), "number": 7,
		"raw": json.RawMessage(`{"a":1}`), "replicas": map[int32][]int32{0: {1, 2}}, "time": time.Unix(0, 0).UTC(),
		"nested": Details{"list": []string{"a", ""}, "value": new("b")}, "text": strings.Repeat("x", shortDetails-300),
	}
	e := Event{Kind: Change, Outcome: Failure, Details: details}
	var l line
	require.NoError(t, json.Unmarshal(e.encode(time.Now(), 1), &l))
	require.JSONEq(t, string(marshal(details)), string(l.Details))
}
