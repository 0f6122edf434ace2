package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// sourceDirs names the directories below java/ that make up the shim for a release.
var sourceDirs = map[string][]string{
	"4.4": {"runner", "nodes", "release-4.4"},
	"4.0": {"runner", "nodes", "release-4.0"},
	"3.9": {"runner", "streams-3.9"},
}

// jvmFlags favor a fast start, because most cases are short. The large initial sizes avoid full collections while classes load.
var jvmFlags = []string{
	"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xms1g", "-Xmx2g", "-XX:MetaspaceSize=256m", "-XX:ReservedCodeCacheSize=128m",
	"-XX:-UsePerfData",
}

// runner runs suites in JVMs.
type runner struct {
	options
	work string
	// classPaths has an entry for each release whose shim is built.
	classPaths map[string]string
}

// classPath returns the shim for a release, followed by its jars.
func (r *runner) classPath(ctx context.Context, release string) (string, error) {
	if path, ok := r.classPaths[release]; ok {
		return path, nil
	}
	jars, err := kafka.InstallTests(ctx, release)
	if err != nil {
		return "", err
	}
	root, err := kafka.ModuleRoot()
	if err != nil {
		return "", err
	}
	classes := filepath.Join(r.work, "shim-"+release)
	path := classes + string(filepath.ListSeparator) + filepath.Join(jars, "*")
	// The warnings that are turned off are about Kafka's jars.
	compile := []string{"-J" + jvmFlags[0], "-J" + jvmFlags[1], "-proc:none", "-Xlint:all,-path,-classfile", "-Werror", "-d", classes, "-cp", path}
	for _, dir := range sourceDirs[release] {
		sources, err := filepath.Glob(filepath.Join(root, "test", "compat", "junit", "java", dir, "*.java"))
		if err != nil {
			return "", err
		}
		compile = append(compile, sources...)
	}
	if err := runTool(ctx, "javac", compile); err != nil {
		return "", err
	}
	if slices.Contains(sourceDirs[release], "nodes") {
		if err := runTool(ctx, "java", slices.Concat(jvmFlags, []string{"-cp", path, "shim.Patch", classes})); err != nil {
			return "", err
		}
	}
	r.classPaths[release] = path
	return path, os.WriteFile(filepath.Join(classes, "log4j2.properties"), []byte("status=error\nrootLogger.level=off\n"), 0o644)
}

func runTool(ctx context.Context, name string, args []string) error {
	if out, err := kafka.Command(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", name, err, out)
	}
	return nil
}

// run returns the results of a suite. A class of which no case has run counts as a failure. If the JVM dies, it returns
// the results so far with the error.
func (r *runner) run(ctx context.Context, s suite) ([]result, error) {
	classPath, err := r.classPath(ctx, s.release)
	if err != nil {
		return nil, err
	}
	out, temp := filepath.Join(r.logs, s.name), filepath.Join(r.work, "temp-"+s.name)
	resultsFile := filepath.Join(out, "results.tsv")
	if err := errors.Join(os.RemoveAll(resultsFile), os.MkdirAll(out, 0o755), os.MkdirAll(temp, 0o755)); err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)
	output, err := os.Create(filepath.Join(out, "output.txt"))
	if err != nil {
		return nil, err
	}
	defer output.Close()
	cmd, err := inNamespace(ctx, r.javaCommand(s, classPath, out, temp))
	if err != nil {
		return nil, err
	}
	cmd.Dir, cmd.Stdout, cmd.Stderr = temp, output, output
	var died error
	if err := cmd.Run(); err != nil {
		text, _ := os.ReadFile(output.Name()) // the error is reported with or without it
		died = fmt.Errorf("run Java in a user and network namespace of its own: %w\n%s", err, text[max(0, len(text)-2000):])
	}
	text, err := os.ReadFile(resultsFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	results, err := parseResults(string(text), s)
	return results, errors.Join(died, err)
}

func (r *runner) javaCommand(s suite, classPath, out, temp string) []string {
	lanes := r.lanes
	if s.maxLanes > 0 {
		lanes = min(lanes, s.maxLanes)
	}
	command := slices.Concat([]string{"java"}, jvmFlags, []string{
		"--add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED", // for the tests' Kerberos server
		"-Djava.net.preferIPv4Stack=true",
		"-Djava.io.tmpdir=" + temp,
		"-Dshim.kbroker=" + r.binary,
		"-Dshim.output=" + out,
		fmt.Sprint("-Dshim.lanes=", lanes),
		fmt.Sprint("-Dshim.seconds=", int(r.caseLimit.Seconds())),
		"-cp", classPath, "shim.Runner",
	})
	for _, c := range s.classes {
		if r.methods != "" {
			c.selection = c.name() + "#" + r.methods
		}
		command = append(command, c.selection)
	}
	return command
}
