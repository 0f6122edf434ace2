package manual

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

func TestErasure(t *testing.T) {
	long.Test(t)
	page := Open(t, "operate/erasure.md")
	t.Run("keys", func(t *testing.T) { eraseKeys(t, page.in(t)) })
	t.Run("records", func(t *testing.T) { eraseRecords(t, page.in(t)) })
}

func eraseKeys(t *testing.T, page *Page) {
	m := NewSite(t).localhost()
	m.Run("kbroker &")
	m.Run("kbroker health --wait 2m && kbroker topic create orders")
	for topic, records := range map[string]string{
		"shop.customers": `{"id":1004}=Oslo\n{"id":1005}=Lima\n{"id":1006}=Rome`,
		"shop.carts":     `{"id":1004,"cart":1}=Oslo\n{"id":1004,"cart":2}=Oslo`,
		"shop.orders":    `{"id":7}={"customer_id":1004,"to":"Oslo"}\n{"id":1004}={"customer_id":1016,"to":"Bern"}`,
		"newsletter":     `alice@example.com=Oslo\nAlice@example.com=Oslo`,
	} {
		m.Run("kbroker topic create --config cleanup.policy=compact " + topic)
		m.Run("printf '" + records + "' | kbroker produce --compression none --key-separator = " + topic)
	}
	m.Run(`echo '{"id":1004}=book' | kbroker produce orders --key-separator = && printf 'case;customer\nDSR-813;1005\n' > requests.csv`)
	require.Contains(t, page.Run("Find a person", m), `{"id":1004,"cart":2}`)
	require.Contains(t, page.Run("Erase them", m), "Erased 3 keys in 2 topics.")
	require.Contains(t, page.Run("Check a receipt", m), "(DSR-812) is for these keys, and no value is left")
	require.Contains(t, page.Run("Erase their orders", m), "Erased 1 key in 1 topic.")
	page.Run("Erase a list of people", m)
	refusal, err := m.Try(page.Commands("When it refuses")[0])
	require.Error(t, err)
	require.Contains(t, refusal, strings.Join(page.Listing("When it refuses"), "\n"))
	require.Contains(t, page.Run("When it refuses", m), "Erased 2 keys in 1 topic.")
	require.Contains(t, page.Run("Topics without compaction", m), "until retention deletes the segment")
	require.Equal(t, []string{"Bern", "Rome"}, strings.Fields(m.Run("grep -rhoaE --exclude=.ballast 'Bern|Oslo|Lima|Rome' /var/lib/kbroker-data | sort -u")))
	require.Contains(t, page.Run("Set a deadline for all deletes", m), "ERASURE TIME")
	require.Contains(t, page.Run("Set a deadline for all deletes", m), "compacted shop.customers")
}

func eraseRecords(t *testing.T, page *Page) {
	m := NewSite(t).localhost()
	m.Run("kbroker &")
	m.Run("kbroker health --wait 2m && kbroker topic create ledger app.logs payments events.orders events.visits signups")
	for topic, records := range map[string]string{
		"app.logs":      `started\nlogin failed: user=ann password=hunter2\nstopped`,
		"signups":       `{"user":{"id":1004}}\n{"user":{"id":1004}}\n{"customer":{"id":1004}}`,
		"payments":      `10\npoison\n30`,
		"events.orders": `{"customer":{"id":1004},"to":"Oslo"}\n{"customer":{"id":1005},"to":"Lima"}\n{"customer":{"id":1006},"to":"Rome"}`,
		"events.visits": `{"customer":{"id":1006},"in":"Bern"}\n{"customer":{"id":1004},"in":"Oslo"}`,
	} {
		m.Run("printf '" + records + "' | kbroker produce --compression none " + topic)
	}
	m.Run(`printf 'case;customer\nDSR-813;1005\n' > requests.csv`)
	for _, heading := range []string{"Turn it on", "Turn it on", "A password", "A password"} {
		require.NotContains(t, page.Run(heading, m), "hunter2")
	}
	assertShown(t, []string{`"summary": "Erased 1 record in 1 topic."`, `"complete": true`, `"erased": true`}, m.Run("cat receipt.json"))
	preview, err := m.Try(page.Commands("A poison record")[0])
	require.Error(t, err)
	require.Contains(t, preview, "poison")
	page.Run("A poison record", m)
	require.Contains(t, m.Run("cat poison.json"), `"poison"`)
	require.Equal(t, []string{"10", "30"}, strings.Fields(m.Run("kbroker consume payments --until end")))
	require.Contains(t, page.Run("A person", m), "(DSR-812) is for this selection, and no record is left")
	page.Run("A person", m)
	page.Run("Records in another shape", m)
	page.Run("Records in another shape", m)
	require.Equal(t, []string{"Bern", "Rome"},
		strings.Fields(m.Run("grep -rhoaE --exclude=.ballast 'Bern|Oslo|Lima|Rome|hunter2' /var/lib/kbroker-data | sort -u")))
}
