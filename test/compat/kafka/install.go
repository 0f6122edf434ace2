package kafka

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// DefaultVersion is the Apache Kafka that answers are compared with.
const DefaultVersion = "4.4.0"

// artifact names a jar with what it needs.
type artifact struct {
	Group   string `xml:"groupId"`
	Name    string `xml:"artifactId"`
	Version string `xml:"version"`
	// Classifier tells jars of one name apart, empty for the main one.
	Classifier string `xml:"classifier,omitempty"`
	// Without lists dependencies that are left out.
	Without []exclusion `xml:"exclusions>exclusion,omitempty"`
}

// exclusion names dependencies. Either part may be "*".
type exclusion struct {
	Group string `xml:"groupId"`
	Name  string `xml:"artifactId"`
}

func jar(group, name, version string) artifact {
	return artifact{Group: group, Name: name, Version: version}
}

// CacheDir returns a directory for installed jars, virtual environments and built clients. It is under the user's cache
// directory, or under KBROKER_COMPAT_CACHE if that is set.
func CacheDir(name ...string) (string, error) {
	base := os.Getenv("KBROKER_COMPAT_CACHE")
	if base == "" {
		user, err := os.UserCacheDir()
		if err != nil {
			return "", err
		}
		base = filepath.Join(user, "kbroker-compat")
	}
	dir := filepath.Join(append([]string{base}, name...)...)
	return dir, os.MkdirAll(filepath.Dir(dir), 0o755)
}

// Installed returns a directory in the cache. If it is missing, make fills a temporary directory, which is then renamed.
// Processes that need the same directory wait for each other.
func Installed(name string, make func(dir string) error) (string, error) {
	dir, err := CacheDir(name)
	if err != nil {
		return "", err
	}
	lock, err := os.OpenFile(dir+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", dir, err)
	}
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	part := dir + ".part"
	if err := errors.Join(os.RemoveAll(part), os.MkdirAll(part, 0o755)); err != nil {
		return "", err
	}
	if err := make(part); err != nil {
		return "", fmt.Errorf("install %s: %w", name, errors.Join(err, os.RemoveAll(part)))
	}
	return dir, os.Rename(part, dir)
}

// Install returns the folder with the jars of an Apache Kafka version, broker and tools; it copies them from Maven's
// repository when the cache lacks them. Without Maven, it downloads the release from Apache.
func Install(ctx context.Context, version string) (string, error) {
	return Installed("kafka-"+version, func(dir string) error {
		if _, err := exec.LookPath("mvn"); err != nil {
			return downloadRelease(ctx, releaseSites, version, dir)
		}
		err := copyJars(ctx, dir,
			jar("org.apache.kafka", "kafka_2.13", version),
			jar("org.apache.kafka", "kafka-tools", version))
		// The tools of Kafka 2 bring a binding. It fails beside another one.
		if own, _ := filepath.Glob(filepath.Join(dir, "slf4j-log4j12-*.jar")); err != nil || len(own) > 0 {
			return err
		}
		return copyJars(ctx, dir, logBinding(dir))
	})
}

// InstallStreams is Install for Kafka Streams and what its programs need.
func InstallStreams(ctx context.Context, version string) (string, error) {
	return Installed("kafka-streams-"+version, func(dir string) error {
		return copyJars(ctx, dir,
			jar("org.apache.kafka", "kafka-streams", version),
			jar("org.slf4j", "slf4j-simple", "1.7.36"))
	})
}

// InstallStreamsWithConverter is InstallStreams with the JsonConverter of Kafka Connect.
func InstallStreamsWithConverter(ctx context.Context, version string) (string, error) {
	return Installed("kafka-streams-json-"+version, func(dir string) error {
		return copyJars(ctx, dir,
			jar("org.apache.kafka", "kafka-streams", version),
			jar("org.apache.kafka", "connect-json", version),
			jar("org.slf4j", "slf4j-simple", "1.7.36"))
	})
}

// InstallTestcontainers is Install for the Kafka module of Testcontainers.
func InstallTestcontainers(ctx context.Context, version string) (string, error) {
	return Installed("testcontainers-java-"+version, func(dir string) error {
		return copyJars(ctx, dir, jar("org.testcontainers", "testcontainers-kafka", version), jar("org.slf4j", "slf4j-simple", "1.7.36"))
	})
}

// InstallConnect is Install for Kafka Connect with its connectors for files, and those of MirrorMaker.
func InstallConnect(ctx context.Context, version string) (string, error) {
	return Installed("kafka-connect-"+version, func(dir string) error {
		return copyJars(ctx, dir,
			jar("org.apache.kafka", "connect-runtime", version),
			jar("org.apache.kafka", "connect-file", version),
			jar("org.apache.kafka", "connect-mirror", version),
			jar("org.slf4j", "slf4j-simple", "1.7.36"))
	})
}

// InstallStreamsTests is InstallStreams with the programs by which Apache Kafka tests Kafka Streams. Versions from 4.0 on are
// published without them.
func InstallStreamsTests(ctx context.Context, version string) (string, error) {
	return Installed("kafka-streams-tests-"+version, func(dir string) error {
		tests := jar("org.apache.kafka", "kafka-streams", version)
		tests.Classifier = "test"
		return copyJars(ctx, dir, jar("org.apache.kafka", "kafka-streams", version), tests, jar("org.slf4j", "slf4j-simple", "1.7.36"))
	})
}

// InstallAvro is Install for Apache Avro's Java library.
func InstallAvro(ctx context.Context, version string) (string, error) {
	return Installed("avro-"+version, func(dir string) error { return copyJars(ctx, dir, jar("org.apache.avro", "avro", version)) })
}

// InstallRegistryClient is Install for Confluent's registry client as Flink bundles it, and for Square's Wire.
func InstallRegistryClient(ctx context.Context, flink, wire string) (string, error) {
	return Installed("registry-client-"+flink+"-"+wire, func(dir string) error {
		return copyJars(ctx, dir, jar("org.apache.flink", "flink-sql-avro-confluent-registry", flink),
			jar("com.squareup.wire", "wire-schema-jvm", wire), jar("org.slf4j", "slf4j-nop", "1.7.36"),
			jar("io.swagger.core.v3", "swagger-annotations", "2.1.10"))
	})
}

// InstallJars is Install for Maven coordinates, each group:artifact:version. Each list has a folder of its own.
func InstallJars(ctx context.Context, name string, coordinates ...string) (string, error) {
	var wanted []artifact
	for _, c := range coordinates {
		parts := strings.Split(c, ":")
		if len(parts) != 3 {
			return "", fmt.Errorf("%q is not of the form group:artifact:version", c)
		}
		wanted = append(wanted, jar(parts[0], parts[1], parts[2]))
	}
	folder := fmt.Sprintf("%s-%08x", name, crc32.ChecksumIEEE([]byte(strings.Join(coordinates, " "))))
	return Installed(folder, func(dir string) error { return copyJars(ctx, dir, wanted...) })
}

// logBinding returns the SLF4J binding for the logging library among the jars. Kafka's dependencies omit it.
func logBinding(dir string) artifact {
	if cores, _ := filepath.Glob(filepath.Join(dir, "log4j-core-*.jar")); len(cores) == 1 {
		version := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(cores[0]), "log4j-core-"), ".jar")
		return jar("org.apache.logging.log4j", "log4j-slf4j-impl", version)
	}
	return jar("org.slf4j", "slf4j-reload4j", "1.7.36")
}

// copyJars asks Maven for jars and all that they need at run time.
func copyJars(ctx context.Context, dir string, wanted ...artifact) error {
	project := struct {
		XMLName      xml.Name   `xml:"project"`
		ModelVersion string     `xml:"modelVersion"`
		Group        string     `xml:"groupId"`
		Name         string     `xml:"artifactId"`
		Version      string     `xml:"version"`
		Dependencies []artifact `xml:"dependencies>dependency"`
	}{ModelVersion: "4.0.0", Group: "kbroker", Name: "jars", Version: "1", Dependencies: wanted}
	pom, err := xml.Marshal(project)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", folderPrefix+"pom-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if err := os.WriteFile(filepath.Join(work, "pom.xml"), pom, 0o600); err != nil {
		return err
	}
	cmd := Command(ctx, "mvn", "-q", "-B", "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory="+dir)
	cmd.Dir = work
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

// BuildCommit returns the kbroker binary of a commit, which it builds on first use.
func BuildCommit(ctx context.Context, commit string) (string, error) {
	root, err := ModuleRoot()
	if err != nil {
		return "", err
	}
	dir, err := Installed("kbroker-"+commit, func(dir string) error {
		const script = `git -C "$0" archive -o "$2/source.tar" "$1" && cd "$2" && tar xf source.tar && go build -trimpath -o kbroker ./cmd/kbroker`
		return Run(Command(ctx, "sh", "-c", script, root, commit, dir), io.Discard)
	})
	if err != nil {
		return "", fmt.Errorf("build commit %s; a shallow clone needs git fetch --unshallow: %w", commit, err)
	}
	return filepath.Join(dir, "kbroker"), nil
}
