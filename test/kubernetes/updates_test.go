package kubernetes

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

func TestInstallAndUpdate(t *testing.T) {
	n := newNamespace(t)
	n.requireShown(n.deploy, "Install", n.run(block(n.deploy, "Install")))
	finishLoad, before := n.startLoad(3), n.processes()
	n.requireShown(n.operate, "A setting is refused", n.refused(block(n.operate, "A setting is refused")))
	require.Equal(t, before, n.processes())
	n.run(block(n.operate, "Change a setting or the version"))
	require.Regexp(t, `log.retention.hours\s+72`, n.run(inPod+"config describe broker 0"))
	finishLoad()
}

// Brokers that do not vote are in sync long before the others can resolve their new addresses.
func TestGrowRollBackAndShrink(t *testing.T) {
	n := newNamespace(t)
	n.run(install)
	finishLoad := n.startLoad(3)
	n.run(block(n.operate, "Add brokers"))
	before := n.processes()
	n.requireShown(n.operate, "A rollback is refused", n.refused(block(n.operate, "A rollback is refused")))
	n.run("helm history kbroker")
	n.run(block(n.operate, "A rollback is refused"))
	require.Contains(t, n.refused(upgrade+`--set 'replicas=4,drainedBrokers={4}'`), "broker drain 4")
	require.Equal(t, before, n.processes())
	n.run("kubectl rollout restart statefulset/kbroker; " + awaitRollout)
	n.run(block(n.operate, "Remove brokers"))
	require.Contains(t, n.run(awaitHealth), "3 of 3 brokers up")
	finishLoad()
}

func TestOnePodGrowsToThreeVoters(t *testing.T) {
	n := newNamespace(t)
	n.run(install + `--set replicas=1,controllers=1 --set-json 'provisioning.topics=[{"name": "declared"}]'`)
	n.await(awaitHealth)
	n.run(inPod + "topic describe declared; " + createOrders)
	finishLoad := n.startLoad(1)
	require.Contains(t, n.refused(upgrade+"--set replicas=3,controllers=3"), "initialControllers=1")
	n.run(block(n.operate, "From one pod to three"))
	n.requireShown(n.operate, "From one pod to three", n.run(block(n.operate, "From one pod to three")))
	finishLoad()
	require.Contains(t, n.refused("helm rollback kbroker 1"), "cannot shrink the quorum")

	// The first pod must not begin another cluster when it loses its volume.
	n.run(inPod + "topic delete declared load load-txn load-compacted; kubectl delete pvc/data-kbroker-0 pod/kbroker-0")
	n.await(awaitHealth + " | grep '^healthy.*3 voters'")
	n.run(requireOrders)
}

func TestRenderedChartWithDedicatedControllers(t *testing.T) {
	n := newNamespace(t)
	apply := block(n.deploy, "Argo CD and rendered manifests")
	values := append(n.deploy.Listing("Dedicated controllers"), "provisioning: {topics: [name: declared]}", "commonLabels: {team: orders}")
	setValues := func(line string) { n.write("values.yaml", append(values, line)...) }
	const awaitBoth = awaitRollout + "; " + awaitRollout + "-controller"
	setValues("")
	n.run(apply)
	n.run(awaitBoth)
	n.requireEndpoints(3)
	require.Contains(t, n.run("kubectl exec kbroker-controller-0 -- kbroker health --wait 10m"), "controller 100")
	n.await(inPod + "topic describe declared")
	finishLoad, before := n.startLoad(3), n.processes()
	for line, refusal := range map[string]string{
		"controllers: 5": "initialControllers=3", "replicas: 2": "broker drain 2", "config: {num.partition: 2}": "did you mean num.partitions",
	} {
		setValues(line)
		require.Contains(t, n.refused(apply), refusal)
	}
	require.Equal(t, before, n.processes())
	setValues("config: {num.partitions: 2}")
	n.run(apply)
	n.run(awaitBoth)
	require.NotEqual(t, before, n.processes())
	finishLoad()
}

// The release is secured with the kind of Secret that the chart of 0.4.0 asked for.
func TestUpgradeFromTheRelease(t *testing.T) {
	if *kubeContext != "" && *releasedImage == "" {
		t.Skip("name the image of 0.10.0 in RELEASED_IMAGE")
	}
	n, old := newNamespace(t), cmp.Or(*releasedImage, "kbroker:released")
	if *kubeContext == "" {
		program, err := kafka.BuildCommit(t.Context(), releasedCommit)
		require.NoError(t, err)
		n.run(`"$SOURCE/test/kubernetes/cluster.sh" image '` + program + `' released`)
	}
	// The chart has links to files outside its folder.
	n.run(`mkdir tree; git -C "$SOURCE" archive ` + releasedCommit + ` | tar -C tree -x; cp -RL tree/` + chartPath + ` released`)
	n.adaptChart("released", old)
	n.createCertificate()
	n.run(`cat tls.key tls.crt >tls-combined.pem; kubectl create secret generic combined --from-file ca.crt --from-file tls-combined.pem
		helm install kbroker ./released --set 'security.tlsSecret=combined,security.superUsers={User:load}' --wait --timeout 10m`)
	const releasedFlags = ` --bootstrap kbroker-0.kbroker-pods.$NAMESPACE.svc.cluster.local:9094 --command-config /etc/kbroker/admin.properties`
	n.run(awaitHealth + releasedFlags + `; echo secret | kubectl exec -i kbroker-0 -- kbroker user set load` + releasedFlags)
	n.logIn("load", "secret")
	finishLoad := n.startLoad(3)
	n.run(upgrade + `--set image.repository="$REPOSITORY" --wait --timeout 10m`)
	n.run(awaitHealth + releasedFlags + "; " + inPod + "feature upgrade")
	n.await("kubectl logs deployment/kbroker-guard --tail 1 | grep 'any one node may stop'")
	finishLoad()
}
