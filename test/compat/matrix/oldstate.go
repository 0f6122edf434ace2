package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

func streamsLibs(ctx context.Context, _ client, _ io.Writer) (string, error) {
	return kafka.InstallStreams(ctx, kafka.DefaultVersion)
}

// runOldState lets Kafka Streams return with a state directory that has missed a tombstone. The broker resets a KTable with
// exactly-once by itself, and the global tables of the applications whose ids begin with "named". The last one shows that the key would stay
// without that.
func runOldState(ctx context.Context, j *job) ([]result, error) {
	libs, err := streamsLibs(ctx, j.client, j.log)
	if err != nil {
		return nil, err
	}
	java, _, err := compiledJavaWith(ctx, j, "OldState", libs)
	if err != nil {
		return nil, err
	}
	properties := strings.Join(append(j.javaLogin(clientUser, ""), "bootstrap.servers="+j.bootstrap()), "\n")
	expect := func(application, kind, want string) func(context.Context) error {
		args := slices.Concat([]string{"-Djava.io.tmpdir=" + j.dir}, java.Args[1:], []string{application, kind, j.dir, properties})
		return func(ctx context.Context) error {
			out, err := kafka.Output(kafka.Command(ctx, java.Path, args...), j.log)
			_, got, _ := strings.Cut(out, "\ntable: ")
			if got, _, _ = strings.Cut(got, "\n"); err == nil && got != want {
				err = fmt.Errorf("the table is %q, want %q", got, want)
			}
			return err
		}
	}
	return runChecks(ctx, j, []check{
		{"a KTable with exactly-once is rebuilt", expect("table", "KTable", "{a=1, b=1, c=1}")},
		{"a GlobalKTable is rebuilt", expect("named-global", "GlobalKTable", "after a restart: {a=1, b=1, c=1}")},
		{"an application that is not named keeps the key", expect("other", "GlobalKTable", "{a=1, b=1, c=1, deleted=1}")},
	}), nil
}
