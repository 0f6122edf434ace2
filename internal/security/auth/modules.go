package auth

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/security/auth/jaas"
)

// loginModule is a JAAS module and the key or file that it comes from.
type loginModule struct {
	jaas.Module
	origin string
}

// module finds the JAAS module of the mechanism. Without any, it returns an empty module whose origin is the key to set.
// As in Kafka, a listener's sasl.jaas.config counts only with the full prefix.
func (s settings) module(class string) (loginModule, error) {
	key := s.prefixes[0] + jaasKey
	if value := s.value(key); value != nil && strings.TrimSpace(*value) != "" {
		m, err := jaas.ParseValue(*value)
		if err != nil {
			return loginModule{}, fmt.Errorf("%s: %w", key, err)
		}
		return loginModule{m, key}, nil
	}
	properties := javaProperties()
	// Java takes a URL as well, and a second '=' to mean that no other file is read.
	path := strings.TrimPrefix(strings.TrimPrefix(properties["java.security.auth.login.config"], "="), "file:")
	if path == "" {
		return loginModule{origin: key}, nil
	}
	sections, err := readJAASFile(path)
	if err != nil {
		return loginModule{}, fmt.Errorf("JAAS file %s (java.security.auth.login.config in KAFKA_OPTS): %w", path, err)
	}
	for _, name := range s.sections {
		if modules := sections[name]; len(modules) > 0 {
			m := modules[max(0, slices.IndexFunc(modules, func(m jaas.Module) bool { return m.Class == class }))]
			found := loginModule{m, "section " + name + " of " + path}
			return found, found.expand(properties)
		}
	}
	return loginModule{origin: key}, nil
}

func readJAASFile(path string) (map[string][]jaas.Module, error) {
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	return jaas.ParseFile(text)
}

func readText(path string) (string, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	return config.DecodeText(content)
}

var propertyReference = regexp.MustCompile(`\$\{[^}]+\}`)

// javaProperties returns the system properties that Kafka's start scripts would pass to Java. The last one of a name wins.
func javaProperties() map[string]string {
	properties := map[string]string{"/": string(os.PathSeparator), "user.home": os.Getenv("HOME")}
	maps.Copy(properties, config.JavaProperties(os.Getenv("JAVA_TOOL_OPTIONS")+" "+os.Getenv("KAFKA_OPTS")))
	return properties
}

// expand replaces ${name} in the options of a JAAS file, as Java does. An unknown name is an error, because the reference
// itself would otherwise become a password.
func (m loginModule) expand(properties map[string]string) (err error) {
	for key, value := range m.Options {
		m.Options[key] = propertyReference.ReplaceAllStringFunc(value, func(reference string) string {
			v, ok := properties[reference[2:len(reference)-1]]
			if !ok {
				err = fmt.Errorf("%s: option %s refers to a ${property} that is not set: add -Dproperty=value to KAFKA_OPTS", m.origin, key)
			}
			return v
		})
	}
	return err
}

// withPrefix returns the options whose names have a prefix, by the rest of their names.
func (m loginModule) withPrefix(prefix string) map[string]string {
	found := map[string]string{}
	for option, value := range m.Options {
		if name, ok := strings.CutPrefix(option, prefix); ok {
			found[name] = value
		}
	}
	return found
}

func (m loginModule) duration(option, fallback string, unit time.Duration) (time.Duration, error) {
	n, err := strconv.ParseUint(cmp.Or(m.Options[option], fallback), 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%s: %s must be a whole number that is not negative", m.origin, option)
	}
	return time.Duration(n) * unit, nil
}
