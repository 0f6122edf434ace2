package takeover

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

func TestAdviceToCopySensitiveSchemas(t *testing.T) {
	t.Run("as in the manual", func(t *testing.T) { copySensitiveSchemas(t, false) })
	t.Run("after a direct copy was refused", func(t *testing.T) { copySensitiveSchemas(t, true) })
}

// A kbroker stands in for the old registry's API, which shows in plain text what _schemas holds encrypted.
func copySensitiveSchemas(t *testing.T, tryDirectly bool) {
	const listener, createTopic = "schema.registry.listener", "topic create _schemas --partitions 1 --config cleanup.policy=compact"
	c := start(t, layout{})
	ports, err := kafka.FreePorts(3)
	require.NoError(t, err)
	address := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
	const old, temporary, own = 0, 1, 2
	for _, i := range []int{old, temporary} {
		kit.Start(t, workspace, kafka.Options{Binary: *binary, Config: map[string]string{listener: address(i)}})
	}
	registry := func(i int) *sr.Client {
		cl, err := sr.NewClient(sr.URLs("http://" + address(i)))
		require.NoError(t, err)
		return cl
	}
	copySchemas := func(from, to int) string {
		return fmt.Sprintf("schema copy --from http://%s --registry http://%s", address(from), address(to))
	}
	plain := &sr.SchemaMetadata{Properties: map[string]string{"k": "plain"}, Sensitive: []string{"k"}}
	want, err := registry(old).CreateSchema(t.Context(), "s", sr.Schema{Schema: `"int"`, SchemaMetadata: plain})
	require.NoError(t, err)
	c.run(createTopic)
	c.put("_schemas", `{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}=`+
		`{"subject":"s","version":1,"id":1,"schema":"\"int\"","metadata":{"properties":{"k":"encrypted"},"sensitive":["k"]}}`)
	c.says("copy the schemas through its API to a temporary kbroker and back", "takeover check")

	n := c.Node(1)
	restart := func(registry string) {
		require.NoError(t, n.Configure(listener+"="+registry))
		c.replace(n, kafka.KBroker)
	}
	c.StopNodes(n)
	c.convert("import")
	if tryDirectly {
		restart(address(own))
		c.says("another schema", copySchemas(old, own))
		_, err := registry(own).CreateSchema(t.Context(), "other", sr.Schema{Schema: `"long"`})
		require.NoError(t, err, "the registry notes its ids in the background, and a registration leaves no doubt that it has")
	}
	restart("")

	c.run("%s", copySchemas(old, temporary))
	c.run("topic delete _schemas")
	restart(address(own))
	if tryDirectly {
		c.says(createTopic, copySchemas(temporary, own))
		c.run(createTopic)
	}
	c.run("%s", copySchemas(temporary, own))
	for _, i := range []int{old, own} {
		got, err := registry(i).SchemaByVersion(t.Context(), "s", 1)
		require.NoError(t, err)
		require.Equal(t, []any{want.ID, `"int"`, "plain"}, []any{got.ID, got.Schema.Schema, got.SchemaMetadata.Properties["k"]})
	}
}
