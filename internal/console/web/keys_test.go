package web_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLookupNeedsReadAndKeepsTheKeyOutOfTheAuditLog(t *testing.T) {
	inWorld(t, append([]string{"audit.log.level=reads"}, secured...), func(w *world) {
		w.create("t")
		root, carol := w.logIn("admin"), w.logIn("carol")
		root.ask(200, "api/topic/produce?name=t", `{"partition":0,"key":"aw==","value":"b25l"}`)
		root.ask(200, "api/topic/produce?name=t", `{"partition":0,"value":"dHdv"}`)
		root.allow("DESCRIBE", "TOPIC", "t")
		require.Contains(t, carol.ask(200, "api/topic?name=t", ""), `"records":{"count":2,"exact":true}`)
		carol.ask(403, "api/topic/key?name=t", `{"key":"hush-hush"}`)
		root.allow("READ", "TOPIC", "t")
		require.Contains(t, carol.ask(200, "api/topic/key?name=t", `{"key":"k"}`), `"value":{"text":"one"`)
		require.Contains(t, carol.ask(200, "api/topic/key?name=t", `{"key":""}`), `"record":null`, "an empty key is not a missing one")
		carol.ask(400, "api/topic/key?name=t", `{"key":"hush-hush","format":"hex"}`)
		require.Contains(t, root.ask(200, "api/topic/risks?name=t", `{"partitions":9}`), `"risks":[]`)
		require.Contains(t, root.ask(200, "api/topic/risks?name=t", `{"key":"cleanup.policy","value":"compact"}`), "offset 1 of partition 0")
		require.Contains(t, auditLines(w), `User:carol ConsoleTopicKey success topic:t {"offsets":{"0":[0]}}`)
	})
}
