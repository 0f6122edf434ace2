package kubernetes

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

var (
	enabled       = flag.Bool("kubernetes", false, "run the tests that need a Kubernetes cluster")
	binary        = flag.String("kbroker", "", "the binary for the image of a private cluster")
	kubeContext   = flag.String("context", "", "use the cluster of this context instead of a private one")
	image         = flag.String("image", "kbroker:latest", "the image of this tree, as repository:tag")
	releasedImage = flag.String("released-image", "", "the image of the last release, for a cluster that -context names")
	loadReplicas  = flag.Int("load", 0, "set by the tests in the pod of the load: its replication factor")
)

const (
	repository = "../.."
	chartPath  = "internal/release/dist/chart"
	// releasedCommit is the last release, 0.10.0.
	releasedCommit = "233696a40daf118321af8b9fca1d8cde2db2188f"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if err := dispatch(context.Background(), m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func dispatch(ctx context.Context, m *testing.M) error {
	_, outside := os.Stat("/run/private-cluster") // node.sh creates it in its own namespace
	switch {
	case *loadReplicas > 0:
		return runLoad(ctx, *loadReplicas)
	case !strings.Contains(*image, ":"):
		return errors.New("name the image that the cluster can pull, as IMAGE=repository:tag")
	case !*enabled || *kubeContext != "" || outside == nil:
		m.Run()
		return nil
	}
	// The build may need the network, which a private cluster lacks.
	if upgrades, _ := regexp.MatchString(flag.Lookup("test.run").Value.String(), "TestUpgradeFromTheRelease"); upgrades {
		if _, err := kafka.BuildCommit(ctx, releasedCommit); err != nil {
			return err
		}
	}
	cmd := exec.CommandContext(ctx, "./cluster.sh", append([]string{"run", *binary}, os.Args...)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}
