package hostname

import (
	"slices"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Registered returns the listeners that an image has for a node, the broker's first.
func Registered(img *metadata.Image, node int32) (listeners []metadata.Listener) {
	if b := img.Broker(node); b != nil {
		listeners = append(listeners, b.Listeners...)
	}
	for _, c := range img.Controllers() {
		if c.Member.Node() == node {
			listeners = append(listeners, c.Listeners...)
		}
	}
	return listeners
}

// withoutHost returns the names of the listeners for which the package config has filled in the machine's name.
func withoutHost(cfg *config.Config) (names []string) {
	n := &cfg.Node
	if n.Broker {
		for _, l := range n.Advertised {
			if configuredHost(cfg, l.Name) == "" {
				names = append(names, l.Name)
			}
		}
	}
	if n.Controller {
		for _, l := range n.ControllerEndpoints() {
			if configuredHost(cfg, l.Name) != l.Host { // Unlike a broker, a controller also replaces 0.0.0.0.
				names = append(names, l.Name)
			}
		}
	}
	return names
}

// configuredHost reads the host of a listener from the text of the settings, which config has checked.
func configuredHost(cfg *config.Config, listener string) string {
	for _, text := range []*string{cfg.Value("advertised.listeners"), cfg.Value("listeners")} {
		if text == nil {
			continue
		}
		for entry := range strings.SplitSeq(*text, ",") {
			name, address, _ := strings.Cut(strings.TrimSpace(entry), "://")
			if strings.EqualFold(name, listener) {
				return strings.Trim(address[:strings.LastIndexByte(address, ':')], "[]")
			}
		}
	}
	return ""
}

// Apply returns a copy of the configuration in which the listeners without a host have the chosen name.
func (c *Choice) Apply(cfg *config.Config) *config.Config {
	if c == nil || cfg == nil || c.state.Name == c.state.Machine {
		return cfg
	}
	rename := func(listeners []config.Listener) []config.Listener {
		for i, l := range listeners {
			if slices.Contains(c.listeners, l.Name) {
				listeners[i].Host = c.state.Name
			}
		}
		return listeners
	}
	named := *cfg
	named.Node.Advertised = rename(slices.Clone(cfg.Node.Advertised))
	named.Node.AdvertisedControllers = rename(cfg.Node.ControllerEndpoints())
	named.HTTP.ConsoleHosts = append(slices.Clone(cfg.HTTP.ConsoleHosts), c.state.Machine) // Browsers may use either name.
	return &named
}
