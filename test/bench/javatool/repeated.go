package javatool

import (
	"bufio"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/lint"
)

//go:embed RepeatTool.java
var repeatToolSource []byte

// Repeated runs one of Kafka's perf tests many times in one JVM. A new JVM for each round would spend most of the round on compiling
// the client.
type Repeated struct {
	cmd    *exec.Cmd
	input  io.Writer
	output *bufio.Scanner
}

// Start compiles the program that repeats a tool into dir, and starts it.
func Start(ctx context.Context, dir, class string) (*Repeated, error) {
	source := filepath.Join(dir, "RepeatTool.java")
	if err := os.WriteFile(source, repeatToolSource, 0o644); err != nil {
		return nil, err
	}
	libs, err := kafka.Install(ctx, kafka.DefaultVersion)
	if err != nil {
		return nil, err
	}
	classpath := dir + string(os.PathListSeparator) + filepath.Join(libs, "*")
	if err := kafka.Run(kafka.Command(ctx, "javac", append(lint.JavacFlags(source), "-cp", classpath, source)...), io.Discard); err != nil {
		return nil, fmt.Errorf("compile RepeatTool, which needs a JDK: %w", err)
	}
	cmd := javaCommand(ctx, classpath, "RepeatTool", class)
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &Repeated{cmd: cmd, input: input, output: bufio.NewScanner(output)}, cmd.Start()
}

// Stop ends the JVM.
func (t *Repeated) Stop() {
	_ = t.cmd.Process.Kill() // It may have ended already.
	_ = t.cmd.Wait()         // The error only reports the kill.
}

// Run returns what the tool has printed.
func (t *Repeated) Run(args []string) (string, error) {
	if _, err := fmt.Fprintln(t.input, strings.Join(args, "\t")); err != nil {
		return "", err
	}
	var printed strings.Builder
	for t.output.Scan() {
		if t.output.Text() == "end of run" {
			return printed.String(), nil
		}
		fmt.Fprintln(&printed, t.output.Text())
	}
	return "", errors.Join(t.output.Err(), fmt.Errorf("the tool has ended early: %s", &printed))
}

// Summary is the last line of kafka-producer-perf-test. The rate is in records per second, and the latencies are in milliseconds.
type Summary struct{ Rate, MeanLatency, P99Latency float64 }

var summaryLine = regexp.MustCompile(`(?m)^(\d+) records sent, ([\d.]+) records/sec .*, ([\d.]+) ms avg latency, .* (\d+) ms 99th`)

// ParseSummary fails unless all records were acknowledged, because the tool itself goes on after an error.
func ParseSummary(printed string, records int) (s Summary, err error) {
	fields := summaryLine.FindStringSubmatch(printed)
	if fields == nil || fields[1] != strconv.Itoa(records) {
		return s, fmt.Errorf("the producer tool has not sent all %d records: %s", records, printed[max(0, len(printed)-500):])
	}
	_, err = fmt.Sscan(strings.Join(fields[2:], " "), &s.Rate, &s.MeanLatency, &s.P99Latency)
	return s, err
}
