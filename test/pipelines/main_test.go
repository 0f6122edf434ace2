package pipelines

import (
	"flag"
	"testing"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// patience bounds every wait. It only has to be long enough for a busy machine.
const patience = 5 * time.Minute

var (
	enabled = flag.Bool("pipelines", false, "run the tests, which need Java and Maven")
	binary  = flag.String("kbroker", "", "absolute path of the kbroker to test; built from this tree unless set")

	workspace *kafka.Workspace
)

func TestMain(m *testing.M) { kit.Main(m, enabled, binary, &workspace) }

// requireEnabled begins every test.
func requireEnabled(t *testing.T) {
	if !*enabled {
		t.Skip("make pipelines runs this test")
	}
}
