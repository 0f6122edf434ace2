package dist

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// releasedChart is the chart of the last release, as git names it.
const releasedChart = "10da8db1b20a612bd53684a0d371a6f1a4e434e0:internal/dist/chart"

// An upgrade may add objects and keys, and change the pods' template and the disruption budget. Everything else is immutable, or
// decides who reaches the brokers and how they are configured.
func TestChartUpgradesTheReleasedOne(t *testing.T) {
	distCheckOnly(t)
	released, current, reusing := t.TempDir(), t.TempDir(), t.TempDir()
	run(t, "sh", "-ec", `git -C "$0" archive "$1" | tar -x -C "$2"`, repository, releasedChart, released)
	run(t, "cp", "-RL", chartDir+"/.", current)
	// With --reuse-values, helm renders the new templates with the old chart's defaults.
	run(t, "cp", "-RL", chartDir+"/.", reusing)
	run(t, "cp", released+"/values.yaml", reusing)

	ownTmp := "--set=volumes[0].name=tmp,volumes[0].emptyDir.medium=Memory,volumeMounts[0].name=tmp,volumeMounts[0].mountPath=/tmp"
	for _, values := range []string{"--set=replicas=3", releasedOptions, ownTmp} {
		template := func(chart string, more ...string) map[string]manifest {
			return parseManifests(t, run(t, append([]string{helmProgram(t), "template", "kbroker", chart, "--kube-version=1.35.0", values}, more...)...))
		}
		before := template(released)
		delete(before["StatefulSet/kbroker"].fields["spec"].(map[string]any), "template")
		for _, chart := range []string{current, reusing} {
			after := template(chart, withoutLogin) // That is the step which the changelog asks for.
			require.Subset(t, slices.Collect(maps.Keys(after)), slices.Collect(maps.Keys(before)))
			delete(after["StatefulSet/kbroker"].fields["spec"].(map[string]any), "template")
			for name := range before {
				require.Equal(t, before[name].Metadata.Labels, after[name].Metadata.Labels, name)
				require.Subset(t, after[name].Data, before[name].Data, name)
				if before[name].Kind != "PodDisruptionBudget" {
					require.Equal(t, before[name].fields["spec"], after[name].fields["spec"], name)
				}
			}
			old, updated := before["StatefulSet/kbroker"].Spec.Template, after["StatefulSet/kbroker"].Spec.Template
			require.Equal(t, old.Metadata.Labels, updated.Metadata.Labels)
			require.Empty(t, updated.Spec.Account, "the default account may hold the secrets for pulling the image")
			require.Equal(t, old.Spec.Containers[0].Ports, updated.Spec.Containers[0].Ports)
			mounts := updated.Spec.Containers[0].Mounts
			require.Subset(t, mounts, old.Spec.Containers[0].Mounts)
			require.Len(t, slices.DeleteFunc(mounts, func(m map[string]string) bool { return m["mountPath"] != "/tmp" }), 1)
		}
	}
}
