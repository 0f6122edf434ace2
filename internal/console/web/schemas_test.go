package web_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/kbroker/kbroker/internal/console/browse"
)

const (
	registryHost = "127.0.10.7"
	citySchema   = `{"type":"record","name":"Order","fields":[{"name":"city","type":"string"}]}`
)

func TestSubjectsOfAnExternalRegistryFollowTheirTopics(t *testing.T) {
	settings := slices.Concat(secured, []string{"http.console.schema.registry.url=http://console:" + secret + "@" + registryHost + ":8081"})
	inWorld(t, settings, func(w *world) {
		registry := srfake.NewRegistry()
		for i, subject := range []string{"orders-value", "salaries-value", "common"} {
			registry.SeedSchema(subject, 1, i+1, sr.Schema{Schema: strings.Replace(citySchema, "Order", subject[:4], 1)})
		}
		registry.SeedSchema("orders-value", 2, 4, sr.Schema{Schema: citySchema})
		listener, err := w.net.Host(registryHost).Listen("tcp", registryHost+":8081")
		require.NoError(w, err)
		server := &http.Server{Handler: registry.Handler()}
		go func() { _ = server.Serve(listener) }() // It ends with an error when it is closed.
		defer server.Close()

		w.create("orders", "salaries")
		w.produce("orders", "\x00\x00\x00\x00\x01\x08Oslo", "\x00\x00\x00\x00\x04\x08Rome", "\x00\x00\x00\x00\x04\x7f", "\x00\x00\x00\x00\x09", "text")
		w.logIn("admin").allow("READ", "TOPIC", "orders")
		carol := w.logIn("carol")
		require.Contains(w, carol.ask(200, "api/schemas", ""), `"subjects":[{"subject":"orders-value","version":2,"id":4,"schemaType":"AVRO"}]`)
		require.Contains(w, carol.ask(200, "api/schema?name=orders-value", ""), `"-  \"name\": \"orde\",","+  \"name\": \"Order\","`)
		carol.ask(404, "api/schema?name=orders-value&version=3", "")
		carol.ask(403, "api/schema?name=salaries-value", "")
		carol.ask(403, "api/schema?name=common", "")

		var all, found struct{ Page browse.Page }
		carol.get("api/records?name=orders&from=oldest", &all)
		require.Len(w, all.Page.Records, 5)
		require.Equal(w, `{"city":"Oslo"}`, all.Page.Records[0].ValueSchema.JSON.Text)
		require.Contains(w, all.Page.Records[2].ValueSchema.Error, "the record ends")
		require.Contains(w, all.Page.Records[3].ValueSchema.Error, "schema 9")
		require.Nil(w, all.Page.Records[4].ValueSchema)
		carol.get("api/records?name=orders&field=city&match=equals&text=Rome", &found)
		require.Len(w, found.Page.Records, 1)

		const next = `{"schema":"\"string\""}`
		carol.ask(200, "api/schema/check?name=orders-value", next)
		carol.ask(403, "api/schema/check?name=orders-value", `{"schema":"\"sala\"","references":[{"name":"sala","subject":"salaries-value"}]}`)
		carol.ask(403, "api/schema/register?name=orders-key", next)
		w.logIn("admin").allow("WRITE", "TOPIC", "orders")
		require.Contains(w, carol.ask(200, "api/schema/register?name=orders-key", next), `"added":true`)
		require.Contains(w, carol.ask(200, "api/topic/subjects?name=orders", ""), `["orders-key","orders-value"]`)
		produce := func(status int, subject, value string) string {
			return carol.ask(status, "api/topic/produce?name=orders",
				fmt.Sprintf(`{"value":%q,"valueSchema":{"subject":%q}}`, base64.StdEncoding.EncodeToString([]byte(value)), subject))
		}
		produce(403, "salaries-value", `{"city":"Bern"}`)
		require.Contains(w, produce(400, "orders-value", `{"city":7}`), "field city")
		produce(200, "orders-value", `{"city":"Bern"}`)
		carol.get("api/records?name=orders&text=Bern", &found)
		require.Equal(w, "\x00\x00\x00\x00\x04\x08Bern", string(found.Page.Records[0].Value.Base64))

		require.NoError(w, server.Close())
		require.Contains(w, carol.ask(200, "api/records?name=orders", ""), "the schema registry does not answer")
	})
}

func TestRecordsStayBytesWithoutARegistry(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		w.create("orders")
		w.produce("orders", "\x00\x00\x00\x00\x01\x08Oslo")
		v := w.visitor()
		require.Contains(w, v.ask(200, "api/session", ""), `"schemas":false`)
		require.Contains(w, v.ask(404, "api/schemas", ""), "schema.registry.listener")
		require.NotContains(w, v.ask(200, "api/records?name=orders", ""), "valueSchema")
	})
}
