package config

import (
	"regexp"
	"slices"
	"strings"
)

// envPrefix marks the environment variables that hold broker keys.
const envPrefix = "KAFKA_"

// clusterIDVariable holds the cluster id for formatting empty directories, as in the apache/kafka image.
const clusterIDVariable = "CLUSTER_ID"

// notKeys are variables of Kafka's start scripts and container image that have the prefix but are not broker keys.
var notKeys = map[string]bool{
	"KAFKA_VERSION": true, "KAFKA_HOME": true, "KAFKA_OPTS": true, "KAFKA_HEAP_OPTS": true,
	"KAFKA_JVM_PERFORMANCE_OPTS": true, "KAFKA_GC_LOG_OPTS": true, "KAFKA_JMX_OPTS": true, "KAFKA_JMX_HOSTNAME": true,
	"KAFKA_JMX_PORT": true, "KAFKA_LOG4J_OPTS": true, "KAFKA_LOG4J_CMD_OPTS": true, "KAFKA_LOG4J_LOGGERS": true,
	"KAFKA_LOG4J_ROOT_LOGLEVEL": true, "KAFKA_TOOLS_LOG4J_LOGLEVEL": true, "KAFKA_DEBUG": true,
	"KAFKA_DEBUG_SUSPEND_FLAG": true, "KAFKA_MODE": true,
}

// sharedWithClients matches the broker properties that clients have too. A developer's shell may hold such variables for an
// application, so they are no reason to open a node to the network.
var sharedWithClients = regexp.MustCompile(
	`^(sasl|ssl|security|metrics?|compression|socket\.connection\.setup)\.|^(request\.timeout|connections\.max\.idle)\.ms$`)

// log4jLevels translates the image's KAFKA_LOG4J_ROOT_LOGLEVEL.
var log4jLevels = map[string]string{
	"ALL": "debug", "TRACE": "debug", "DEBUG": "debug", "INFO": "info", "WARN": "warn", "ERROR": "error", "FATAL": "error",
	"OFF": "error",
}

func (l *loader) readEnv(env []string) {
	l.env = map[string]string{}
	for _, pair := range env {
		name, val, _ := strings.Cut(pair, "=")
		switch {
		case name == clusterIDVariable:
			l.env[name] = strings.TrimSpace(val)
		case name == "KAFKA_LOG4J_ROOT_LOGLEVEL":
			if level, ok := log4jLevels[strings.ToUpper(strings.TrimSpace(val))]; ok {
				l.sources.setVariable("logging.level", level, name)
			}
		case name == "KAFKA_LOG4J_LOGGERS": // log4j skips what it cannot read, too
			entries := slices.DeleteFunc(splitList(val), func(entry string) bool { return !isLoggerLevel(entry) })
			l.sources.setVariable("logging.levels", strings.Join(entries, ","), name)
		case isImageVariable(name): // readImageVariables reads it.
		case strings.HasPrefix(name, envPrefix) && !notKeys[name] && len(name) > len(envPrefix):
			key := keyOfVariable(name)
			l.sources.setVariable(key, val, name)
			l.configured = l.configured || (lookupBrokerKey(key) != nil && !sharedWithClients.MatchString(key))
		}
	}
	if l.variables[bitnamiPrefix+"LISTENERS"] == "" {
		l.listenersFromAdvertised()
	}
}

// keyOfVariable undoes the mapping of the apache/kafka image: one underscore between other characters stands for a dot,
// two for an underscore, three for a dash; longer runs stay.
func keyOfVariable(name string) string {
	s := strings.ToLower(strings.TrimPrefix(name, envPrefix))
	var b strings.Builder
	for i := 0; i < len(s); {
		n := 0
		for i+n < len(s) && s[i+n] == '_' {
			n++
		}
		inside := i > 0 && i+n < len(s)
		switch {
		case n == 0:
			b.WriteByte(s[i])
			n = 1
		case n == 1 && inside:
			b.WriteByte('.')
		case n == 2 && inside:
			b.WriteByte('_')
		case n == 3 && inside:
			b.WriteByte('-')
		default:
			b.WriteString(s[i : i+n])
		}
		i += n
	}
	return b.String()
}

// listenersFromAdvertised opens all addresses at the advertised ports when only those are given, as the image does.
func (l *loader) listenersFromAdvertised() {
	where := l.sources.variables["advertised.listeners"]
	if where == "" || l.sources.has("listeners") {
		return
	}
	var open []string
	for _, e := range splitList(l.sources.value("advertised.listeners")) {
		a, err := parseListener(e)
		if err != nil {
			return // reported when advertised.listeners itself is read
		}
		a.Host = "0.0.0.0"
		open = append(open, a.String())
	}
	l.sources.setVariable("listeners", strings.Join(open, ","), where)
}
