//go:build upgrade

package upgrade

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// The index of settings has the fault that loseTopic provokes in the index of topics.
func TestAdviceToCheckASettingThatWasStoredTwice(t *testing.T) {
	const topic = "d000048"
	c := start(t, first.binary, 1, smallSnapshots)
	names := []string{"a-lower"}
	for i := range 115 {
		names = append(names, fmt.Sprintf("d%06d", i))
	}
	adm := c.admin()
	_, err := adm.CreateTopics(t.Context(), 1, 1, nil, names...)
	require.NoError(t, err)
	c.write(topic, 0, "a")
	retain := func(topic, ms string) {
		altered, err := adm.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: &ms}}, topic)
		require.NoError(t, err)
		require.NoError(t, altered[0].Err)
	}
	for i := range names {
		retain(names[len(names)-1-i], "111111111")
	}
	retain(topic, "222222222")
	c.forceSnapshot()
	c.restart(current)
	require.Regexp(t, "stored two values of a setting; check the one that was kept.*"+topic+".*retention.ms", c.Nodes()[0].Output())
	c.awaitOutput("config describe topic "+topic, "222222222")
	require.Equal(t, []string{"a"}, values(c.read(topic, true)))
}
