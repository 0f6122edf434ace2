package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// parseIDs reads numbers that are not negative. Each text may hold several, separated by commas.
func parseIDs(noun string, texts ...string) ([]int32, error) {
	var ids []int32
	for _, text := range texts {
		for field := range strings.SplitSeq(text, ",") {
			n, err := strconv.ParseInt(strings.TrimSpace(field), 10, 32)
			if err != nil || n < 0 {
				return nil, command.Usagef("%q is no %s", field, noun)
			}
			ids = append(ids, int32(n))
		}
	}
	return ids, nil
}

// partitionsForm is the syntax of a partitionSelection.
const partitionsForm = "TOPIC[:PARTITION,...]"

// partitionSelection holds partition numbers by topic. A nil list means all of the topic.
type partitionSelection map[string][]int32

func parseSelection(texts []string) (partitionSelection, error) {
	selection := partitionSelection{}
	for _, text := range texts {
		topic, list, some := strings.Cut(text, ":")
		if !some {
			selection[topic] = nil
			continue
		}
		numbers, err := parseIDs("partition", list)
		if err != nil {
			return nil, command.Usagef("%q: %v", text, err)
		}
		if earlier, named := selection[topic]; !named || earlier != nil {
			selection[topic] = append(earlier, numbers...)
		}
	}
	return selection, nil
}

// resolve checks that the partitions exist. An empty selection means those of all topics.
func (s partitionSelection) resolve(ctx context.Context, a *admin.Client) (kadm.TopicsSet, error) {
	topics, err := admin.MustExist(ctx, a.Kadm, lists.SortedKeys(s)...)
	if err != nil {
		return nil, err
	}
	var set kadm.TopicsSet
	for _, t := range topics {
		numbers := s[t.Topic]
		if numbers == nil {
			numbers = t.Partitions.Numbers()
		}
		for _, p := range numbers {
			if _, ok := t.Partitions[p]; !ok {
				return nil, fmt.Errorf("topic %s has no partition %d; it has %s", t.Topic, p, output.Plural(len(t.Partitions), "partition"))
			}
		}
		set.Add(t.Topic, numbers...)
	}
	return set, nil
}

// askAbout is ask for a command that takes partitions in partitionsForm.
func askAbout(
	ctx context.Context, r *command.Remote, texts []string, fn func(context.Context, *admin.Client, kadm.TopicsSet) error,
) error {
	selection, err := parseSelection(texts)
	if err != nil {
		return err
	}
	return r.Ask(ctx, func(ctx context.Context, a *admin.Client) error {
		set, err := selection.resolve(ctx, a)
		if err != nil {
			return err
		}
		return fn(ctx, a, set)
	})
}

// showChanged reports the partitions that a change succeeded for, and returns the change's error. field names them in JSON.
func showChanged(r *command.Remote, field, sentence string, partitions []string, err error) error {
	switch {
	case len(partitions) == 0 && err != nil:
		return err
	case r.JSON:
		return errors.Join(err, output.WriteJSON(r.Out, map[string]any{field: partitions}))
	case len(partitions) == 0:
		return output.Say(r.Out, "nothing to change")
	}
	return errors.Join(err, output.Say(r.Out, "%s %s", sentence, admin.AbridgePartitions(partitions)))
}

// eachNode makes c a command that applies a change to each node id among its arguments, and stops at the first failure. field
// names the changed nodes in JSON, and sentence is the format of a line about one.
func eachNode(
	r *command.Remote, c *cobra.Command, field, sentence string, change func(*admin.Client, context.Context, int32) error,
) *cobra.Command {
	c.Args = command.Args(1, -1, "node ids")
	c.RunE = func(c *cobra.Command, texts []string) error {
		ids, err := parseIDs("node id", texts...)
		if err != nil {
			return err
		}
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) (err error) {
			done := 0
			for ; done < len(ids) && err == nil; done++ {
				if err = change(a, ctx, ids[done]); err != nil {
					break
				}
				if !r.JSON {
					err = output.Say(r.Out, sentence, ids[done])
				}
			}
			if r.JSON {
				return errors.Join(err, output.WriteJSON(r.Out, map[string]any{field: ids[:done]}))
			}
			return err
		})
	}
	return c
}

// plainFlagError replaces the text of Go's parsers with what the flag wants.
func plainFlagError(err error) error {
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	var want string
	switch kind := invalid.GetFlag().Value.Type(); {
	case errors.Is(err, strconv.ErrRange):
		want = "a smaller number"
	case kind == "duration":
		want = "a time with its unit, such as 30s or 5m"
	case kind == "bool":
		want = "true or false"
	case strings.Contains(kind, "int"):
		want = "a whole number"
	default:
		return fmt.Errorf("--%s %q: %w", invalid.GetFlag().Name, invalid.GetValue(), invalid.Unwrap())
	}
	return fmt.Errorf("--%s %q: want %s", invalid.GetFlag().Name, invalid.GetValue(), want)
}
