package takeover

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli/command"
)

// keepKafkasFlushes writes Kafka's default down for the cluster, so that the end of a takeover does not slow its producers unannounced.
// If a broker has a value of its own, that default would override it and sync less than before, so the cluster is left as it is.
func keepKafkasFlushes(ctx context.Context, r *command.Remote, a *admin.Client) error {
	given, err := admin.FlushMessagesOfBrokers(ctx, a)
	if err != nil {
		return err
	}
	for _, value := range lists.SortedKeys(given) {
		if value != "" && value != admin.Unsynced {
			r.Progressf("broker %d has %s=%s, which stays; with it, every write is synced to disk once you have run 'kbroker feature upgrade'; "+
				"see 'kbroker docs operate/syncs'", given[value], admin.FlushMessagesDefault, value)
			return nil
		}
	}
	if err := a.AlterConfig(ctx, kmsg.ConfigResourceTypeBroker, "", admin.SetConfig(admin.FlushMessagesDefault, admin.Unsynced)); err != nil {
		return err
	}
	r.Progressf("writes stay unsynced, as in Apache Kafka; to have them survive a power failure, finish the takeover and run "+
		"'kbroker config alter broker default --delete %s'", admin.FlushMessagesDefault)
	return nil
}
