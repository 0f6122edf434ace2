package dist

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	chartDir = repository + "/internal/release/dist/chart"
	// releasedOptions sets values that the released chart has, and newerOptions the others.
	releasedOptions = "--values=testdata/values.yaml"
	newerOptions    = "--values=testdata/newer-values.yaml"
	// withoutLogin lets the external listener of releasedOptions pass. newerOptions includes it.
	withoutLogin   = "--set=external.allowWithoutLogin=true"
	securedExample = chartDir + "/examples/secured.yaml"
)

// helm returns the command line that applies lint or template to the packaged chart. Neither contacts a cluster.
func helm(t *testing.T, verb string, flags ...string) []string {
	t.Helper()
	return append([]string{helmProgram(t), verb, artifact(t, "*.tgz"), "--namespace=kafka", "--kube-version=1.35.0"}, flags...)
}

func helmProgram(t *testing.T) string {
	t.Helper()
	program, err := exec.LookPath("helm")
	if err != nil {
		program = tool(t, "helm", `micromamba create -y -q -p "$PWD/env" -c conda-forge kubernetes-helm`) + "/env/bin/helm"
	}
	return program
}

func TestChartPassesLintAndKubernetesSchemas(t *testing.T) {
	distCheckOnly(t)
	validator := tool(t, "kubernetes-validate-1.37.0", "python3 -m pip install --quiet --no-compile --target . kubernetes-validate==1.37.0")
	validate := func(kubernetes, manifests string) error {
		file := t.TempDir() + "/manifests.yaml"
		write(t, file, manifests)
		_, err := try(t, "env", "PYTHONPATH="+validator, validator+"/bin/kubernetes-validate", "--strict", "-k", kubernetes, file)
		return err
	}
	run(t, helm(t, "lint", "--strict")...)
	run(t, helm(t, "lint", "--strict", releasedOptions, withoutLogin, "--set=podMonitor.enabled=true")...)
	plain := run(t, helm(t, "template")...)
	require.Contains(t, plain, `image: "kbroker:`+*version+`"`)
	require.Contains(t, plain, "kind: PodDisruptionBudget")
	require.NoError(t, validate("1.27", plain))
	require.NoError(t, validate("1.37", run(t, helm(t, "template", releasedOptions, newerOptions)...)))
	require.NoError(t, validate("1.27", run(t, helm(t, "template", "--values="+securedExample,
		"--set=dedicatedControllers.enabled=true,provisioning.topics[0].name=orders")...)))
	require.ErrorContains(t, validate("1.37", strings.ReplaceAll(plain, "readinessProbe", "readyProbe")), "readyProbe", "the validator must be able to fail")
}

func TestChartKeepsTheKeysOfTheStoreOutOfItsConfigMap(t *testing.T) {
	distCheckOnly(t)
	flags := []string{
		"--values=" + chartDir + "/examples/tiered.yaml", `--set=config.remote\.log\.storage\.s3\.access\.key\.id=the-id`,
		`--set=config.remote\.log\.storage\.s3\.secret\.access\.key=the-secret`,
	}
	configMap := run(t, helm(t, "template", append(flags, "--show-only=templates/configmap.yaml")...)...)
	require.Contains(t, configMap, "remote.log.storage.url=s3://my-bucket/kbroker")
	require.NotContains(t, configMap, "access.key")
	secret := run(t, helm(t, "template", append(flags, "--show-only=templates/secret.yaml")...)...)
	require.Contains(t, secret, "KAFKA_REMOTE_LOG_STORAGE_S3_ACCESS_KEY_ID")
	require.Contains(t, secret, "KAFKA_REMOTE_LOG_STORAGE_S3_SECRET_ACCESS_KEY")
}

func TestChartRefusesBadValues(t *testing.T) {
	distCheckOnly(t)
	for flags, want := range map[string]string{
		"--set=replicas=1":                                              "set both to 1",
		"--set=maintenance={kbroker-7}":                                 "but the pods are",
		"--set=initialControllers=5":                                    "cannot shrink the quorum",
		"--set=provisioning.users[0].name=shop":                         "passwordSecret",
		"--set=external.services.3.loadBalancerIP=x":                    "names broker 3",
		"--set=replicaCount=5":                                          "replicaCount",
		"--set=external.addresses={a.invalid:1}":                        "one host:port for each",
		releasedOptions + " " + withoutLogin + " --kube-version=1.34.0": "needs Kubernetes 1.35",
	} {
		_, err := try(t, helm(t, "template", strings.Fields(flags)...)...)
		assert.ErrorContains(t, err, want)
	}
}

func TestChartPublishesAnOpenClusterOnlyByADecision(t *testing.T) {
	distCheckOnly(t)
	const published, ofOne = "--set=external.addresses={a.invalid:1,b.invalid:1,c.invalid:1}", "--set=external.services.0.loadBalancerSourceRanges={192.0.2.0/24}"
	for flags, exposed := range map[string]string{"": "a.invalid", "--set=networkPolicy.enabled=true": "a.invalid", ofOne: "b.invalid"} {
		_, err := try(t, helm(t, "template", append(strings.Fields(flags), published)...)...)
		assert.ErrorContains(t, err, "no login, so anyone who reaches "+exposed)
	}
	for _, remedy := range []string{
		withoutLogin, "--set=security.tlsSecret=any", "--set=external.loadBalancerSourceRanges={192.0.2.0/24}", "--set=external.type=ClusterIP",
		"--set=networkPolicy.enabled=true,networkPolicy.external[0].ipBlock.cidr=192.0.2.0/24",
	} {
		run(t, helm(t, "template", published, remedy)...)
	}
}

func TestChartFormsAClusterAndRollsIt(t *testing.T) {
	distCheckOnly(t)
	binary := unpack(t)
	pods := renderPods(t, binary, nil, releasedOptions, newerOptions)
	for i := range pods {
		pods[i].stop = serve(t, pods[i].command...)
		awaitStatus(t, pods[i].liveness, http.StatusOK)
		if i == 0 {
			get(t, pods[i].readiness, http.StatusServiceUnavailable)
		}
	}
	for _, p := range pods {
		awaitStatus(t, p.readiness, http.StatusOK)
	}
	roundTrip(t, binary, filepath.Dir(binary), pods[3].address["external"])
	settings := run(t, binary, "config", "describe", "broker", "2", "--all", "--bootstrap", pods[0].address["client"])
	for _, want := range []string{`broker.rack\s+zone-2`, `log.retention.bytes\s+10737418240`, `default.replication.factor\s+3`, `CN=\(\\w`} {
		assert.Regexp(t, want, settings)
	}
	get(t, pods[0].address["http"]+"/metrics", http.StatusUnauthorized)
	get(t, `prometheus:pa$(ss)word@`+pods[0].address["http"]+"/metrics", http.StatusOK)
	run(t, binary, "schema", "compatibility", "--set=FULL", "--registry", pods[0].address["schemas"])
	require.Contains(t, string(get(t, pods[3].address["schemas"]+"/config", http.StatusOK)), "FULL")
	for i, p := range pods {
		p.stop()
		produce(t, binary, pods[(i+1)%len(pods)].address["client"], "rolling\n")
		pods[i].stop = serve(t, p.command...)
		awaitStatus(t, p.readiness, http.StatusOK)
	}
	records := run(t, binary, "consume", "orders", "--from-beginning", "--count=5", "--bootstrap", pods[0].address["client"])
	require.Equal(t, len(pods), strings.Count(records, "rolling\n"))
	var stopping sync.WaitGroup
	for _, p := range pods {
		stopping.Go(p.stop)
	}
	stopping.Wait()
}

func TestChartRunsASinglePod(t *testing.T) {
	distCheckOnly(t)
	binary := unpack(t)
	p := renderPods(t, binary, nil, "--set=replicas=1,controllers=1")[0]
	serve(t, p.command...)
	awaitStatus(t, p.readiness, http.StatusOK)
	roundTrip(t, binary, filepath.Dir(binary), p.address["client"])
}
