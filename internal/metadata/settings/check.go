package settings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Stores are the key stores and trust stores of a node's listeners.
type Stores interface {
	// CheckStores returns an error unless the stores of the affected listeners would open with cfg.
	CheckStores(cfg *config.Config, affected func(listener string) bool) error
	// Reload reads the stores again.
	Reload()
}

// Checker checks changes of a broker's configs against its own settings before they go to the controller.
type Checker struct {
	Settings *Effective
	Stores
}

// Check implements api.BrokerConfigs.
func (c Checker) Check(resource string, ops []config.Op, replace bool) error {
	const prefix = "listener.name."
	img, cfg := c.Settings.newest(), c.Settings.Current()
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
	proposed, _ := ResolveWith(c.Settings.static, img, next) // the new values were validated above
	err = c.CheckStores(proposed, func(listener string) bool {
		return touches(prefix + strings.ToLower(listener) + ".ssl.")
	})
	if err != nil {
		return fmt.Errorf("%w: %w", err, kerr.InvalidRequest)
	}
	return nil
}
