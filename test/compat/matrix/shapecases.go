package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	readCommitted, readUncommitted = "read_committed", "read_uncommitted"
	// shapeLimit bounds one consumer.
	shapeLimit = 40 * time.Second
	// commitPatience is how long a consumer that has committed its last record may take to commit the offsets after it.
	commitPatience = 2 * time.Second
)

func installReaders(ctx context.Context, c client, log io.Writer) error {
	for name, r := range c.Readers {
		if _, err := readerDrivers[r.Driver].install(ctx, client{With: r.With}, log); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// runShapes builds all shapes once. Each of the client's readers is a case, which reads them all.
func runShapes(ctx context.Context, j *job) ([]result, error) {
	modern, err := newModernClient(j)
	if err != nil {
		return nil, err
	}
	defer modern.Close()
	limited, cancel := context.WithTimeout(ctx, caseLimit)
	defer cancel()
	builder, shapes := &shapeBuilder{job: j, modern: modern}, j.client.shapes()
	if err := builder.plantMirrored(limited); err != nil {
		return nil, err
	}
	if err := forShapes(shapes, len(shapes), func(s shape) error { return builder.build(limited, s) }); err != nil {
		return nil, err
	}
	var list []check
	for _, name := range slices.Sorted(maps.Keys(j.client.Readers)) {
		c := &shapeCase{name: name, reader: j.client.Readers[name], job: *j, modern: modern}
		list = append(list, check{name, c.run})
	}
	return runChecksWithin(ctx, j, time.Duration(len(shapes))*shapeLimit, list), nil
}

// forShapes calls fn with every shape, some at a time, and returns all errors.
func forShapes(shapes []shape, atOnce int, fn func(shape) error) error {
	errs := make([]error, len(shapes))
	var running errgroup.Group
	running.SetLimit(atOnce)
	for i, s := range shapes {
		running.Go(func() error {
			if err := fn(s); err != nil {
				errs[i] = fmt.Errorf("%s: %w", s.name, err)
			}
			return nil
		})
	}
	_ = running.Wait() // the errors are in errs
	return errors.Join(errs...)
}

// shapeCase reads the shapes with one reader.
type shapeCase struct {
	reader
	name, home string
	job        job
	modern     *modernClient
	// preparing is held during calls of the driver, which may write files.
	preparing sync.Mutex
}

func (c *shapeCase) run(ctx context.Context) (err error) {
	c.job.client.With = c.With
	if c.job.dir, err = os.MkdirTemp(c.job.dir, c.name); err != nil {
		return err
	}
	if c.home, err = readerDrivers[c.Driver].install(ctx, c.job.client, c.job.log); err != nil {
		return err
	}
	return forShapes(c.job.client.shapes(), 4, func(s shape) error {
		if fault := c.Skips[s.name]; fault != "" {
			fmt.Fprintf(c.job.log, "%s, %s: not run: %s\n", c.name, s.name, fault)
			return nil
		}
		err := c.read(ctx, s, readUncommitted)
		if !c.OneIsolation && strings.Contains(s.writes, "(") {
			err = errors.Join(err, c.read(ctx, s, readCommitted))
		}
		return err
	})
}

// read checks the records of a shape, and that the group gets as far as in the untouched log. Many clients keep a lag behind a
// last marker there too.
func (c *shapeCase) read(ctx context.Context, s shape, isolation string) error {
	want, next := s.remaining()
	if c.Prints != "" {
		want = slices.DeleteFunc(want, func(v string) bool { return v == "" })
	}
	if c.Prints == "table" {
		if isolation == readUncommitted && next < int64(len(s.entries())) {
			return nil // Faust then waits for a record at the last offset, even if that is a marker's.
		}
		want = []string{strings.Join(slices.Sorted(slices.Values(want)), ",")}
	}
	got, lag, err := c.consume(ctx, s, s.name, isolation)
	fmt.Fprintf(c.job.log, "%s, %s, %s: lag %d\n", c.name, s.name, isolation, lag)
	if !slices.Equal(got, want) {
		err = errors.Join(err, fmt.Errorf("it printed %q, want %q", got, want))
	}
	if err == nil && (lag < 0 || lag > 0 && !s.lacksLastRecord(isolation)) {
		if s.isErased() {
			return fmt.Errorf("%s: the lag is %d", isolation, lag)
		}
		var usual int64
		if _, usual, err = c.consume(ctx, s, s.untouched(), isolation); err == nil && (lag < 0 || lag > usual) {
			err = fmt.Errorf("the lag is %d, and %d in the untouched log", lag, usual)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", isolation, err)
	}
	return nil
}

// consume runs a new group until it gets no further. It returns all lines of the driver.
func (c *shapeCase) consume(ctx context.Context, s shape, topic, isolation string) (lines []string, lag int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, shapeLimit)
	defer cancel()
	group := strings.Join([]string{c.name, topic, isolation}, "-")
	c.preparing.Lock()
	cmd, err := (&oldClient{job: &c.job, drive: readerDrivers[c.Driver].drive, home: c.home}).command(ctx, "consume", topic, group)
	c.preparing.Unlock()
	if err != nil {
		return nil, 0, err
	}
	cmd.Env = append(cmd.Env, "COMPAT_ISOLATION="+isolation)
	err = withLines(cmd, func(printed *bufio.Scanner) (err error) {
		if c.Prints != "table" {
			lag, err = c.awaitLag(ctx, s, topic, group)
		} else if printed.Scan() {
			lines = append(lines, printed.Text())
		}
		for cancel(); printed.Scan(); {
			lines = append(lines, printed.Text())
		}
		return err
	})
	return lines, lag, err
}

// awaitLag waits until a group has committed the end, or has come to rest after the last record that remains.
func (c *shapeCase) awaitLag(ctx context.Context, s shape, topic, group string) (lag int64, err error) {
	_, next := s.remaining()
	end, at, since := int64(len(s.entries())), int64(0), time.Now()
	err = eventually(ctx, func() error {
		offsets, err := c.modern.admin.FetchOffsets(ctx, group)
		if o, ok := offsets.Lookup(topic, 0); ok && o.At != at {
			at, since = o.At, time.Now()
		}
		if at == end || at >= next && time.Since(since) > commitPatience {
			return nil
		}
		return errors.Join(err, fmt.Errorf("the group has committed offset %d of %d in %s", at, end, topic))
	})
	return end - at, err
}
