package dist

import (
	"encoding/json"
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestImageFilesServeRecordsAndReportHealth(t *testing.T) {
	distCheckOnly(t)
	root, bootstrap, web := t.TempDir(), freeAddress(t), freeAddress(t)
	binary := root + "/usr/local/bin/kbroker"
	run(t, "install", "-D", unpack(t), binary)
	run(t, repository+"/internal/release/container/layout", binary, root)
	dockerfile := read(t, repository+"/internal/release/container/Dockerfile")
	command := func(instruction string) []string {
		var argv []string
		require.NoError(t, json.Unmarshal([]byte(submatches(t, "^"+instruction+` .*?(\[.*)`, dockerfile)[0]), &argv))
		argv[0] = root + argv[0]
		return append([]string{
			"env", "-C", root + submatches(t, `^VOLUME (.*)`, dockerfile)[0], "PATH=" + root + "/usr/local/bin:" + os.Getenv("PATH"),
			"KAFKA_LISTENERS=PLAINTEXT://" + bootstrap, "KAFKA_HTTP_LISTENER=" + web,
		}, argv...)
	}
	_, err := try(t, command("HEALTHCHECK")...)
	require.ErrorContains(t, err, "exit status 1")
	serve(t, command("CMD")...)
	awaitStatus(t, web+"/readyz", http.StatusOK)
	require.Equal(t, "ready\n", run(t, command("HEALTHCHECK")...))
	roundTrip(t, binary, root+"/opt/kafka/bin", bootstrap)
}
