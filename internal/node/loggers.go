package node

import (
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/logging"
)

// leveledLogger returns the node's logger with the levels of logging.levels. Clients may change them later.
func leveledLogger(o Options) *zap.Logger {
	if o.Logger == nil {
		return nil
	}
	log, levels := logging.WithLevels(o.Logger)
	if log == o.Logger { // a hosted controller shares the levels of its host
		return log
	}
	changes := map[string]logging.Level{}
	var unknown []string
	for name, level := range o.Config.LoggerLevels() {
		changes[name] = logging.Level(level)
		if !logging.Exists(name) {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) > 0 {
		lists.Sort(unknown)
		log.Info("logging.levels names loggers that kbroker does not have", zap.Strings("loggers", unknown))
	}
	levels.Change(changes)
	return log
}
