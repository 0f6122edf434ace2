package node

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

// brokerConfigs checks changes of this broker's configs against its own settings before they go to the controller.
type brokerConfigs struct{ n *Node }

// Check implements api.BrokerConfigs.
func (b brokerConfigs) Check(resource string, ops []config.Op, replace bool) error {
	const prefix = "listener.name."
	img, cfg := b.n.broker.Image(), b.n.cfg.Load()
	current := img.Config(metadata.ResourceBroker, resource)
	base, touched := current, []string(nil)
	if replace {
		base, touched = nil, slices.Collect(maps.Keys(current))
	}
	for _, op := range ops {
		touched = append(touched, op.Name)
	}
	touches := func(prefix string) bool {
		return slices.ContainsFunc(touched, func(key string) bool { return strings.HasPrefix(key, prefix) })
	}
	next, err := cfg.Alter(config.ResourceBroker, base, ops)
	if err == nil {
		err = cfg.ValidateBrokerChange(current, next, resource != "")
	}
	if err != nil || resource == "" || !touches(prefix) { // stores cannot be set for all brokers
		return err
	}
	proposed, _ := b.n.o.Config.WithDynamic(img.Config(metadata.ResourceBroker, ""), next) // the new values were validated above
	err = b.n.certificates.check(proposed, func(listener string) bool { return touches(prefix + strings.ToLower(listener) + ".ssl.") })
	if err != nil {
		return fmt.Errorf("%w: %w", err, kerr.InvalidRequest)
	}
	return nil
}

// Reload implements api.BrokerConfigs.
func (b brokerConfigs) Reload() { b.n.certificates.reload() }
