// Package javatool runs the performance tools of Apache Kafka, once or many times in one JVM, and reads their figures.
package javatool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// ConsumerRate reads the last column of ConsumerPerformance: records per second, without the time of the rebalance.
func ConsumerRate(out string) (float64, error) {
	lines := strings.Split(strings.TrimSpace(out), "\n")
	columns := strings.Split(lines[len(lines)-1], ", ")
	rate, err := strconv.ParseFloat(columns[len(columns)-1], 64)
	if err != nil {
		return 0, fmt.Errorf("no rate is printed: %s", out)
	}
	return rate, nil
}

// javaCommand prepares a class as Apache Kafka's scripts run its tools, with the optimizing JIT compiler.
func javaCommand(ctx context.Context, classpath, class string, args ...string) *exec.Cmd {
	// The tools print their figures in the format of the locale.
	flags := []string{"-Xmx512m", "-XX:+UseG1GC", "-Dlog4j2.level=ERROR", "-Duser.language=en", "-Duser.country=US", "-cp", classpath, class}
	return kafka.Command(ctx, "java", append(flags, args...)...)
}

// Run runs one of Apache Kafka's tools.
func Run(ctx context.Context, class string, args ...string) (string, error) {
	libs, err := kafka.Install(ctx, kafka.DefaultVersion)
	if err != nil {
		return "", err
	}
	cmd := javaCommand(ctx, filepath.Join(libs, "*"), "org.apache.kafka.tools."+class, args...)
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		err = errors.Join(err, errors.New(said.String()))
	}
	return string(out), err
}
