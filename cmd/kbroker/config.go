package main

import (
	"context"
	"errors"
	"net"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/process"
)

func configFlags(c *cobra.Command, o *config.Options) {
	c.Flags().StringVarP(&o.File, "config", "c", "", "a Kafka server.properties `file`")
	c.Flags().StringArrayVar(&o.Overrides, "override", nil, "set a `property=value`, repeatable")
	c.PreRunE = func(*cobra.Command, []string) error {
		// An unset shell variable must not start a new cluster with the defaults.
		if c.Flags().Changed("config") && o.File == "" {
			return configError{errors.New("--config is empty: name a file, or leave the flag out to start with the defaults")}
		}
		return nil
	}
}

func load(o config.Options) (*config.Config, *config.Report, error) {
	if err := process.CheckSystem(runtime.GOOS); err != nil {
		return nil, nil, err
	}
	o.Env = os.Environ()
	cfg, report, err := config.Load(withTrialDefaults(o))
	if err != nil {
		err = configError{unusableConfig{err}}
	}
	return cfg, report, err
}

// configError marks a failure that the configuration caused. It gives exit code 2.
type configError struct{ error }

func (e configError) Unwrap() error { return e.error }

// unusableConfig puts a heading above the lines of an error of config.Load.
type unusableConfig struct{ cause error }

func (e unusableConfig) Error() string {
	return "the configuration cannot be used:\n  " + strings.ReplaceAll(e.cause.Error(), "\n", "\n  ")
}

func (e unusableConfig) Unwrap() error { return e.cause }

// logReport logs the findings of config.Load: one line for all unknown keys, one for all keys without effect, and each
// warning.
func logReport(log *zap.Logger, r *config.Report) {
	names := func(list []config.Origin) (out []string) {
		for _, o := range list {
			out = append(out, o.Key)
		}
		return out
	}
	if len(r.Unknown) > 0 {
		log.Warn("unknown settings are ignored", zap.Strings("keys", names(r.Unknown)))
	}
	for _, o := range r.Unknown {
		if similar := command.SimilarKeys(o.Key); len(similar) > 0 {
			log.Warn("an unknown setting looks misspelled", zap.String("key", o.Key), zap.Strings("didYouMean", similar))
		}
	}
	if len(r.WithoutEffect) > 0 {
		log.Info("settings that have no effect in kbroker", zap.Strings("keys", names(r.WithoutEffect)))
	}
	if len(r.ForBrokers) > 0 {
		log.Info("this node is no broker, so these settings take effect only if the brokers have them too",
			zap.Strings("keys", names(r.ForBrokers)))
	}
	for _, w := range r.Warnings {
		log.Warn(w)
	}
}

// lookupTimeout bounds the look-up of all advertised names.
const lookupTimeout = 5 * time.Second

// advertisedWarnings returns a warning for each advertised name that does not resolve, none when ctx ends meanwhile.
func advertisedWarnings(ctx context.Context, cfg *config.Config) []string {
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	warnings := cfg.UnreachableAdvertised(lookup, net.DefaultResolver.LookupHost)
	if ctx.Err() != nil {
		return nil
	}
	return warnings
}
