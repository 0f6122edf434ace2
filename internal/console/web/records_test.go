package web_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/console/browse"
)

func (v *visitor) page(path string) (page browse.Page, offsets []int64) {
	v.Helper()
	v.get(path, &struct{ Page *browse.Page }{&page})
	for _, r := range page.Records {
		offsets = append(offsets, r.Offset)
	}
	return page, offsets
}

func TestATimeRangeCoversRecordsThatAreOutOfOrder(t *testing.T) { // browse.B2
	inWorld(t, nil, func(w *world) {
		w.create("t")
		c, v := w.client(), w.visitor()
		defer c.Close()
		for i, ms := range []int64{10, 20, 15, 30, 40, 25} {
			r := &kgo.Record{Topic: "t", Timestamp: time.UnixMilli(ms), Value: fmt.Appendf(nil, `{"odd":%d,"ms":%d}`, i%2, ms)}
			require.NoError(t, c.ProduceSync(w.Context(), r).FirstErr())
		}
		for query, want := range map[string]string{
			"since=20&before=40": "[3 1 5]", "since=20&before=40&from=oldest": "[1 3 5]", "since=50": "[]", "before=5": "[]",
			"since=21&before=30": "[5]", "field=odd&text=1&field3=ms&text3=2": "[5 1]",
		} {
			page, found := v.page("api/records?name=t&" + query)
			for page.Next != nil {
				var more []int64
				page, more = v.page("api/records?name=t&" + query + "&cursor=" + strings.ReplaceAll(strings.Trim(fmt.Sprint(page.Next), "[]"), " ", ","))
				found = append(found, more...)
			}
			require.Equal(t, want, fmt.Sprint(found), query)
		}
		for query, want := range map[string]string{"since=2&before=2": "range is empty", "text9=a": "numbers 2 to 8", "columns=a..b": "want a path"} {
			require.Contains(t, v.ask(400, "api/records?name=t&"+query, ""), want)
		}
	})
}

func TestRecordsAreSentAgainUntilOneFails(t *testing.T) {
	inWorld(t, secured, func(w *world) {
		const resend, all = "api/topic/resend?name=table&source=dead", `{"records":[{"offset":"0"},{"offset":"1"},{"offset":"2"}]}`
		w.create("dead", "table")
		root, carol := w.logIn("admin"), w.logIn("carol")
		root.ask(200, "api/topic/config?name=table", `{"key":"cleanup.policy","value":"compact"}`)
		root.ask(200, "api/topic/produce?name=dead", `{"key":"","value":"/w==","headers":[{"key":"h"},{"key":"h","value":""}]}`)
		w.produce("dead", "no key")
		w.put("dead", nil, "k")
		root.allow("WRITE", "TOPIC", "table")
		root.allow("DESCRIBE", "TOPIC", "dead")
		require.Contains(t, carol.ask(403, resend, all), "READ on topic dead")
		root.allow("READ", "TOPIC", "dead")
		require.Contains(t, carol.ask(400, resend, `{"records":[{"offset":"0"},{"offset":"3"}]}`), "no such record")
		require.Regexp(t, `needs a key.*"sent":\[{"partition":0,"offset":"0"}\]`, carol.ask(200, resend, all))
		carol.ask(400, resend, `{"records":[{"offset":"1"}],"edit":{"dropHeaders":[0]}}`)
		carol.ask(200, resend, `{"records":[{"offset":"1"}],"edit":{"key":{"data":"aw=="}}}`)

		originals, _ := root.page("api/records?name=dead&from=oldest")
		copies, offsets := root.page("api/records?name=table&from=oldest")
		require.Len(t, offsets, 2)
		copies.Records[0].Timestamp, copies.Records[0].TopicID = originals.Records[0].Timestamp, originals.Records[0].TopicID
		require.Equal(t, originals.Records[0], copies.Records[0])
		require.Equal(t, "k: no key", copies.Records[1].Key.Text+": "+copies.Records[1].Value.Text)
		require.Contains(t, auditLines(w), `User:carol ConsoleTopicResend success topic:table `+
			`{"edited":true,"records":[{"partition":0,"offset":"1"}],"sent":[{"partition":0,"offset":"1"}],"source":"dead"}`)
	})
}

func TestEmptyingDeletesOnlyWhatWasPreviewed(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		const empty, body = "api/topic/empty?name=t", `{"confirm":%q,"topicId":%q,"before":[{"offset":"%d"}]}`
		w.create("t")
		w.produce("t", "a", "b")
		v, preview := w.visitor(), struct{ TopicID string }{}
		v.get(empty, &preview)
		w.produce("t", "c")
		v.ask(400, empty, fmt.Sprintf(body, "", preview.TopicID, 3))
		v.ask(400, empty, fmt.Sprintf(body, "t", preview.TopicID, -1))
		v.ask(409, empty, fmt.Sprintf(body, "t", "other", 3))
		v.ask(200, empty, fmt.Sprintf(body, "t", preview.TopicID, 2))
		require.Contains(t, v.ask(200, empty, ""), `"from":2,"to":3`)
		v.ask(400, empty+"&partition=1", "")
		v.ask(200, "api/topic/config?name=t", `{"key":"cleanup.policy","value":"compact"}`)
		require.Contains(t, v.ask(400, empty, ""), "erase its keys")
	})
}

func TestAReaderSeesAKeysHistoryAndWhatIsUnknown(t *testing.T) {
	inWorld(t, secured, func(w *world) {
		const history = "api/key/records?name=t&partition=0&offset="
		w.create("t")
		w.put("t", []byte("v"), "k", "kk", "k")
		w.put("t", nil, "k")
		w.produce("t", "no key")
		root, carol := w.logIn("admin"), w.logIn("carol")
		root.allow("READ", "TOPIC", "t")
		_, offsets := carol.page(history + "0")
		require.Equal(t, []int64{3, 2, 0}, offsets)
		require.Contains(t, carol.ask(200, history+"0", ""), `"for":"unknown"`)
		require.Contains(t, root.ask(200, history+"0", ""), "is not compacted")
		require.NotContains(t, root.ask(200, history+"1", ""), "waits")
		require.Contains(t, root.ask(400, history+"4", ""), "has no key")
		require.Contains(t, root.ask(400, history+"99", ""), "no such record")
	})
}

func TestASearchFindsEscapedText(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		w.create("t")
		w.produce("t", `{"name": "M\u00fcller"}`, `{"city": "\u6771\u4eac"}`)
		for text, want := range map[string]int64{"Müller": 0, "東京": 1} {
			_, offsets := w.visitor().page("api/records?name=t&text=" + text)
			require.Equal(t, []int64{want}, offsets)
		}
	})
}

func TestATableHasTheNewestCommittedValues(t *testing.T) { // browse.B5
	inWorld(t, nil, func(w *world) {
		w.create("t")
		w.put("t", []byte("old"), "updated", "aborted", "open", "deleted")
		w.put("t", []byte("new"), "updated")
		w.put("t", nil, "deleted")
		producer, v := w.client(kgo.TransactionalID("writer"), kgo.DefaultProduceTopic("t")), w.visitor()
		defer producer.Close()
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(w.Context(), kgo.KeyStringRecord("aborted", "new")).FirstErr())
		require.NoError(t, producer.EndTransaction(w.Context(), kgo.TryAbort))
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(w.Context(), kgo.KeyStringRecord("open", "new")).FirstErr())
		for query, want := range map[string][]int64{"": {4, 2, 1}, "&text=old": {2, 1}, "&cursor=4": {2, 1}} {
			_, offsets := v.page("api/records?name=t&table=1" + query)
			require.Equal(t, want, offsets, query)
		}
		v.ask(400, "api/records?name=t&table=1&from=oldest", "")
	})
}
