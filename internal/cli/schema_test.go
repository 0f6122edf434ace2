package cli

import (
	"encoding/pem"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/kbroker/kbroker/internal/cli/command"
)

const orderSchema = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"unit","type":"Unit"}]}`

// registryWithOrders returns the flag for a registry that has orders-key and orders-value.
func registryWithOrders(s *shell) string {
	registry := srfake.New(srfake.WithGlobalCompat(sr.CompatBackward))
	s.t.Cleanup(registry.Close)
	flag := " --registry " + registry.URL()
	s.pipe(`"string"`, "schema register orders-key -"+flag)
	s.pipe(`{"type":"enum","name":"Unit","symbols":["KG"]}`, "schema register unit -"+flag)
	require.Equal(s.t, "registered version 1 of orders-value with id 3\n",
		s.pipe("\ufeff"+orderSchema+"\r\n", "schema register orders-value - -r Unit=unit"+flag).out)
	return flag
}

func TestSchemaCommands(t *testing.T) {
	s := &shell{t: t}
	flag := registryWithOrders(s)
	run := func(in, line string) string { return s.pipe(in, "schema "+line+flag).out }
	changed := strings.Replace(orderSchema, "long", "double", 1)
	require.Contains(t, run(changed, "check orders-value - -r Unit=unit@1"), "is compatible")
	require.Contains(t, run(changed, "register orders-value - -r Unit=unit"), "version 2")
	require.Contains(t, run(changed, "register orders-value - -r Unit=unit"), "already as version 2 with id 4")
	require.Equal(t, "SUBJECT       TYPE  VERSION  ID\norders-key    AVRO  1        1\norders-value  AVRO  2        4\nunit          AVRO  1        2\n",
		run("", "list"))
	require.Equal(t, "FULL\n", run("", "compatibility orders-value --set full"))
	require.Equal(t, "BACKWARD\n", run("", "compatibility unit"))
	require.Equal(t, "subject orders-value, compatibility FULL\nVERSION  ID  TYPE  REFERENCES\n1        3   AVRO  Unit=unit@1\n2        4   AVRO  Unit=unit@1\n",
		run("", "describe orders-value"))
	require.JSONEq(t, orderSchema, run("", "show orders-value@1"))
	require.JSONEq(t, changed, run("", "show --id 4"))
	require.Contains(t, run("", "diff orders-value"), "-      \"type\": \"long\"\n+      \"type\": \"double\"\n")
	require.Equal(t, "soft-deleted 1 version of orders-value: 2\n", run("", "delete orders-value@latest"))
	require.Equal(t, "permanently deleted 2 versions of orders-value: 1, 2\n", run("", "delete orders-value --permanent"))

	s.fails(command.ExitUsage, "--type avro or --type json", `{"type":"string"}`, "schema register a -"+flag)
	s.fails(command.ExitFailed, "it is empty", "\r\n", "schema register a - --type avro"+flag)
	s.fails(command.ExitUsage, "give only the subject", `"int"`, "schema register a@2 -"+flag)
	s.fails(command.ExitFailed, `reference "B"`, `"int"`, "schema register a - -r B=missing"+flag)
	s.fails(command.ExitUsage, "http://HOST:PORT", "", "schema list --registry ftp://localhost")
}

func TestSchemaCopy(t *testing.T) {
	s := &shell{t: t}
	target := srfake.New(srfake.WithGlobalCompat(sr.CompatFull))
	defer target.Close()
	line := "schema copy --registry " + target.URL() + strings.Replace(registryWithOrders(s), "--registry", "--from", 1)
	require.Equal(t, "would import 3 versions, soft-delete 0 and change 1 setting\n", s.pipe("", line+" --dry-run").out)
	target.SeedSchema("unit", 1, 9, sr.Schema{Schema: `"int"`})
	s.fails(command.ExitFailed, "not complete because of 1 problem", "", line)
	s.fails(command.ExitUsage, "--from URL", "", "schema copy")
}

func TestSchemaCommandsKeepContextsApart(t *testing.T) {
	s := &shell{t: t}
	flag := registryWithOrders(s)
	run := func(in, line string) string { return s.pipe(in, "schema "+line+flag).out }
	const pounds = `{"type":"enum","name":"Unit","symbols":["LB"]}`
	run(pounds, "register unit -")
	run(pounds, "register :.us:unit -")
	run(orderSchema, "register :.us:orders-value - -r Unit=unit")
	require.Contains(t, run("", "describe :.us:orders-value"), "Unit=:.us:unit@1")
	require.Regexp(t, `:.us:orders-value +AVRO +1 +2`, run("", "list"))
	run(`"int"`, "register :.us:count -")
	require.Contains(t, run(`"int"`, "register count -"), "registered version 1 of count with id 5")
}

func TestAKeyIsFoundInAnEarlierVersionOfItsSchema(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "orders")))
	flag := registryWithOrders(s)
	const order = `{"id":1,"unit":"KG"}`
	s.pipe(order, "produce orders --key a --key-schema orders-key --value-schema orders-value"+flag)
	s.pipe(`["null","string"]`, "schema register orders-key -"+flag)
	require.Equal(t, order+"\n", s.pipe("", "key get orders a --key-schema orders-key --decode -f value"+flag).out)
	require.Contains(t, s.pipe("", "key get orders a --key-schema orders-key --decode --json"+flag).out, `"unit": "KG"`)
	require.Contains(t, s.pipe("", "consume orders --table --decode"+flag).out, `key="a" value=`+order)
	s.fails(command.ExitNotFound, "not found", "", `key get orders {"string":"a"} --key-schema orders-key@2`+flag)
	s.fails(command.ExitUsage, "does not fit version 2", "", "key get orders [] --key-schema orders-key"+flag)
	s.pipe("", "schema delete orders-key@1"+flag)
	for _, schema := range []string{"orders-key", "orders-key@1"} {
		require.Equal(t, order+"\n", s.pipe("", "key get orders a --decode -f value --key-schema "+schema+flag).out)
	}
}

func TestRecordsAreEncodedAndDecoded(t *testing.T) {
	s := shellFor(t, fake(t, kfake.SeedTopics(1, "orders", "copy", "texts")))
	flag := registryWithOrders(s)
	const encode, order = " --key-schema orders-key --value-schema orders-value", `{"id":1,"unit":"KG"}`
	s.pipe("a="+order+"\na=NULL\n \r\n", "produce orders --key-separator = --null NULL"+encode+flag)
	const raw = "\x00\x00\x00\x00\x03\x02\x00\n\n"
	require.Equal(t, raw, s.pipe("", "consume orders --until end").out, "records are decoded only on request")

	lines := s.pipe("", "consume orders --until end --decode --json"+flag).out
	require.Contains(t, lines, `"key":"a","value":`+order+`,"keySchema":{"id":1,"type":"AVRO"},"valueSchema":{"id":3,"type":"AVRO"}}`)
	require.NotContains(t, s.pipe(lines, "produce copy --format json"+encode+flag).err, "ignored")
	require.Equal(t, raw, s.pipe("", "consume copy --until end").out)
	s.pipe(`{"value":"\"a\"","valueSchema":{"id":1}} {"value":"","valueSchema":{"id":1}}`, "produce texts --format json --value-schema orders-key"+flag)
	require.Equal(t, `"\"a\""`+"\n\"\"\n", s.pipe("", "consume texts --until end --decode"+flag).out)

	s.pipe("\x00\x00\x00\x00\x03\xff\nplain\n", "produce orders")
	s.fails(command.ExitFailed, "line 3: the value: it does not fit version 1 of orders-value: field id", order+"\n\n{}\n", "produce orders"+encode+flag)
	r := s.pipe("", "consume orders --until end --decode"+flag)
	require.Equal(t, order+"\n\n\x00\x00\x00\x00\x03\xff\nplain\n"+order+"\n", r.out)
	require.Contains(t, r.err, "orders-0@2: the value cannot be decoded: schema 3: the record ends")
	require.Contains(t, r.err, "orders-0@3: the value names no schema")
	require.Contains(t, s.pipe("", "consume orders --until end --decode --json"+flag).out, `"error":"schema 3: the record ends`)
	require.Contains(t, s.pipe("", "consume orders --until end --decode -f text"+flag).out, `key="a" value=`+order)

	s.fails(command.ExitFailed, "--registry URL", "", "consume orders --until end --decode")
	s.fails(command.ExitUsage, "needs --decode", "", "consume orders --until end"+flag)
}

func TestCredentialsGoOnlyToTheirRegistry(t *testing.T) {
	echo := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		_, _ = io.WriteString(w, `{"schema":"`+user+":"+password+`"}`)
	}))
	echo.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	echo.StartTLS()
	defer echo.Close()
	dir := t.TempDir()
	write := func(name, content string) string {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
		return filepath.Join(dir, name)
	}
	ca := write("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: echo.Certificate().Raw})))
	s := &shell{t: t, env: command.Environment{ProfileFile: filepath.Join(dir, "profiles.yaml")}}
	sent := func(flags string) string { return strings.TrimSpace(s.pipe("", "schema show --id 1 "+flags).out) }

	s.pipe("hush\n", "profile set own --bootstrap 127.0.0.1:9 --user alice --tls-ca "+ca+" --registry "+echo.URL)
	require.Equal(t, "alice:hush", sent(""), "the registry is on a broker's host")
	s.pipe("", "profile set own --registry "+strings.Replace(echo.URL, "//", "//key:hush@", 1))
	require.Equal(t, "key:hush", sent(""))
	require.NotContains(t, s.pipe("", "profile list --json").out, "hush")

	external := "schema.registry.url=" + echo.URL + "\nschema.registry.ssl.truststore.type=PEM\nschema.registry.ssl.truststore.location=" + ca +
		"\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
		"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=bob password=hush;\n"
	for setting, want := range map[string]string{
		"": ":", "basic.auth.credentials.source=SASL_INHERIT": "bob:hush", "basic.auth.user.info=key:a:b": "key:a:b",
	} {
		s.pipe("", "profile set other --bootstrap broker.invalid --command-config "+write("client.properties", external+setting))
		require.Equal(t, want, sent("--profile other"))
	}
	s.pipe("", "profile use other")
	plain := httptest.NewServer(echo.Config.Handler)
	defer plain.Close()
	require.Equal(t, ":", sent("--registry "+plain.URL))
}
