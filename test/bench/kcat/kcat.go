// Package kcat runs the command line of librdkafka as a load. Unlike rdkafka_performance, it gives each record its own key and
// follows a whole topic.
package kcat

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// Install installs kcat unless it is there.
func Install(ctx context.Context) error { return kafka.Needed(ctx, os.Stderr, "kcat -V", "kcat") }

func command(ctx context.Context, broker, topic string, args ...string) *exec.Cmd {
	cmd := kafka.Command(ctx, "kcat", append([]string{"-q", "-b", broker, "-t", topic}, args...)...)
	cmd.Stderr = os.Stderr
	return cmd
}

// Produce sends records with different keys at a steady rate. Apart from the settings, the producer has librdkafka's defaults,
// which include acks=all and linger.ms=5.
func Produce(ctx context.Context, broker, topic string, size, count, perSecond int, settings ...string) error {
	args := []string{"-P", "-K", ":"}
	for _, setting := range settings {
		args = append(args, "-X", setting)
	}
	cmd := command(ctx, broker, topic, args...)
	lines, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	err = cmd.Start()
	if err != nil {
		return err
	}
	value, begin := bytes.Repeat([]byte{'v'}, size), time.Now()
	for i := 0; i < count && err == nil; i++ {
		time.Sleep(time.Until(begin.Add(time.Duration(i) * time.Second / time.Duration(perSecond))))
		_, err = fmt.Fprintf(lines, "%d:%s\n", i, value)
	}
	return errors.Join(err, lines.Close(), cmd.Wait()) // kcat fails if a record was not delivered.
}

// WriteRecords writes a file for ProduceFile, with records that have different keys.
func WriteRecords(path string, size, count int) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	lines, value := bufio.NewWriterSize(f, 1<<20), bytes.Repeat([]byte{'v'}, size)
	for i := range count {
		fmt.Fprintf(lines, "%d:%s\n", i, value)
	}
	return errors.Join(lines.Flush(), f.Sync(), f.Close()) // The disk would otherwise be busy with it during a measurement.
}

// ProduceFile sends the first records of that file as fast as it can, with librdkafka's defaults.
func ProduceFile(ctx context.Context, broker, topic, path string, count int) error {
	return command(ctx, broker, topic, "-P", "-K", ":", "-c", fmt.Sprint(count), "-l", path).Run()
}

// Reader follows all partitions of a topic, with librdkafka's defaults. It prints one byte for each record.
type Reader struct {
	cmd     *exec.Cmd
	printed io.Reader
}

// StartReader begins at the start of the topic.
func StartReader(ctx context.Context, broker, topic string) (*Reader, error) {
	cmd := command(ctx, broker, topic, "-C", "-o", "beginning", "-u", "-f", ".")
	printed, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &Reader{cmd, printed}, cmd.Start()
}

// Await waits for so many more records.
func (r *Reader) Await(records int) error {
	_, err := io.CopyN(io.Discard, r.printed, int64(records))
	if err != nil {
		return fmt.Errorf("kcat has not read all records: %w", err)
	}
	return nil
}

// Close ends the process.
func (r *Reader) Close() {
	_ = r.cmd.Process.Kill() // It may have ended already.
	_ = r.cmd.Wait()         // The error only reports the kill.
}
