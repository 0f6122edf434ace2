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

// chartWithLookups returns a chart with only one of the templates, and a command that renders it against an API server with those answers.
func chartWithLookups(t *testing.T, answers map[string]string, template string) (chart string, command []string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answers[r.URL.Path] == "" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, answers[r.URL.Path])
	}))
	t.Cleanup(server.Close)
	// The other templates would need the schemas of a whole API server.
	chart, kubeconfig := t.TempDir(), t.TempDir()+"/config"
	for _, file := range []string{"Chart.yaml", "values.yaml", "values.schema.json", "templates/_helpers.tpl", "templates/_settings.tpl", "templates/" + template} {
		write(t, chart+"/"+file, read(t, chartDir+"/"+file))
	}
	write(t, kubeconfig, fmt.Sprintf("current-context: a\ncontexts: [{name: a, context: {cluster: a}}]\n"+
		"clusters: [{name: a, cluster: {server: %q}}]\n", server.URL))
	return chart, []string{helmProgram(t), "template", "kbroker", chart, "--dry-run=server", "--kubeconfig", kubeconfig}
}

func TestChartRemovesOnlyDrainedBrokers(t *testing.T) {
	distCheckOnly(t)
	_, command := chartWithLookups(t, fiveReplicas, "checks.yaml")
	for values, refusal := range map[string]string{
		"image.tag=v2": "drainedBrokers={3,4}", "drainedBrokers={4}": "--set replicas=5", "replicas=5,drainedBrokers={4}": "broker 4 is among",
		"drainedBrokers={3,4}": "", "replicas=5": "", "replicas=6": "",
	} {
		_, err := try(t, append(command, "--set", values)...)
		if refusal == "" {
			require.NoError(t, err, values)
		} else {
			require.ErrorContains(t, err, refusal, values)
		}
	}
}
