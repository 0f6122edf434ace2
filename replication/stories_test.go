package replication_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/story"
)

// TestStories plays the files in testdata/stories. The README there explains their commands and their output.
func TestStories(t *testing.T) {
	rules := []string{"leader-epochs", "epoch-start", "waiting-for-joiners", "waiting-for-the-controller", "min-insync", "incarnations", "leader-check"}
	story.Run(t, rules, func(t *testing.T, without string) story.World { return newCluster(t, without) })
}

// Do implements story.World.
func (c *cluster) Do(verb string, args []string) {
	switch verb {
	case "write":
		c.write(args)
	case "fetch":
		for _, id := range args {
			require.True(c.t, c.fetch(c.broker(id)), "broker %s sends no request", id)
		}
	case "lose-response":
		b := c.broker(args[0])
		b.losesResponse = true
		require.True(c.t, c.fetch(b))
	case "replicate":
		c.replicate()
	case "wait":
		time.Sleep(lagTime + time.Second)
		c.propose(c.tracker.Tick(c.leader.log.LogEndOffset(), time.Now()))
	case "stop":
		c.broker(args[0]).stop()
	case "start":
		c.broker(args[0]).start()
	case "elect":
		winner := c.broker(args[0])
		if len(args) == 3 && !c.isElectable(winner) { // elect 3 or 1
			winner = c.broker(args[2])
		}
		c.elect(winner, slices.Contains(args, "unclean"))
	case "delay":
		require.Contains(c.t, []string{"proposals", "answers"}, args[0])
		c.delayed = args[0]
	case "deliver":
		c.delayed = ""
		c.propose(c.tracker.Pending())
	case "replace-disk":
		c.replaceDisk(c.broker(args[0]))
	case "delete-records":
		c.deletedBelow = c.number(args[0])
		require.NoError(c.t, c.leader.log.SetLogStartOffset(c.deletedBelow))
	case "lose-from":
		c.leader.damaged = true
		require.NoError(c.t, c.leader.log.Truncate(c.number(args[0])))
	case "skip":
		c.leader.damaged, c.leader.skips = true, c.number(args[0])
	default:
		c.t.Fatalf("there is no command %q", verb)
	}
	c.settle()
}

func (c *cluster) number(word string) int64 {
	n, err := strconv.ParseInt(word, 10, 64)
	require.NoError(c.t, err)
	return n
}

func (c *cluster) broker(word string) *broker { return c.brokers[c.number(word)-1] }

// Show implements story.World.
func (c *cluster) Show() string {
	var out strings.Builder
	for _, event := range c.events {
		fmt.Fprintln(&out, event)
	}
	c.events = nil
	fmt.Fprintf(&out, "epoch %d, ISR %v", c.epoch, c.inSync)
	if !slices.Equal(c.tracker.ISR(), c.inSync) {
		fmt.Fprintf(&out, ", the leader knows %v", c.tracker.ISR())
	}
	fmt.Fprintf(&out, ", acknowledged %v\n", c.acknowledged)
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "BROKER\tHW\tRECORDS")
	for _, b := range c.brokers {
		fmt.Fprintf(table, "%d%s\t%d\t%s\n", b.id, b.role(), b.log.HighWatermark(), describe(b.records()))
	}
	table.Flush()
	return out.String()
}

func (b *broker) role() string {
	switch {
	case b.fetchers == nil:
		return " stopped"
	case b == b.c.leader:
		return " leader"
	}
	return ""
}

// describe shows records, and the leader epoch wherever it changes.
func describe(records []entry) string {
	var words []string
	for i, r := range records {
		if i == 0 || records[i-1].epoch != r.epoch {
			words = append(words, fmt.Sprintf("(epoch %d)", r.epoch))
		}
		words = append(words, r.String())
	}
	if words == nil {
		return "-"
	}
	return strings.Join(words, " ")
}

// Faults implements story.World. A consumer may have read anything below a high watermark, from the leader or from a follower.
func (c *cluster) Faults() (faults []string) {
	for _, r := range c.acknowledged {
		has := func(b *broker) bool { return slices.Contains(b.records(), r) }
		switch {
		case r.offset < c.deletedBelow:
		case !slices.ContainsFunc(c.brokers, has):
			faults = append(faults, fmt.Sprintf("%v was acknowledged, and no replica has it", r))
		case !has(c.leader) && !c.leader.damaged:
			faults = append(faults, fmt.Sprintf("%v was acknowledged, and the leader lacks it", r))
		}
	}
	for _, b := range c.brokers {
		if b.fetchers == nil || b.matchedIn != c.epoch {
			continue
		}
		own := b.records()
		for _, r := range c.leader.records() {
			if r.offset >= b.log.LogStartOffset() && r.offset < b.log.HighWatermark() && !slices.Contains(own, r) {
				faults = append(faults, fmt.Sprintf("broker %d serves its log up to offset %d without %v", b.id, b.log.HighWatermark(), r))
			}
		}
	}
	return faults
}
