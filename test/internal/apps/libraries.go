package apps

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/clients"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/lint"
)

// Library is a client library with its applications.
type Library struct {
	Name string
	// writers and members are the kinds of its producers, and of its consumers in groups.
	writers, members []string
	// groups is how many groups it has in a crowd, if the usual number is too small.
	groups int
	// language is the program without which Libraries leaves it out.
	language string
	// install returns the command line of its applications.
	install func(t *testing.T, library string) []string
	// run starts the applications that arrive, and keeps them working until ctx ends.
	run func(ctx context.Context, r *Run, arrivals <-chan Application) error
}

var (
	usualWriters  = []string{"producer", "transactions"}
	allWriters    = []string{"producer", "idempotent", "transactions"}
	classicGroups = []string{"group"}
	allGroups     = []string{"group", "group-848"}
)

// FranzGo runs in the test's own process, and needs no installation.
var FranzGo = Library{Name: "franz", writers: usualWriters, members: classicGroups, run: runFranz}

// catalog begins with the three libraries that have all kinds of applications.
var catalog = []Library{
	FranzGo,
	{Name: "java", writers: usualWriters, members: allGroups, language: "javac", install: installJava},
	{Name: "librdkafka", writers: allWriters, members: allGroups, language: "python3", install: pythonInstaller("with_librdkafka.py")},
	{Name: "kafka-python", writers: usualWriters, members: classicGroups, install: pythonInstaller("with_kafka_python.py")},
	{Name: "aiokafka", writers: usualWriters, members: classicGroups, install: pythonInstaller("with_aiokafka.py")},
	// One consumer in ten can hang when a connection ends at the wrong moment.
	{Name: "kafkajs", writers: usualWriters, members: classicGroups, groups: 30, install: nodeInstaller("with_kafkajs.js", 20)},
	// npm installs the first major version on Node.js 20, and the two fail in different ways.
	{Name: "platformatic-1", writers: allWriters[:2], members: classicGroups, install: nodeInstaller("with_platformatic.js", 20)},
	{Name: "platformatic-2", writers: allWriters[:2], members: classicGroups, install: nodeInstaller("with_platformatic.js", 22)},
	{Name: "sarama", writers: usualWriters, members: classicGroups, install: goInstaller(clients.SaramaModule)},
	{Name: "kafka-go", writers: []string{"producer", "acks-all"}, members: classicGroups, install: goInstaller(clients.KafkaGoModule)},
}

// HasAllKinds reports whether the library is one of the three that have every kind of application.
func (l Library) HasAllKinds() bool {
	return slices.ContainsFunc(catalog[:3], func(other Library) bool { return other.Name == l.Name })
}

// LibraryNames lists all libraries.
func LibraryNames() (names []string) {
	for _, l := range catalog {
		names = append(names, l.Name)
	}
	return names
}

// Libraries installs franz-go, Java and librdkafka. It leaves out those whose language the machine lacks, and says so.
func Libraries(t *testing.T) []Library {
	names := []string{FranzGo.Name}
	for _, l := range catalog[1:3] {
		if _, err := exec.LookPath(l.language); err != nil {
			t.Log("a client library is left out:", err)
			continue
		}
		names = append(names, l.Name)
	}
	return Install(t, names...)
}

// Install installs and compiles the applications of the named libraries.
func Install(t *testing.T, names ...string) (installed []Library) {
	for _, name := range names {
		i := slices.IndexFunc(catalog, func(l Library) bool { return l.Name == name })
		require.GreaterOrEqual(t, i, 0, "there is no library %q; choose from %v", name, LibraryNames())
		l := catalog[i]
		if l.install != nil {
			l.run = program(l.install(t, name)).run
		}
		installed = append(installed, l)
	}
	return installed
}

func source(t *testing.T, file string) string {
	root, err := kafka.ModuleRoot()
	require.NoError(t, err)
	return filepath.Join(root, "test", "internal", "apps", "clients", file)
}

func installJava(t *testing.T, _ string) []string {
	jars, err := kafka.Install(t.Context(), kafka.DefaultVersion)
	require.NoError(t, err)
	dir := t.TempDir()
	classpath := dir
	for _, pattern := range []string{"kafka-clients-*.jar", "slf4j-api-*.jar"} { // The broker's jars would slow every start down.
		found, _ := filepath.Glob(filepath.Join(jars, pattern))
		require.Len(t, found, 1, pattern)
		classpath += string(os.PathListSeparator) + found[0]
	}
	file := source(t, "Applications.java")
	javac := kafka.Command(t.Context(), "javac", append(lint.JavacFlags(file), "-d", dir, "-cp", classpath, file)...)
	require.NoError(t, kafka.Run(javac, io.Discard))
	return kafka.Java(t.Context(), classpath, "Applications").Args
}

func pythonInstaller(file string) func(*testing.T, string) []string {
	return func(t *testing.T, _ string) []string {
		python, err := clients.Python(t.Context(), io.Discard)
		require.NoError(t, err)
		return []string{python, "-B", source(t, file)}
	}
}

func nodeInstaller(file string, oldestNode int) func(*testing.T, string) []string {
	return func(t *testing.T, library string) []string {
		modules, err := clients.PlainNodeModules(t.Context(), io.Discard, "applications/package.json")
		require.NoError(t, err)
		return []string{findNode(t, oldestNode), source(t, file), filepath.Join(modules, library)}
	}
}

// findNode returns the machine's Node.js, or installs the major version that is needed if that one is older.
func findNode(t *testing.T, oldest int) string {
	isRecent := kafka.Command(t.Context(), "node", "-e", fmt.Sprintf("process.exitCode = +(parseInt(process.versions.node) < %d)", oldest))
	if isRecent.Run() == nil {
		return "node"
	}
	node, err := kafka.CondaProgram(t.Context(), fmt.Sprint("nodejs=", oldest), "node")
	require.NoError(t, err, "install Node.js %d or micromamba", oldest)
	return node
}

func goInstaller(module string) func(*testing.T, string) []string {
	return func(t *testing.T, library string) []string {
		own, err := os.ReadFile(source(t, "with_"+library+".go.txt"))
		require.NoError(t, err)
		shared, err := os.ReadFile(source(t, "applications.go.txt"))
		require.NoError(t, err)
		binary, err := clients.BuildInModule(t.Context(), module, library, own, shared)
		require.NoError(t, err)
		return []string{binary}
	}
}
