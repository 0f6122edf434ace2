package dist

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// fiveReplicas holds the answers of an API server that the chart's lookups need.
var fiveReplicas = map[string]string{
	"/version":      `{"major":"1","minor":"35","gitVersion":"v1.35.0"}`,
	"/api":          `{"versions":["v1"]}`,
	"/apis":         `{"groups":[{"name":"apps","versions":[{"groupVersion":"apps/v1","version":"v1"}]}]}`,
	"/api/v1":       `{"groupVersion":"v1","resources":[{"name":"configmaps","kind":"ConfigMap","namespaced":true}]}`,
	"/apis/apps/v1": `{"groupVersion":"apps/v1","resources":[{"name":"statefulsets","kind":"StatefulSet","namespaced":true}]}`,
	"/apis/apps/v1/namespaces/default/statefulsets/kbroker": `{"apiVersion":"apps/v1","kind":"StatefulSet","spec":{"replicas":5}}`,
}

func TestChartRemovesOnlyDrainedBrokers(t *testing.T) {
	distCheckOnly(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fiveReplicas[r.URL.Path] == "" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, fiveReplicas[r.URL.Path])
	}))
	defer server.Close()
	// The other templates would need the schemas of a whole API server.
	chart, kubeconfig := t.TempDir(), t.TempDir()+"/config"
	for _, file := range []string{"Chart.yaml", "values.yaml", "values.schema.json", "templates/_helpers.tpl", "templates/checks.yaml"} {
		write(t, chart+"/"+file, read(t, chartDir+"/"+file))
	}
	write(t, kubeconfig, fmt.Sprintf("current-context: a\ncontexts: [{name: a, context: {cluster: a}}]\n"+
		"clusters: [{name: a, cluster: {server: %q}}]\n", server.URL))
	for values, refusal := range map[string]string{
		"image.tag=v2": "drainedBrokers={3,4}", "drainedBrokers={4}": "--set replicas=5", "replicas=5,drainedBrokers={4}": "broker 4 is among",
		"drainedBrokers={3,4}": "", "replicas=5": "", "replicas=6": "",
	} {
		_, err := try(t, helmProgram(t), "template", "kbroker", chart, "--dry-run=server", "--kubeconfig", kubeconfig, "--set", values)
		if refusal == "" {
			require.NoError(t, err, values)
		} else {
			require.ErrorContains(t, err, refusal, values)
		}
	}
}
