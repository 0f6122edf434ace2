package holder

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Clusters that share a store may be unable to reach each other, so they signal through it. One that has tiered topics keeps
// rewriting an object, which shows that it runs. One that takes partitions away rewrites the other's mark, which that one watches.

const (
	// The signals follow remote.log.manager.task.interval.ms within these bounds.
	shortestPulse, longestPulse = time.Second, 10 * time.Second
	// missedPulses is how many must fail to appear before a cluster counts as stopped.
	missedPulses = 3
	// longSilence is far more than clocks differ. A cluster that has written nothing for so long need not be watched.
	longSilence = time.Hour
	// longestWatch is for a cluster without a pulse.
	longestWatch  = 2 * time.Minute
	maxPulseBytes = 1 << 10
)

// PulseKey returns the key of the object that a running cluster keeps rewriting.
func PulseKey(owner model.UUID) string { return ClusterPrefix(owner) + "alive" }

// pulse is the content of that object.
type pulse struct {
	Written    time.Time `json:"written"`
	IntervalMs int64     `json:"intervalMs"`
}

func pulseInterval(wanted time.Duration) time.Duration {
	return min(max(wanted, shortestPulse), longestPulse)
}

// RunSignals shows that the cluster runs and watches its mark, until ctx ends. It calls notified when another cluster may have
// taken partitions over. A failed request is left to Run, which reports the store.
func (h *Holder) RunSignals(ctx context.Context, notified func()) {
	var seen objectstore.Version
	interval := pulseInterval(h.o.Config.Tier.TaskInterval)
	for h.loops.Sleep(ctx, interval, nil) {
		img, s := h.o.Image(), h.state.Load()
		if !h.Ready() || img.TierStore().ReadOnly() || !img.HasTieredTopics() {
			continue
		}
		if info, err := h.Head(ctx, MarkKey(s.owner)); err == nil {
			if info.Version != cmp.Or(seen, s.markVersion) {
				notified()
			}
			seen = info.Version
		}
		if h.writesPulse(img) {
			content, _ := json.Marshal(pulse{time.Now(), interval.Milliseconds()})
			_, _ = h.Put(ctx, PulseKey(s.owner), objectstore.Bytes(content), objectstore.Condition{})
		}
	}
}

func (h *Holder) writesPulse(img *metadata.Image) bool {
	for b := range img.Brokers() {
		if b.Eligible() {
			return b.ID == h.o.Config.Node.ID
		}
	}
	return false
}

// Notify has the brokers of a cluster read their manifests again.
func Notify(ctx context.Context, s objectstore.Store, owner model.UUID) error {
	_, err := s.Put(ctx, MarkKey(owner), markContent(), objectstore.Condition{})
	return err
}

// SignOfLife watches another cluster, and returns the key of an object that it has written meanwhile, or an empty string. A cluster
// at kbroker.version 3 has no pulse, so only its backup and the manifests with the given keys can show it.
func SignOfLife(ctx context.Context, s objectstore.Store, cfg *config.Tier, owner model.UUID, manifests []string) (string, error) {
	var last pulse
	content, _, err := objectstore.ReadAll(ctx, s, PulseKey(owner), maxPulseBytes)
	if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
		return "", err
	}
	keys, watch := []string{PulseKey(owner)}, watchWithoutPulse(cfg)
	if json.Unmarshal(content, &last) == nil {
		watch = missedPulses * pulseInterval(time.Duration(last.IntervalMs)*time.Millisecond)
		if time.Since(last.Written) > longSilence { // it may run, but cannot reach the store or has no tiered topic
			return "", nil
		}
	}
	keys = append(keys, manifests...)
	return firstWritten(ctx, watch, func() (map[string]objectstore.Version, error) { return clusterVersions(ctx, s, owner, keys) })
}

// SignOfLifeIn is SignOfLife for a cluster that has the owner id of this one, so that only some manifests can show it.
func SignOfLifeIn(ctx context.Context, s objectstore.Store, cfg *config.Tier, manifests []string) (string, error) {
	return firstWritten(ctx, watchWithoutPulse(cfg), func() (map[string]objectstore.Version, error) { return versions(ctx, s, manifests) })
}

func watchWithoutPulse(cfg *config.Tier) time.Duration {
	return min(max(0, cfg.BackupInterval)+pulseInterval(cfg.TaskInterval), longestWatch)
}

// firstWritten returns a key that appears or changes within some time, or an empty string.
func firstWritten(ctx context.Context, watch time.Duration, look func() (map[string]objectstore.Version, error)) (string, error) {
	before, err := look()
	for i := 0; i < missedPulses && err == nil && loop.Sleep(ctx, watch/missedPulses, nil); i++ {
		var after map[string]objectstore.Version
		after, err = look()
		for _, key := range lists.SortedKeys(after) {
			if version, known := before[key]; err == nil && (!known || version != after[key]) {
				return key, nil
			}
		}
	}
	return "", cmp.Or(err, ctx.Err())
}

// versions returns the versions of those keys that exist.
func versions(ctx context.Context, s objectstore.Store, keys []string) (map[string]objectstore.Version, error) {
	found := map[string]objectstore.Version{}
	for _, key := range keys {
		if info, err := s.Head(ctx, key); err == nil {
			found[key] = info.Version
		} else if !errors.Is(err, objectstore.ErrNotFound) {
			return nil, err
		}
	}
	return found, nil
}

// clusterVersions adds empty versions for the other objects of a cluster, which never change.
func clusterVersions(ctx context.Context, s objectstore.Store, owner model.UUID, keys []string) (map[string]objectstore.Version, error) {
	found, err := versions(ctx, s, keys)
	if err != nil {
		return nil, err
	}
	return found, objectstore.Walk(ctx, s, objectstore.Query{Prefix: ClusterPrefix(owner)}, func(page objectstore.Page) error {
		for _, o := range page.Objects {
			if _, known := found[o.Key]; !known {
				found[o.Key] = ""
			}
		}
		return nil
	})
}
