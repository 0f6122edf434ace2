package config

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The container images of Apache Kafka, Confluent and Bitnami have variables that are no properties themselves. Their start
// scripts turn them into properties, and this file and bitnami.go do the same. The results are weaker than every other
// source, because those scripts may have run already and written their results into the file.

// secretsDir is where the images of Apache Kafka and Confluent look for the files that secretVariables name.
const secretsDir = "/etc/kafka/secrets"

// secretVariables gives the property that each variable stands for. A password is the content of the named file.
var secretVariables = map[string]string{
	"KAFKA_SSL_KEYSTORE_FILENAME": "ssl.keystore.location", "KAFKA_SSL_KEYSTORE_CREDENTIALS": "ssl.keystore.password",
	"KAFKA_SSL_TRUSTSTORE_FILENAME": "ssl.truststore.location", "KAFKA_SSL_TRUSTSTORE_CREDENTIALS": "ssl.truststore.password",
	"KAFKA_SSL_KEY_CREDENTIALS": "ssl.key.password",
}

// isImageVariable reports whether readImageVariables takes care of a variable.
func isImageVariable(name string) bool { return secretVariables[name] != "" || isBitnamiVariable(name) }

// setDefault sets a property on behalf of a variable, unless another source has set it.
func (l *loader) setDefault(key, value, variable string) {
	if !l.sources.has(key) {
		l.sources.setVariable(key, value, variable)
	}
}

func (l *loader) variableProblem(variable, reason string) {
	l.problems = append(l.problems, Problem{Key: variable, Reason: reason})
}

// readVariableFile returns the content of a file that a variable names, without the final line break.
func (l *loader) readVariableFile(variable, path string) string {
	content, err := readSmallFile(path)
	if err != nil {
		l.variableProblem(variable, err.Error()+": mount the file there, and let this user read it")
	}
	return strings.TrimRight(string(content), "\r\n")
}

// readImageVariables must run after all other sources have been read.
func (l *loader) readImageVariables() {
	bitnami := l.hasBitnamiVariables()
	if bitnami {
		l.readBitnamiProperties()
	}
	l.listenersFromAdvertised()
	protocols := l.listenerProtocols()
	if anyProtocol(protocols, UsesTLS) {
		l.readSecretVariables()
		l.readJavaRevocation()
	}
	if bitnami {
		l.readBitnamiSecurity(protocols)
	}
	l.refuseFallbackToPlaintext(protocols)
}

func (l *loader) readSecretVariables() {
	for _, variable := range slices.Sorted(maps.Keys(secretVariables)) {
		key, file := secretVariables[variable], l.variables[variable]
		if file == "" || l.sources.has(key) {
			continue
		}
		value := filepath.Join(secretsDir, file)
		if brokerKeys.byName[key].Sensitive() {
			value = l.readVariableFile(variable, value)
		}
		l.sources.setVariable(key, value, variable)
	}
}

// listenerProtocols returns the security protocol of each listener that the node opens or dials. It skips what is
// malformed, which the listeners' own checks report later.
func (l *loader) listenerProtocols() map[string]string {
	mapped := map[string]string{}
	for _, entry := range upper(splitList(l.sources.value("listener.security.protocol.map"))) {
		name, protocol, _ := strings.Cut(entry, ":")
		mapped[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
	}
	protocols := map[string]string{}
	for _, entry := range upper(splitList(l.sources.value("listeners") + "," + l.sources.value("controller.listener.names"))) {
		name, _, _ := strings.Cut(entry, "://")
		if protocols[name] = mapped[name]; protocols[name] == "" {
			protocols[name] = name
		}
	}
	return protocols
}

func usesSASL(protocol string) bool { return protocol == SASLPlaintext || protocol == SASLSSL }

func anyProtocol(protocols map[string]string, is func(protocol string) bool) bool {
	return slices.ContainsFunc(slices.Sorted(maps.Keys(protocols)), func(name string) bool { return is(protocols[name]) })
}

var (
	secureProtocol = regexp.MustCompile(`(?i)SSL|SASL`)
	listenerKey    = regexp.MustCompile(`^(listeners|listener\.security\.protocol\.map)$`)
)

// asksForProtection reports whether a value of a property turns on encryption, authentication or authorization.
func asksForProtection(key, value string) bool {
	switch value = strings.TrimSpace(value); {
	case listenerKey.MatchString(key):
		return secureProtocol.MatchString(value)
	case strings.HasSuffix(key, "ssl.client.auth"):
		return value == "required"
	default:
		return key == "authorizer.class.name" && value != ""
	}
}

// credentialVariables are useless unless a listener is secured.
var credentialVariables = []string{"KAFKA_CERTIFICATE_PASSWORD", "KAFKA_CLIENT_USERS", "KAFKA_SSL_KEYSTORE_FILENAME"}

// refuseFallbackToPlaintext stops a broker that was given credentials and would serve its default listener.
func (l *loader) refuseFallbackToPlaintext(protocols map[string]string) {
	secured := anyProtocol(protocols, func(p string) bool { return UsesTLS(p) || usesSASL(p) })
	for _, variable := range append(credentialVariables, bitnamiPrefix+"LISTENER_SECURITY_PROTOCOL_MAP") {
		value := l.variables[variable]
		switch {
		case value == "" || strings.HasPrefix(variable, bitnamiPrefix) && !secureProtocol.MatchString(value):
		case !l.sources.has("listeners"):
			l.variableProblem(variable, "asks for security, but the default listener is PLAINTEXT: set listeners, "+
				"such as KAFKA_LISTENERS=SASL_SSL://:9092 with KAFKA_INTER_BROKER_LISTENER_NAME=SASL_SSL")
		case !secured && strings.TrimSpace(l.sources.value("process.roles")) != "controller":
			l.warnf("%s protects nothing, because every listener in listeners is PLAINTEXT", variable)
		}
	}
}
