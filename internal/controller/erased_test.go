package controller

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/erasedapi"
	"github.com/kbroker/kbroker/protocol/private"
)

func erasure(topic string, first, last int64) erasedapi.Change {
	return erasedapi.Change{Erasure: erasedapi.Erasure{
		Topic: erasedapi.Topic{Name: topic}, Ranges: erased.Encode([]erased.Range{{First: first, Last: last}}),
	}}
}

// alterErased returns the refusal with its code, or "".
func (w *world) alterErased(change erasedapi.Change) string {
	w.t.Helper()
	req, before := &private.AlterErasedRequest{}, w.v.img
	req.Operation = string(erasedapi.ApplyChange)
	req.Arguments, _ = json.Marshal(change)
	resp := ask[*private.AlterErasedResponse](w, req)
	if resp.ErrorCode == 0 {
		return ""
	}
	require.Same(w.t, before, w.v.img)
	return kerr.TypedErrorForCode(resp.ErrorCode).Message + ": " + deref(resp.ErrorMessage)
}

func TestErasuresThatTheControllerRefuses(t *testing.T) {
	w := newWorld(t, 1)
	for _, name := range []string{"a", "compacted", "forbidden", model.GroupMetadataTopic} {
		w.create(name, []int32{1})
	}
	require.Contains(t, w.alterErased(erasure("a", 1, 1)), "record.erasure.enable=true")
	w.v.cfg = withBroker(t, "record.erasure.enable", "true")
	w.set("compacted", cleanupPolicyKey, "compact,delete")
	w.set("forbidden", metadata.ErasureForbiddenKey, "true")
	for want, spoil := range map[string]func(*erasedapi.Change){
		"kbroker key erase":          func(c *erasedapi.Change) { c.Name = "compacted" },
		"cannot be undone":           func(c *erasedapi.Change) { c.Name = "forbidden" },
		"is internal":                func(c *erasedapi.Change) { c.Name = model.GroupMetadataTopic },
		"created again":              func(c *erasedapi.Change) { c.ID = model.UUID{1} },
		"UNKNOWN_TOPIC_OR_PARTITION": func(c *erasedapi.Change) { c.Partition = -1 },
		"NOT_LEADER":                 func(c *erasedapi.Change) { c.LeaderEpoch = 1 },
		"malformed":                  func(c *erasedapi.Change) { c.Ranges = []byte{0x80} },
		"each offset once":           func(c *erasedapi.Change) { c.Ranges = []byte{0, 0} },
		"both add and drop":          func(c *erasedapi.Change) { c.DropBelow = 1 },
	} {
		change := erasure("a", 1, 1)
		spoil(&change)
		require.Contains(t, w.alterErased(change), want)
	}
	require.Empty(t, w.alterErased(erasure("a", 1, 1)))
}

func TestListOfErasedRecordsGrowsOnlyByNewOnes(t *testing.T) {
	w := newWorld(t, 1)
	w.create("a", []int32{1})
	disabled := w.v.cfg
	list := func() *erased.List { return w.v.img.Topic("a").Erased(0) }
	drop := erasedapi.Change{Erasure: erasedapi.Erasure{Topic: erasedapi.Topic{Name: "a"}}, DropBelow: 100}
	require.Empty(t, w.alterErased(drop))
	require.Nil(t, list(), "a drop gives no floor to a partition without erasures")

	w.v.cfg = withBroker(t, "record.erasure.enable", "true")
	require.Empty(t, w.alterErased(erasure("a", 3, 4)))
	require.Empty(t, w.alterErased(erasure("a", 1, 6)))
	require.EqualValues(t, 6, list().Count())

	w.v.cfg = disabled
	before := list()
	require.Empty(t, w.alterErased(erasure("a", 2, 5)), "a repeated request is not a new one")
	require.Same(t, before, list())
	require.Empty(t, w.alterErased(drop))
	require.Zero(t, list().Count())
	require.Equal(t, erased.Floor{Below: 7}, list().Floor())
}

func TestForbiddingErasuresIsPermanent(t *testing.T) {
	const key = metadata.ErasureForbiddenKey
	w := newWorld(t, 1)
	w.create("a", []int32{1})
	require.Empty(t, w.setTierConfigs("a", key, "false"))
	require.Empty(t, w.setTierConfigs("a", key, " TRUE "))
	require.Contains(t, w.setTierConfigs("a", key, "false"), "never be changed")
	deleted := ask[*kmsg.IncrementalAlterConfigsResponse](w, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "a",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete}},
	}}})
	require.Contains(t, deref(deleted.Resources[0].ErrorMessage), "never be changed")

	replace := func(name string, value *string) int16 {
		return ask[*kmsg.AlterConfigsResponse](w, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "a", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: value}},
		}}}).Resources[0].ErrorCode
	}
	require.NotZero(t, replace(key, new("false")))
	require.NotZero(t, replace(key, nil))
	require.Zero(t, replace("retention.ms", new("5")), "a tool that does not know the config can still change the others")
	require.True(t, forbidsErasure(w.v.img.Config(metadata.ResourceTopic, "a")))

	source := copiedTopic("copy", 1, "delete")
	w.changeMirror(newMirror(nil, source))
	require.Empty(t, w.setTierConfigs("copy", key, "true"))
	source.Configs[key] = "false"
	require.Empty(t, w.changeMirror(copying(source)).Refused)
	require.True(t, forbidsErasure(w.v.img.Config(metadata.ResourceTopic, "copy")))
}
