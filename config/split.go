package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"
)

// WithoutController returns the configuration of the broker of a combined node whose controller runs in another process.
// Unlike a configured broker, it may have the id of a voter.
func (c *Config) WithoutController() *Config {
	split := *c
	split.brokerHalf = true
	next, _ := split.rebuild(c.layers.dynamicDefault, c.layers.dynamic) // the same settings have passed before
	return next
}

func (n *Node) dropController() {
	n.dialProtocol = n.Protocol(n.ControllerListeners[0])
	n.Controller, n.Standalone, n.AdvertisedControllers = false, false, nil
	n.Listeners = slices.DeleteFunc(n.Listeners, n.isController)
}

// ControllerProperties returns a properties file with which Apache Kafka runs only the controller of this combined node, in
// dir. o names the sources that c was loaded from. References to config providers stay unresolved, so their secrets stay out of it.
func (c *Config) ControllerProperties(o Options, dir string) ([]byte, error) {
	l := newLoader()
	if err := l.readSources(o); err != nil {
		return nil, err
	}
	settings := l.layers.static
	settings["process.roles"], settings["log.dirs"] = "controller", dir
	for _, key := range []string{"log.dir", "metadata.log.dir", "cordoned.log.dirs"} {
		delete(settings, key)
	}
	for _, key := range []string{"listeners", "advertised.listeners", "early.start.listeners"} {
		kept := slices.DeleteFunc(c.list(key), func(entry string) bool {
			name, _, _ := strings.Cut(entry, "://")
			return !slices.Contains(c.Node.ControllerListeners, strings.ToUpper(name))
		})
		if settings[key] = strings.Join(kept, ","); len(kept) == 0 {
			delete(settings, key)
		}
	}
	text := fmt.Appendf(nil, "# The controller of node %d, written by kbroker takeover split.\n", c.Node.ID)
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		text = fmt.Appendf(text, "%s=%s\n", escapeProperty(key, `\ =:#!`), escapeProperty(settings[key], `\`))
	}
	return text, nil
}

// escapeProperty writes text in ASCII, because Kafka reads its file as ISO-8859-1. The properties library would lose characters
// above U+FFFF.
func escapeProperty(text, special string) string {
	var b strings.Builder
	for i, unit := range utf16.Encode([]rune(text)) {
		switch {
		case unit < ' ' || unit > '~' || i == 0 && unit == ' ':
			fmt.Fprintf(&b, `\u%04x`, unit)
		case strings.ContainsRune(special, rune(unit)):
			b.WriteString(`\` + string(rune(unit)))
		default:
			b.WriteByte(byte(unit))
		}
	}
	return b.String()
}
