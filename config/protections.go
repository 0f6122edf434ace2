package config

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// protectionKeys name Java classes that restrict what clients may do, or which cryptography is used.
var protectionKeys = []string{
	"alter.config.policy.class.name", "create.topic.policy.class.name", "security.providers", "ssl.provider",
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

// tlsRestriction matches the properties of Java that narrow the algorithms of TLS or replace their implementation.
var tlsRestriction = regexp.MustCompile(
	`^(jdk\.(tls|certpath)\.disabledAlgorithms|jdk\.tls\.(namedGroups|server\.(cipherSuites|SignatureSchemes))|security\.provider\.\d+)$`)

// DroppedJavaProtections names the protections of TLS in a Java command line that kbroker does not apply.
func (c *Config) DroppedJavaProtections(options string) (found []string) {
	if !slices.ContainsFunc(c.Node.Listeners, func(l Listener) bool { return UsesTLS(l.SecurityProtocol) }) {
		return nil
	}
	const revocation, securityFile = "com.sun.net.ssl.checkRevocation", "java.security.properties"
	properties := JavaProperties(options)
	if strings.EqualFold(properties[revocation], "true") {
		found = append(found, "Java's option -D"+revocation+"=true (kbroker admits revoked certificates)")
	}
	if path := strings.TrimPrefix(strings.TrimPrefix(properties[securityFile], "="), "file:"); path != "" {
		inFile, _ := ReadProperties(path) // Java ignores a file that it cannot read, too
		maps.Copy(properties, inFile)
	}
	for _, name := range sortedKeys(properties) {
		if tlsRestriction.MatchString(name) {
			found = append(found, "Java's property "+name)
		}
	}
	return found
}

// DroppedProtections names what protects a broker of Apache Kafka with this configuration and environment, and does not
// protect kbroker.
func (c *Config) DroppedProtections() (found []string) {
	for _, name := range sortedKeys(c.layers.static) {
		k, value := lookupBrokerKey(name), c.layers.static[name]
		if k != nil && slices.Contains(protectionKeys, k.Name) && ChangesBehaviour(name, value) {
			found = append(found, name+"="+value)
		}
	}
	return append(found, c.droppedFromEnvironment...)
}

// securityKey matches the keys that turn on encryption, authentication or authorization.
var securityKey = regexp.MustCompile(`^(authorizer\.class\.name|listener\.security\.protocol\.map|(listener\.name\..*\.)?ssl\.client\.auth)$`)

// protectionsInEnvironment is the part of DroppedProtections that comes from variables.
func (l *loader) protectionsInEnvironment(c *Config) []string {
	var options []string
	for _, name := range javaVariables {
		options = append(options, l.variables[name])
	}
	found := c.DroppedJavaProtections(strings.Join(options, " "))
	for _, o := range l.report.Unknown {
		// Bitnami's image writes its KAFKA_CFG_ variables into the file. They are harmless where that has happened.
		key, prefixed := strings.CutPrefix(o.Key, "cfg.")
		if prefixed && securityKey.MatchString(key) && !c.IsGiven(key) && !onlyPlaintext(l.layers.static[o.Key]) {
			found = append(found, o.Where+" (set "+key+" instead)")
		}
	}
	return found
}

// onlyPlaintext reports whether the value of a securityKey asks for no protection.
func onlyPlaintext(value string) bool {
	return !slices.ContainsFunc(splitList(strings.TrimSpace(value)), func(entry string) bool {
		return entry != "none" && !strings.HasSuffix(strings.ToUpper(entry), ":"+Plaintext)
	})
}
