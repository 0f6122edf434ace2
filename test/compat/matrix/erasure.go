package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// erasedValue is the value of all records of the person 1004.
const erasedValue = "secret-1004."

// The keys of the topics whole.* are a person's number, and those of field.* have it as their id. Kafka Streams adds four changelogs.
var erasureTopics = strings.Fields(`whole.text whole.int whole.long whole.connect whole.text-hours whole.long-hours
	field.connect field.avro field.protobuf field.jsonschema`)

// erasureRun erases one person from topics that real serializers have written. Its log has the records and schemas
// from which test/cluster/storage/testdata/realkeys was made.
type erasureRun struct {
	job                    *job
	java                   *exec.Cmd
	python, script, binary string
}

func installErasure(ctx context.Context, c client, log io.Writer) (libs string, _ error) {
	if _, err := pythonSerializers(ctx, c, log); err != nil {
		return "", err
	}
	return kafka.InstallStreamsWithConverter(ctx, kafka.DefaultVersion)
}

func runErasure(ctx context.Context, j *job) ([]result, error) {
	libs, err := installErasure(ctx, j.client, j.log)
	if err != nil {
		return nil, err
	}
	java, _, javaErr := compiledJavaWith(ctx, j, "Erasure", libs)
	python, pythonErr := pythonSerializers(ctx, j.client, j.log)
	src, srcErr := sources(j, "python")
	binary, err := j.kbroker()
	if err := errors.Join(javaErr, pythonErr, srcErr, err); err != nil {
		return nil, err
	}
	e := &erasureRun{job: j, java: java, python: python, script: filepath.Join(src, "schemas", "erasure.py"), binary: binary}
	return runChecksWithin(ctx, j, 3*caseLimit, []check{{"readers go on after an erasure", func(ctx context.Context) error {
		if err := e.write(ctx); err != nil {
			return err
		}
		if err := e.erase(ctx); err != nil {
			return err
		}
		return errors.Join(e.runJava(ctx, "restore", "{secret-1003.=8, secret-10040.=8}"), e.runPython(ctx, "read", "9 tombstones for [1004]"))
	}}}), nil
}

func (e *erasureRun) node() *kafka.Node { return e.job.cluster.Nodes()[0] }

func (e *erasureRun) expect(cmd *exec.Cmd, want string) error {
	out, err := kafka.Output(cmd, e.job.log)
	if err == nil && !strings.Contains(out, want) {
		err = fmt.Errorf("%s has not printed %q", cmd, want)
	}
	return err
}

func (e *erasureRun) runJava(ctx context.Context, step, want string) error {
	args := slices.Concat([]string{"-Djava.io.tmpdir=" + e.job.dir}, e.java.Args[1:], []string{step, e.node().Addr, filepath.Join(e.job.dir, step)})
	return e.expect(kafka.Command(ctx, e.java.Path, args...), "windows: "+want)
}

func (e *erasureRun) runPython(ctx context.Context, step, want string) error {
	return e.expect(kafka.Command(ctx, e.python, e.script, step, e.node().Addr, e.node().SchemaRegistryURL()), want)
}

func (e *erasureRun) command(ctx context.Context, line string) *exec.Cmd {
	return kafka.Command(ctx, e.binary, strings.Fields(line+" --bootstrap "+e.node().Addr)...)
}

func (e *erasureRun) write(ctx context.Context) error {
	for _, topic := range erasureTopics {
		if err := createTopic(ctx, e.job, topic, 1, map[string]string{"cleanup.policy": "compact"}); err != nil {
			return err
		}
	}
	return errors.Join(e.runJava(ctx, "write", "{secret-1003.=8, secret-1004.=8, secret-10040.=8}"), e.runPython(ctx, "write", ""),
		e.expect(e.command(ctx, "consume _schemas --table --format value"), "shop"))
}

// state returns the newest record of every key that has a value, as lines of JSON.
func (e *erasureRun) state(ctx context.Context) (lines []string, _ error) {
	topics := slices.Clone(erasureTopics)
	for _, store := range []string{"text-hours", "text-sessions", "long-hours", "long-sessions"} {
		topics = append(topics, "whole.app-"+store+"-changelog")
	}
	for _, topic := range topics {
		out, err := kafka.Output(e.command(ctx, "consume --table --json "+topic), e.job.log)
		if err != nil {
			return nil, err
		}
		lines = slices.AppendSeq(lines, strings.Lines(out))
	}
	return lines, nil
}

func (e *erasureRun) erase(ctx context.Context) error {
	before, err := e.state(ctx)
	if err != nil {
		return err
	}
	if files, err := e.filesWithErasedValue(); len(files) == 0 {
		return errors.Join(err, errors.New("the search of the disk finds nothing even before the erasure"))
	}
	// Retention moves the log start of every window store. Here it passes the first window of 1004, which no search sees then.
	erase := "key erase --yes --wait --registry " + e.node().SchemaRegistryURL()
	for _, step := range [][2]string{
		{"topic delete-records whole.app-text-hours-changelog --before-offset 1 --execute", ""},
		{erase + ` --topics whole\..* 999999999999999`, "Nothing was found."},
		{erase + ` --topics whole\..* 1004`, "Erased 16 keys in 10 topics."},
		{erase + ` --topics field\..* --field id=1004 --ignore types`, "Erased 11 keys in 4 topics."},
	} {
		if err := e.expect(e.command(ctx, step[0]), step[1]); err != nil {
			return err
		}
	}
	if files, err := e.filesWithErasedValue(); err != nil || len(files) > 0 {
		return errors.Join(err, fmt.Errorf("the value is still in %v", files))
	}
	after, err := e.state(ctx)
	others := slices.DeleteFunc(before, func(line string) bool { return strings.Contains(line, erasedValue) })
	if err == nil && !slices.Equal(others, after) {
		err = fmt.Errorf("the records of the other people were %v, and are %v", others, after)
	}
	return err
}

func (e *erasureRun) filesWithErasedValue() (files []string, _ error) {
	err := filepath.WalkDir(e.node().LogDir(), func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && !entry.IsDir() && entry.Name() != ".ballast" {
			content, err = os.ReadFile(path)
		}
		if bytes.Contains(content, []byte(erasedValue)) {
			files = append(files, path)
		}
		if errors.Is(err, fs.ErrNotExist) { // The broker is running.
			return nil
		}
		return err
	})
	return files, err
}
