package config

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Remedies for protections that kbroker cannot apply.
const (
	useTopicPolicy = "use the topic.policy properties instead"
	useFIPS        = "for FIPS 140-3 set the variable GODEBUG=fips140=on instead"
	useSuites      = "use ssl.enabled.protocols and ssl.cipher.suites instead"
)

// protectionKeys name Java classes that restrict what clients may do, or which cryptography is used, each with its remedy.
var protectionKeys = map[string]string{
	"alter.config.policy.class.name": useTopicPolicy, "create.topic.policy.class.name": useTopicPolicy,
	"security.providers": useFIPS, "ssl.provider": useFIPS,
}

// javaVariables are the variables whose options Java or Kafka's start script passes to the broker, weakest first.
var javaVariables = []string{
	"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_OPTS", "_JAVA_OPTIONS",
}

var javaProperty = regexp.MustCompile(`(?:^|[\s"'])-D([^\s=]+)=(?:"([^"]*)"|'([^']*)'|([^\s"']*))`)

// JavaProperties returns the system properties that the -D options of a Java command line set. The last one of a name wins.
func JavaProperties(options string) map[string]string {
	properties := map[string]string{}
	for _, m := range javaProperty.FindAllStringSubmatch(options, -1) {
		properties[m[1]] = m[2] + m[3] + m[4]
	}
	return properties
}

func (l *loader) javaOptions() string {
	var options []string
	for _, name := range javaVariables {
		options = append(options, l.variables[name])
	}
	return strings.Join(options, " ")
}

// javaSecurity returns the system properties of a Java command line together with the security properties of its file.
func javaSecurity(options string) map[string]string {
	properties := JavaProperties(options)
	if path := strings.TrimPrefix(strings.TrimPrefix(properties["java.security.properties"], "="), "file:"); path != "" {
		inFile, _ := ReadProperties(path) // Java ignores a file that it cannot read, too
		maps.Copy(properties, inFile)
	}
	return properties
}

// checkRevocation is the property without which Java ignores all others about revocation.
const checkRevocation = "com.sun.net.ssl.checkRevocation"

// readJavaRevocation turns Java's options for revocation checks into properties. Like Java, the node then refuses a
// certificate whose status it cannot learn.
func (l *loader) readJavaRevocation() {
	const origin = "-D" + checkRevocation
	properties := javaSecurity(l.javaOptions())
	on := func(name string) bool { return strings.EqualFold(strings.TrimSpace(properties[name]), "true") }
	if !on(checkRevocation) {
		return
	}
	for name, key := range map[string]string{
		checkRevocation: "ssl.revocation.strict", "com.sun.security.enableCRLDP": "ssl.crl.distribution.points.enable",
		"ocsp.enable": "ssl.ocsp.enable", "com.sun.security.onlyCheckRevocationOfEECert": "ssl.revocation.leaf.only",
	} {
		if on(name) {
			l.setDefault(key, "true", origin)
		}
	}
	if url := properties["ocsp.responderURL"]; url != "" {
		l.setDefault("ssl.ocsp.responder.url", url, origin)
	}
}

// checksRevocation reports whether a listener has any source that tells which certificates are revoked.
func (c *Config) checksRevocation(listener string) bool {
	value := func(key string) string { return strings.TrimSpace(orEmpty(c.ListenerValue(listener, key))) }
	return value("ssl.crl.location") != "" ||
		strings.EqualFold(value("ssl.crl.distribution.points.enable"), "true") || strings.EqualFold(value("ssl.ocsp.enable"), "true")
}

// tlsRestriction matches the properties of Java that narrow the versions and algorithms of TLS.
var tlsRestriction = regexp.MustCompile(`^(jdk\.(tls|certpath)\.disabledAlgorithms|` +
	`jdk\.tls\.(namedGroups|(client|server)\.(protocols|cipherSuites|SignatureSchemes)))$`)

// DroppedJavaProtections names the protections of TLS in a Java command line that kbroker does not apply with this
// configuration, each with its remedy.
func (c *Config) DroppedJavaProtections(options string) (found []string) {
	encrypted := slices.DeleteFunc(slices.Clone(c.Node.Listeners), func(l Listener) bool { return !UsesTLS(l.SecurityProtocol) })
	if len(encrypted) == 0 {
		return nil
	}
	properties := javaSecurity(options)
	unchecked := slices.ContainsFunc(encrypted, func(l Listener) bool { return !c.checksRevocation(l.Name) })
	if strings.EqualFold(properties[checkRevocation], "true") && unchecked {
		found = append(found, "Java's option -D"+checkRevocation+"=true (kbroker admits revoked certificates until "+
			"ssl.crl.location, ssl.crl.distribution.points.enable or ssl.ocsp.enable is set)")
	}
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		switch {
		case tlsRestriction.MatchString(name):
			found = append(found, "Java's property "+name+" ("+useSuites+")")
		case strings.HasPrefix(name, "security.provider."):
			found = append(found, "Java's property "+name+" ("+useFIPS+")")
		}
	}
	return found
}

// DroppedProtections names what protects a broker of Apache Kafka with this configuration and environment, and does not
// protect kbroker, each with its remedy.
func (c *Config) DroppedProtections() (found []string) {
	for _, name := range slices.Sorted(maps.Keys(c.layers.static)) {
		if value := c.layers.static[name]; remedyFor(name) != "" && ChangesBehaviour(name, value) {
			found = append(found, name+"="+value+remedyFor(name))
		}
	}
	return append(found, c.droppedFromEnvironment...)
}

// remedyFor returns what to use instead of one of protectionKeys, in parentheses. It is empty for other names.
func remedyFor(name string) string {
	if k := lookupBrokerKey(name); k != nil && protectionKeys[k.Name] != "" {
		return " (" + protectionKeys[k.Name] + ")"
	}
	return ""
}
