package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A backup of the controller alone would not do: it gives out producer ids again, and the other brokers drop new records as duplicates.
func TestRemediesForTheDamagedMetadataOfALoneController(t *testing.T) {
	for name, remedy := range map[string]func(s, backup *story){
		"restore all nodes from the same backup": func(s, backup *story) {
			for id, n := range s.nodes {
				n.disk = backup.nodes[id].disk
			}
			s.startAll()
		},
		"run 'kbroker recover' on every node": func(s, _ *story) {
			s.recoverNodes(1, 2, 3)
			s.setTopicConfigs("events", uploadSoon, dropSoon)
			s.setTopicConfigs("state", uploadSoon, dropSoon, "cleanup.policy=compact")
			s.mustRun("tier take-over")
		},
	} {
		t.Run(name, func(t *testing.T) {
			runStoryOn(t, []string{combined, brokerOnly, brokerOnly}, func(t *testing.T, s *story) {
				backup := s.backUp()
				s.writeNext()
				s.settle()
				s.close()
				damageMetadata(t, s.nodes[1].disk)
				require.ErrorContains(t, s.nodes[1].startInVain(), name)
				remedy(s, backup)
				s.writeNext()
				s.settle()
			})
		})
	}
}
