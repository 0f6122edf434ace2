package admin

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A cluster opts out of syncs by setting FlushMessagesDefault to Kafka's own default, which is Unsynced.
const (
	FlushMessagesDefault = "log.flush.interval.messages"
	Unsynced             = "9223372036854775807"
)

// FlushMessagesOfBrokers returns the brokers' values of FlushMessagesDefault, with the id of a broker that has each. The value is empty
// for a broker on which nobody has set it.
func FlushMessagesOfBrokers(ctx context.Context, c *Client) (map[string]int32, error) {
	brokers, err := c.Kadm.ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	given := map[string]int32{}
	for _, b := range brokers {
		entries, err := c.Config(ctx, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(b.NodeID)), FlushMessagesDefault)
		if err != nil {
			return nil, fmt.Errorf("%s cannot be read: %w", FlushMessagesDefault, err)
		}
		for _, e := range entries {
			if e.Source == kmsg.ConfigSourceDefaultConfig {
				e.Value = nil
			}
			given[OrEmpty(e.Value)] = b.NodeID
		}
	}
	return given, nil
}
