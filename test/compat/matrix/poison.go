package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

func installPoisoned(ctx context.Context, c client, log io.Writer) error {
	return errors.Join(installed(streamsLibs)(ctx, c, log), installed(connectLibs)(ctx, c, log))
}

// runPoisoned stops applications with records that they cannot parse, and erases those. Setting: version, of Connect.
func runPoisoned(ctx context.Context, j *job) ([]result, error) {
	modern, err := newModernClient(j)
	if err != nil {
		return nil, err
	}
	defer modern.Close()
	p := poisoned{&shapeBuilder{job: j, modern: modern}}
	return runChecksWithin(ctx, j, 2*caseLimit, []check{{"streams", p.streams}, {"connect", p.connect}}), nil
}

type poisoned struct{ *shapeBuilder }

// poisonedOffsets are those that fill writes no number to: inside a batch, two whole batches, and the end of the log.
var poisonedOffsets = []int64{1, 3, 4, 6}

func (p poisoned) fill(ctx context.Context, topic string) error {
	err := createTopic(ctx, p.job, topic, 1, nil)
	for batch := range strings.FieldsSeq("0,poison,1 poison poison 2 poison") {
		err = errors.Join(err, p.modern.write(ctx, topic, 0, strings.Split(batch, ",")))
	}
	return err
}

// eraseBehind erases the last record that a running application has read, and writes the next.
func (p poisoned) eraseBehind(ctx context.Context, topic string) error {
	return errors.Join(p.erase(ctx, topic, 5), p.modern.write(ctx, topic, 0, []string{"3"}))
}

func (p poisoned) streams(ctx context.Context) error {
	const topic = "summed"
	libs, err := streamsLibs(ctx, p.job.client, p.job.log)
	if err != nil {
		return err
	}
	java, _, err := compiledJavaWith(ctx, p.job, "Sums", libs)
	if err = errors.Join(err, p.fill(ctx, topic)); err != nil {
		return err
	}
	run := func(use func(*bufio.Scanner) error) error {
		cmd := kafka.Command(ctx, java.Path, slices.Concat(java.Args[1:], []string{p.job.bootstrap(), topic, p.job.dir})...)
		cmd.Stderr = p.job.log
		return withLines(cmd, use)
	}
	err = run(func(lines *bufio.Scanner) error { return awaitLine(lines, "failed: NumberFormatException") })
	if err = errors.Join(err, p.erase(ctx, topic, poisonedOffsets...)); err != nil {
		return err
	}
	return run(func(lines *bufio.Scanner) error {
		return errors.Join(awaitLine(lines, "0+1+2"), p.eraseBehind(ctx, topic), awaitLine(lines, "0+1+2+3"), p.modern.awaitCommitted(ctx, topic, 8))
	})
}

func awaitLine(lines *bufio.Scanner, want string) error {
	var others []string
	for lines.Scan() {
		if lines.Text() == want {
			return nil
		}
		others = append(others, lines.Text())
	}
	return fmt.Errorf("the program printed %q, but not %q", others, want)
}

func (p poisoned) connect(ctx context.Context) error {
	const topic = "sunk"
	libs, err := connectLibs(ctx, p.job.client, p.job.log)
	w := &connectWorker{job: p.job, libs: libs}
	defer w.kill()
	if err = errors.Join(err, p.fill(ctx, topic), w.prepare()); err != nil {
		return err
	}
	err = errors.Join(w.start(ctx), w.connect(ctx, "sink", "org.apache.kafka.connect.file.FileStreamSinkConnector", "topics="+topic,
		"file="+w.path("out"), "value.converter=org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable=false"))
	if err != nil {
		return err
	}
	awaitFile := func(count int) error {
		return eventually(ctx, func() error {
			out, err := os.ReadFile(w.path("out"))
			return errors.Join(err, inSequence(strings.Fields(string(out)), count))
		})
	}
	return errors.Join(eventually(ctx, func() error { return w.hasFailedInConverter(ctx, "sink") }), p.erase(ctx, topic, poisonedOffsets...),
		w.ask(ctx, http.MethodPost, "/connectors/sink/tasks/0/restart", nil), awaitFile(3), p.eraseBehind(ctx, topic), awaitFile(4),
		p.modern.awaitCommitted(ctx, "connect-sink", 8))
}

func (w *connectWorker) hasFailedInConverter(ctx context.Context, connector string) error {
	status, err := w.answer(ctx, http.MethodGet, "/connectors/"+connector+"/tasks/0/status", nil)
	if err == nil && !strings.Contains(status, "JsonConverter") {
		err = fmt.Errorf("the task has not failed in its converter: %s", status)
	}
	return err
}
