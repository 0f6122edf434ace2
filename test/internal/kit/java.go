package kit

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/lint"
)

// CompileJava compiles source files against folders of jars. It returns the class path that runs them until the test ends.
func CompileJava(t testing.TB, jarDirs []string, sources ...string) (classpath string) {
	t.Helper()
	classes := t.TempDir()
	classpath = classes
	for _, dir := range jarDirs {
		classpath += string(os.PathListSeparator) + filepath.Join(dir, "*")
	}
	// The classes of large frameworks refer to annotations that are not among their dependencies, of which javac would warn.
	flags := []string{"-Xlint:-classfile", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-d", classes, "-cp", classpath}
	javac := kafka.Command(t.Context(), "javac", slices.Concat(lint.JavacFlags(sources[0]), flags, sources)...)
	require.NoError(t, kafka.Run(javac, io.Discard))
	return classpath
}
