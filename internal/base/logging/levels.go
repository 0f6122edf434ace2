package logging

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Level is a level by the name that log4j gives it.
type Level string

// ClientLevels are the levels that Kafka lets a client set. A configuration may also use ALL and OFF.
var ClientLevels = []string{"DEBUG", "ERROR", "FATAL", "INFO", "TRACE", "WARN"}

var thresholds = map[Level]zapcore.Level{
	"ALL": zap.DebugLevel, "TRACE": zap.DebugLevel, "DEBUG": zap.DebugLevel, "INFO": zap.InfoLevel, "WARN": zap.WarnLevel,
	"ERROR": zap.ErrorLevel, "FATAL": zap.FatalLevel, "OFF": zap.FatalLevel,
}

// Levels holds the levels of a node's loggers (KIP-412). It is safe for concurrent use, and logging takes no lock in it.
type Levels struct {
	changing sync.Mutex
	current  atomic.Pointer[levelTable]
}

// levelTable is immutable.
type levelTable struct {
	set         map[string]Level // always has Root
	byComponent map[string]zapcore.Level
	lowest      zapcore.Level
}

// WithLevels returns a logger whose levels can change, and those levels. The root begins at the level of l. If l descends
// from an earlier result, it is returned with the levels that it has.
func WithLevels(l *zap.Logger) (*zap.Logger, *Levels) {
	if c, ok := l.Core().(leveledCore); ok {
		return l, c.levels
	}
	root := Level(l.Level().CapitalString())
	if _, known := thresholds[root]; !known {
		root = "OFF"
	}
	levels := &Levels{}
	levels.current.Store(newLevelTable(map[string]Level{Root: root, requestLogger: "WARN"}))
	return l.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core { return leveledCore{c, levels} })), levels
}

// Change sets the levels of several loggers at once. An empty level makes a logger inherit again, except the root.
func (l *Levels) Change(changes map[string]Level) {
	l.changing.Lock()
	defer l.changing.Unlock()
	set := maps.Clone(l.current.Load().set)
	for name, level := range changes {
		if _, valid := thresholds[level]; valid && Exists(name) {
			set[name] = level
		} else if name != Root {
			delete(set, name)
		}
	}
	l.current.Store(newLevelTable(set))
}

// All returns the effective level of every logger.
func (l *Levels) All() map[string]Level {
	t, all := l.current.Load(), map[string]Level{}
	for name := range knownNames {
		all[name] = t.effective(name)
	}
	return all
}

func newLevelTable(set map[string]Level) *levelTable {
	t := &levelTable{set: set, byComponent: map[string]zapcore.Level{}, lowest: zap.FatalLevel}
	for component := range components {
		t.byComponent[component] = thresholds[t.effective(component)]
		t.lowest = min(t.lowest, t.byComponent[component])
	}
	return t
}

// effective returns a logger's own level, or else that of its nearest ancestor. A component descends from all its names in
// Kafka. Among ancestors that are equally near, the most verbose wins.
func (t *levelTable) effective(name string) Level {
	if level, ok := t.set[name]; ok {
		return level
	}
	ancestors := append([]string{parentOf(name)}, components[name]...)
	for len(ancestors) > 0 {
		var levels []Level
		for i, a := range ancestors {
			if level, ok := t.set[a]; ok {
				levels = append(levels, level)
			}
			ancestors[i] = parentOf(a)
		}
		if len(levels) > 0 {
			return slices.MinFunc(levels, func(a, b Level) int { return int(thresholds[a] - thresholds[b]) })
		}
		ancestors = slices.DeleteFunc(ancestors, func(a string) bool { return a == "" })
	}
	return t.set[Root]
}

// threshold returns the level of a zap logger, whose name is a path such as broker.cleaner. The last component counts.
func (t *levelTable) threshold(path string) zapcore.Level {
	for ; path != ""; path = parentOf(path) {
		if level, ok := t.byComponent[path[strings.LastIndexByte(path, '.')+1:]]; ok {
			return level
		}
	}
	return t.byComponent[nodeComponent]
}

// leveledCore replaces the fixed level of the core inside it.
type leveledCore struct {
	zapcore.Core
	levels *Levels
}

func (c leveledCore) Enabled(level zapcore.Level) bool {
	return level >= c.levels.current.Load().lowest
}

func (c leveledCore) With(fields []zapcore.Field) zapcore.Core {
	return leveledCore{c.Core.With(fields), c.levels}
}

func (c leveledCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	switch {
	case e.Level < c.levels.current.Load().threshold(e.LoggerName):
		return checked
	case c.Core.Enabled(e.Level):
		return c.Core.Check(e, checked)
	default:
		return checked.AddCore(e, c.Core)
	}
}
