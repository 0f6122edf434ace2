package config

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/viper"
)

const (
	overrideOrigin   = "--override"
	propertiesFormat = "properties"
)

// sources layers the static settings with viper: overrides over the environment over the file. Dynamic and topic configs
// stay out of viper, because they follow Kafka's order of synonyms and must be immutable.
type sources struct {
	viper *viper.Viper
	// Viper does not report where a value came from, so these fields track it.
	file       string
	variables  map[string]string // key -> name of the environment variable
	overridden map[string]bool
}

func newSources() sources {
	return sources{
		viper:     viper.NewWithOptions(viper.WithDecoderRegistry(propertiesCodec{})),
		variables: map[string]string{}, overridden: map[string]bool{},
	}
}

// viperKey hides the spelling of a key from viper, which ignores case and treats dots as nesting. Kafka's keys are flat
// and case-sensitive: config.providers must not shadow config.providers.vault.class, and Log.Dirs is not log.dirs.
func viperKey(key string) string { return hex.EncodeToString([]byte(key)) }

// propertiesCodec gives viper the Java properties format, for which it has no decoder.
type propertiesCodec struct{}

// Decoder implements viper.DecoderRegistry.
func (c propertiesCodec) Decoder(string) (viper.Decoder, error) { return c, nil }

// Decode implements viper.Decoder.
func (propertiesCodec) Decode(content []byte, into map[string]any) error {
	props, err := parseProperties(content)
	for key, val := range props {
		into[viperKey(key)] = val
	}
	return err
}

// readFile must be called before setVariable, because it replaces the layer that variables are merged into.
func (s *sources) readFile(path string) error {
	content, err := readSmallFile(path)
	if err != nil {
		return fmt.Errorf("configuration file: %w", err)
	}
	s.file = path
	s.viper.SetConfigType(propertiesFormat)
	err = s.viper.ReadConfig(bytes.NewReader(content))
	if parse, ok := errors.AsType[viper.ConfigParseError](err); ok {
		err = parse.Unwrap()
	}
	if err != nil {
		return fmt.Errorf("configuration file %s: %w", path, err)
	}
	return nil
}

// setVariable lays an environment variable over the file; an empty value counts. It cannot use viper's BindEnv, which
// reads the environment of the process instead of Options.Env.
func (s *sources) setVariable(key, val, variable string) {
	_ = s.viper.MergeConfigMap(map[string]any{viperKey(key): val}) // it has no failure path
	s.variables[key] = variable
}

func (s *sources) setOverride(key, val string) {
	s.viper.Set(viperKey(key), val)
	s.overridden[key] = true
}

func (s *sources) has(key string) bool { return s.viper.IsSet(viperKey(key)) }

func (s *sources) hasAny(keys ...string) bool { return slices.ContainsFunc(keys, s.has) }

func (s *sources) value(key string) string { return s.viper.GetString(viperKey(key)) }

// origin names the source whose value won for a key that is set.
func (s *sources) origin(key string) string {
	if s.overridden[key] {
		return overrideOrigin
	}
	return cmp.Or(s.variables[key], s.file)
}

// keys returns every key that a source sets, in no particular order.
func (s *sources) keys() []string {
	keys := s.viper.AllKeys()
	for i, encoded := range keys {
		key, _ := hex.DecodeString(encoded) // viperKey encoded it
		keys[i] = string(key)
	}
	return keys
}
