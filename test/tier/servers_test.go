package tier

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

var (
	enabled    = flag.Bool("tier", false, "run the tests; they need npm, and either micromamba or SeaweedFS and MinIO")
	prebuilt   = flag.String("kbroker", "", "the binary to test; by default this tree is built")
	objectSize = flag.String("object-size", "4MiB", "the size of the large object in kbroker tier test-store")
)

const (
	bucketName       = "kbroker"
	keyID, secretKey = "tier-key-id", "tier-secret-key"
	// readerID may only read and list, and guestID nothing. SeaweedFS knows them.
	readerID, guestID = "tier-reader-id", "tier-guest-id"
	// patience bounds every wait. It is long, because the machine may be busy.
	patience = 2 * time.Minute
)

// program returns the path of a server, and installs it if it is not in PATH.
func program(t *testing.T, name, condaPackage string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	_, err := exec.LookPath("micromamba")
	require.NoError(t, err, "put %s or micromamba into PATH", name)
	path, err := kafka.CondaProgram(t.Context(), condaPackage, name)
	require.NoError(t, err)
	return path
}

func freePorts(t *testing.T, count int) (ports []string) {
	t.Helper()
	numbers, err := kafka.FreePorts(count)
	require.NoError(t, err)
	for _, n := range numbers {
		ports = append(ports, strconv.Itoa(n))
	}
	return ports
}

// launch runs a server in dir until the test ends. The server gets none of the test's environment.
func launch(t *testing.T, dir string, env []string, argv ...string) {
	t.Helper()
	log, err := os.Create(filepath.Join(dir, "output.log"))
	require.NoError(t, err)
	cmd := kafka.Command(t.Context(), argv[0], argv[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(env, "HOME="+dir), log, log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Wait() // the end of the test's context has killed it
		log.Close()
		if output, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("the output of %s ends with:\n%s", argv[0], output[max(0, len(output)-4000):])
		}
	})
}

// serve launches an S3 server, and returns once the bucket at its endpoint takes objects.
func serve(t *testing.T, dir, endpoint string, env []string, argv ...string) {
	t.Helper()
	launch(t, dir, env, argv...)
	client := ownerOf(endpoint)
	await(t, func(ctx context.Context) error {
		client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: new(bucketName)}) // it fails from the second time on
		_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: new(bucketName), Key: new("ready"), Body: strings.NewReader("ready")})
		return err
	})
}

// ownerOf returns a client that may do everything on a server.
func ownerOf(endpoint string) *s3.Client {
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &endpoint, UsePathStyle: true, Retryer: aws.NopRetryer{},
		Credentials: credentials.NewStaticCredentialsProvider(keyID, secretKey, ""),
	})
}

// await repeats check until it succeeds.
func await(t *testing.T, check func(context.Context) error) {
	t.Helper()
	require.NoError(t, kit.Wait{Patience: patience}.For(t.Context(), "a check to pass", check))
}

func startMinIO(t *testing.T) (endpoint string) {
	dir, address := t.TempDir(), "127.0.0.1:"+freePorts(t, 1)[0]
	env := []string{
		"MINIO_ROOT_USER=" + keyID, "MINIO_ROOT_PASSWORD=" + secretKey, "MINIO_BROWSER=off", "MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off",
		"MINIO_KMS_SECRET_KEY=" + kmsKey + ":" + strings.Repeat("A", 43) + "=",
	}
	serve(t, dir, "http://"+address, env, program(t, "minio", "minio-server"), "server", "--address", address, filepath.Join(dir, "data"))
	return "http://" + address
}

func startSeaweedFS(t *testing.T) (endpoint string) {
	dir, ports := t.TempDir(), freePorts(t, 8)
	const identity = `{"name": %[1]q, "credentials": [{"accessKey": %[1]q, "secretKey": %q}], "actions": [%s]}`
	identities := fmt.Sprintf(identity, keyID, secretKey, `"Read", "List", "Write", "Admin"`) + "," +
		fmt.Sprintf(identity, readerID, secretKey, `"Read", "List"`) + "," + fmt.Sprintf(identity, guestID, secretKey, "")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "s3.json"), []byte(`{"identities": [`+identities+`]}`), 0o600))
	argv := []string{
		program(t, "weed", "seaweedfs"), "server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=64", "-volume.max=40", "-filer", "-filer.localSocket=filer.sock",
		"-s3", "-s3.config=s3.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0",
	}
	for i, service := range []string{"s3", "master", "volume", "filer"} {
		argv = append(argv, "-"+service+".port="+ports[2*i], "-"+service+".port.grpc="+ports[2*i+1])
	}
	endpoint = "http://127.0.0.1:" + ports[0]
	serve(t, dir, endpoint, nil, argv...)
	return endpoint
}
