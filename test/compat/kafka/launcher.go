package kafka

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// launcher knows how one kind of broker is prepared and run.
type launcher interface {
	// format prepares the folder of a new node.
	format(ctx context.Context, n *Node, args []string) error
	// command is the broker's process.
	command(ctx context.Context, n *Node) *exec.Cmd
	// extra are settings that only this kind knows.
	extra() map[string]string
}

func (w *Workspace) launcher(ctx context.Context, o Options) (launcher, error) {
	switch o.Software {
	case KBroker:
		if o.Binary != "" {
			return goBroker{path: o.Binary}, nil
		}
		path, err := w.Broker(o.Tags)
		return goBroker{path: path}, err
	case ApacheKafka:
		libs, err := Install(ctx, o.Version)
		if o.JVM == nil {
			o.JVM = SmallJVM(o.Heap)
		}
		return javaBroker{libs: libs, jvm: o.JVM}, err
	default:
		return nil, fmt.Errorf("no broker is called %q", o.Software)
	}
}

type goBroker struct{ path string }

func (goBroker) format(context.Context, *Node, []string) error { return nil }

func (b goBroker) command(ctx context.Context, n *Node) *exec.Cmd {
	line := append(slices.Clone(n.Wrapper), b.path, "--config", n.ConfigFile())
	cmd := Command(ctx, line[0], line[1:]...)
	cmd.Dir = n.dir
	cmd.Env = append(os.Environ(), "CLUSTER_ID="+n.cluster.options.ClusterID)
	return cmd
}

func (goBroker) extra() map[string]string { return map[string]string{"http.listener": ""} }

type javaBroker struct {
	libs string
	jvm  []string
}

// log4j1 makes Kafka 2 and 3 write warnings; Kafka 4's logging needs a property only.
const log4j1 = `log4j.rootLogger=WARN, stdout
log4j.appender.stdout=org.apache.log4j.ConsoleAppender
log4j.appender.stdout.layout=org.apache.log4j.PatternLayout
log4j.appender.stdout.layout.ConversionPattern=%d %p %m (%c)%n
`

func (b javaBroker) format(ctx context.Context, n *Node, args []string) error {
	cmd := b.java(ctx, n, "kafka.tools.StorageTool", append([]string{"format", "-t", n.cluster.options.ClusterID, "-c", n.ConfigFile()}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("format node %d: %w\n%s", n.ID, err, out)
	}
	return nil
}

func (b javaBroker) command(ctx context.Context, n *Node) *exec.Cmd {
	return b.java(ctx, n, "kafka.Kafka", n.ConfigFile())
}

func (b javaBroker) java(ctx context.Context, n *Node, class string, args ...string) *exec.Cmd {
	logging := "-Dlog4j2.level=WARN"
	if v := n.cluster.options.Version; strings.HasPrefix(v, "2.") || strings.HasPrefix(v, "3.") {
		logging = "-Dlog4j.configuration=file:" + n.log4jFile() // Kafka 4 would log an error about it
	}
	line := slices.Concat(n.Wrapper, []string{"java"}, b.jvm, []string{logging, "-cp", filepath.Join(b.libs, "*"), class}, args)
	cmd := Command(ctx, line[0], line[1:]...)
	cmd.Dir = n.dir
	return cmd
}

func (javaBroker) extra() map[string]string { return nil }

// Tool prepares one of Apache Kafka's tools, by class name, from the jars of a version.
func Tool(ctx context.Context, version, class string, args ...string) (*exec.Cmd, error) {
	libs, err := Install(ctx, version)
	if err != nil {
		return nil, err
	}
	return Java(ctx, filepath.Join(libs, "*"), class, args...), nil
}

// Java prepares a small Java program.
func Java(ctx context.Context, classpath, class string, args ...string) *exec.Cmd {
	return Command(ctx, "java", append([]string{
		"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Xshare:auto",
		"-Dlog4j2.level=ERROR", "-cp", classpath, class,
	}, args...)...)
}
