package admin

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A cluster opts out of syncs by setting FlushMessagesDefault to Kafka's own default, which is Unsynced.
const (
	FlushMessagesDefault = "log.flush.interval.messages"
	Unsynced             = "9223372036854775807"
)

// FlushMessagesOfBrokers returns the brokers' values of FlushMessagesDefault, with the id of a broker that has each. The value is empty
// for a broker on which nobody has set it. It fails only if no broker answers.
func FlushMessagesOfBrokers(ctx context.Context, c *Client) (map[string]int32, error) {
	brokers, err := c.Kadm.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	entries, errs := make([][]ConfigEntry, len(brokers)), make([]error, len(brokers))
	var asking sync.WaitGroup
	for i, b := range brokers {
		asking.Go(func() {
			entries[i], errs[i] = c.Config(ctx, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(b.NodeID)), FlushMessagesDefault)
		})
	}
	asking.Wait()
	values := map[string]int32{}
	for i, b := range brokers {
		if errs[i] != nil {
			Lackf(c, "%s of broker %d is unknown: %v", FlushMessagesDefault, b.NodeID, errs[i])
		}
		for _, e := range entries[i] {
			if e.Source == kmsg.ConfigSourceDefaultConfig {
				e.Value = nil
			}
			values[OrEmpty(e.Value)] = b.NodeID
		}
	}
	if len(values) == 0 {
		return nil, fmt.Errorf("no broker tells its %s: %w", FlushMessagesDefault, errors.Join(errs...))
	}
	return values, nil
}
