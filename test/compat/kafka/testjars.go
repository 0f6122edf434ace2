package kafka

import (
	"context"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
)

// InstallTests returns the directory with the published integration tests of an Apache Kafka release, which is 4.4, 4.0 or
// 3.9, and all that they need. Later releases no longer publish some of the tests of the earlier ones.
func InstallTests(ctx context.Context, release string) (string, error) {
	wanted, ok := testJars[release]
	if !ok {
		return "", fmt.Errorf("the test jars of Apache Kafka %s are not known", release)
	}
	wanted = slices.Concat(wanted, testLibraries)
	// The checksum keeps a cache from hiding a change of the list.
	name := fmt.Sprintf("kafka-tests-%s-%08x", release, crc32.ChecksumIEEE(fmt.Append(nil, wanted)))
	return Installed(name, func(dir string) error { return copyJars(ctx, dir, wanted...) })
}

// InstallTierPlugIn returns the directory with the jar of LocalTieredStorage, the plug-in with which Apache Kafka tests its tier.
func InstallTierPlugIn(ctx context.Context) (string, error) {
	wanted := kafkaJars(DefaultVersion, "test-fixtures", "kafka-storage")
	return Installed("kafka-tier-"+DefaultVersion, func(dir string) error { return copyJars(ctx, dir, wanted...) })
}

// TierPlugInSettings installs that plug-in, and returns the settings with which one broker keeps its tier in a directory.
func TierPlugInSettings(ctx context.Context, dir string) ([]string, error) {
	plugIn, err := InstallTierPlugIn(ctx)
	const metadataTopic = "rlmm.config.remote.log.metadata.topic."
	return []string{
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"remote.log.storage.manager.class.path=" + filepath.Join(plugIn, "*"), "rsm.config.dir=" + dir,
		"remote.log.metadata.manager.listener.name=PLAINTEXT",
		metadataTopic + "replication.factor=1", metadataTopic + "min.isr=1", metadataTopic + "num.partitions=1",
	}, err
}

var testJars = map[string][]artifact{
	"4.4": slices.Concat(
		kafkaJars("4.4.0", "", "kafka_2.13", "kafka-tools", "kafka-streams", "kafka-streams-test-utils", "connect-runtime",
			"kafka-test-common-runtime", "kafka-test-common-internal-api"),
		kafkaJars("4.4.0", "test", "connect-runtime", "kafka_2.13", "kafka-tools", "kafka-server", "kafka-clients", "kafka-streams"),
		kafkaJars("4.4.0", "test-fixtures", "connect-runtime", "kafka-clients", "kafka-server-common", "kafka-server", "kafka-metadata",
			"kafka-storage", "kafka-raft", "kafka-streams", "kafka-group-coordinator"),
		kerberosServerJars(),
		[]artifact{jar("org.apache.logging.log4j", "log4j-slf4j-impl", "2.25.1"), jar("org.apache.logging.log4j", "log4j-core", "2.25.1")}),
	"4.0": slices.Concat(
		kafkaJars("4.0.1", "", "kafka_2.13"),
		kafkaJars("4.0.1", "test", "kafka_2.13", "kafka-clients", "kafka-server-common", "kafka-metadata", "kafka-storage",
			"kafka-storage-api", "kafka-server"),
		[]artifact{jar("org.apache.logging.log4j", "log4j-core", "2.25.1")}),
	"3.9": slices.Concat(
		kafkaJars("3.9.1", "", "kafka_2.13", "kafka-tools", "kafka-streams", "kafka-streams-test-utils"),
		kafkaJars("3.9.1", "test", "kafka_2.13", "kafka-streams", "kafka-clients", "kafka-server-common")),
}

var testLibraries = []artifact{
	jar("org.junit.jupiter", "junit-jupiter", "5.14.4"),
	jar("org.junit.platform", "junit-platform-launcher", "1.14.4"),
	{Group: "junit", Name: "junit", Version: "4.13.2", Without: []exclusion{{"org.hamcrest", "*"}}},
	jar("org.hamcrest", "hamcrest", "3.0"),
	jar("org.mockito", "mockito-core", "5.20.0"),
	jar("org.bouncycastle", "bcpkix-jdk18on", "1.80"),
	jar("org.javassist", "javassist", "3.30.2-GA"),
}

// kafkaJars names jars of Apache Kafka. One with a classifier comes without dependencies, which the main jars bring.
func kafkaJars(version, classifier string, names ...string) []artifact {
	jars := make([]artifact, len(names))
	for i, name := range names {
		jars[i] = artifact{Group: "org.apache.kafka", Name: name, Version: version, Classifier: classifier}
		if classifier != "" {
			jars[i].Without = []exclusion{{"*", "*"}}
		}
	}
	return jars
}

// kerberosServerJars names Apache Directory, without the dependencies that clash with Kafka's or that api-all contains.
func kerberosServerJars() []artifact {
	jars := []artifact{jar("org.apache.directory.api", "api-all", "1.0.2")}
	for _, name := range []string{
		"core-api", "interceptor-kerberos", "protocol-shared", "protocol-kerberos", "protocol-ldap",
		"ldif-partition", "mavibot-partition", "jdbm-partition",
	} {
		jars = append(jars, jar("org.apache.directory.server", "apacheds-"+name, "2.0.0-M24"))
	}
	for i := range jars {
		for _, group := range []string{"org.apache.directory.api", "org.slf4j", "bouncycastle", "org.bouncycastle", "xml-apis"} {
			jars[i].Without = append(jars[i].Without, exclusion{group, "*"})
		}
	}
	return jars
}
