package pipelines

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

const debeziumVersion = "3.7.1.Final"

// connectWorker is a distributed worker of Kafka Connect, with Debezium's connector for PostgreSQL.
type connectWorker struct {
	*jvm
	url string
}

func startConnect(t *testing.T, s *site, exactlyOnce string) *connectWorker {
	jars := mavenJars(t, "debezium", "org.apache.kafka:connect-runtime:"+kafka.DefaultVersion,
		"io.debezium:debezium-connector-postgres:"+debeziumVersion, "org.slf4j:slf4j-simple:1.7.36")
	ports, err := kafka.FreePorts(1)
	require.NoError(t, err)
	url := fmt.Sprint("http://127.0.0.1:", ports[0])
	settings, err := os.ReadFile(filepath.Join("testdata", "connect.properties"))
	require.NoError(t, err)
	settings = fmt.Appendf(settings, "bootstrap.servers=%s\nlisteners=%s\nexactly.once.source.support=%s\n", s.Bootstrap(), url, exactlyOnce)
	file := filepath.Join(t.TempDir(), "worker.properties")
	require.NoError(t, os.WriteFile(file, settings, 0o600))
	program := javaProgram{class: "org.apache.kafka.connect.cli.ConnectDistributed", classpath: filepath.Join(jars, "*")}
	return &connectWorker{jvm: program.start(t, file), url: url}
}

func (w *connectWorker) shutDown() { w.stop(syscall.SIGTERM) }

// call sends a request to the REST API, and returns the body of its answer.
func (w *connectWorker) call(ctx context.Context, method, path, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, w.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusBadRequest {
		return nil, fmt.Errorf("%s: %s", resp.Status, answer)
	}
	return answer, err
}

// createDebezium creates a connector that copies the tables of a database, into topics that begin with its name.
func (w *connectWorker) createDebezium(ctx context.Context, name string, db *postgres) error {
	settings, err := os.ReadFile(filepath.Join("testdata", "debezium.json"))
	if err != nil {
		return err
	}
	_, err = w.call(ctx, http.MethodPut, "/connectors/"+name+"/config", strings.NewReplacer("NAME", name, "PORT", db.port).Replace(string(settings)))
	return err
}

// connectors lists the connectors. It fails until the worker has read its topics and joined its group.
func (w *connectWorker) connectors(ctx context.Context) (names []string, err error) {
	if _, err := w.call(ctx, http.MethodGet, "/health", ""); err != nil {
		return nil, err
	}
	answer, err := w.call(ctx, http.MethodGet, "/connectors", "")
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(answer, &names)
	return names, err
}
