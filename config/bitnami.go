package config

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// bitnamiPrefix marks the variables of Bitnami's image that hold properties.
const bitnamiPrefix = "KAFKA_CFG_"

// bitnamiVolume is where the volume of Bitnami's image is mounted.
const bitnamiVolume = "/bitnami/kafka"

// bitnamiVariable matches the other variables of that image. With the suffix _FILE they name a file with the value.
var bitnamiVariable = regexp.MustCompile(`^KAFKA_(CLIENT_(USERS|PASSWORDS|LISTENER_NAME|SASL_MECHANISM)|` +
	`(INTER_BROKER|CONTROLLER)_(USER|PASSWORD)|CERTIFICATE_PASSWORD|TLS_(TYPE|TRUSTSTORE_FILE|(\w+_)?CLIENT_AUTH)|` +
	`(KRAFT_)?CLUSTER_ID|INITIAL_CONTROLLERS|KRAFT_VERSION|ENABLE_KRAFT|SKIP_KRAFT_STORAGE_INIT|MOUNTED_CONF_DIR|` +
	`CFG_SASL_ENABLED_MECHANISMS|CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS|\w+_COMMAND)(_FILE)?$`)

func isBitnamiVariable(name string) bool {
	return strings.HasPrefix(name, bitnamiPrefix) || bitnamiVariable.MatchString(name)
}

func (l *loader) hasBitnamiVariables() bool {
	return slices.ContainsFunc(slices.Sorted(maps.Keys(l.variables)), isBitnamiVariable)
}

func (l *loader) bitnamiConfigDir() string {
	return cmp.Or(l.variables["KAFKA_MOUNTED_CONF_DIR"], bitnamiVolume+"/config")
}

// bitnamiSpelling restores the underscore in the names of the listeners SASL_SSL and SASL_PLAINTEXT.
var bitnamiSpelling = strings.NewReplacer("sasl.ssl", "sasl_ssl", "sasl.plaintext", "sasl_plaintext")

// FirstUser is a SCRAM user that a new cluster begins with.
type FirstUser struct{ Mechanism, Name, Password string }

// FirstUsers returns the users that the variables of Bitnami's image ask for, with their passwords in clear.
func (c *Config) FirstUsers() []FirstUser { return c.firstUsers }

// readBitnamiProperties reads everything that does not depend on the listeners.
func (l *loader) readBitnamiProperties() {
	for _, name := range slices.Sorted(maps.Keys(l.variables)) {
		base, inFile := strings.CutSuffix(name, "_FILE")
		if inFile && bitnamiVariable.MatchString(base) && l.variables[name] != "" {
			l.variables[base] = l.readVariableFile(name, l.variables[name])
			delete(l.variables, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(l.variables)) {
		if rest, ok := strings.CutPrefix(name, bitnamiPrefix); ok {
			l.readBitnamiProperty(name, bitnamiSpelling.Replace(keyOfVariable(envPrefix+rest)))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(l.variables)) {
		base, command := strings.CutSuffix(name, "_COMMAND")
		if key := keyOfVariable(base); command && isBitnamiVariable(name) && !l.sources.has(key) && l.variables[name] != "" {
			l.variableProblem(name, "only the image's /etc/kafka/docker/run runs commands: use it in place of kbroker, or set "+base+" to the result")
		}
	}
	l.env[clusterIDVariable] = cmp.Or(l.env[clusterIDVariable],
		strings.TrimSpace(cmp.Or(l.variables["KAFKA_CLUSTER_ID"], l.variables["KAFKA_KRAFT_CLUSTER_ID"])))
	if initial := l.variables["KAFKA_INITIAL_CONTROLLERS"]; initial != "" && !l.userFile {
		l.setDefault("controller.quorum.voters", initialController.ReplaceAllString(initial, "$1$2"), "KAFKA_INITIAL_CONTROLLERS")
	}
	l.chooseBitnamiDataDir()
}

// initialController matches the port and the directory id at the end of id@host:port:directory.
var initialController = regexp.MustCompile(`(:\d+):[\w-]{22}\s*(,|$)`)

func (l *loader) readBitnamiProperty(variable, key string) {
	l.configured = true
	value := l.variables[variable]
	l.setDefault(key, value, variable)
	if asksForProtection(key, value) && !asksForProtection(key, l.sources.value(key)) {
		l.variableProblem(variable, fmt.Sprintf("asks for security, but %s overrules it with %s=%s: remove one of the two",
			l.sources.origin(key), key, l.sources.value(key)))
	}
}

// chooseBitnamiDataDir is for a binary that was copied into Bitnami's image. It uses that image's volume, and refuses to
// leave data in the default directory behind.
func (l *loader) chooseBitnamiDataDir() {
	if l.inImage() || l.sources.has("log.dir") {
		return
	}
	if exists(bitnamiVolume) {
		l.setDefault("log.dirs", filepath.Join(bitnamiVolume, "data"), bitnamiPrefix+"LOG_DIRS")
	}
	usual, chosen := defaultLogDir(), splitList(l.sources.value("log.dirs"))
	if l.sources.origin("log.dirs") == bitnamiPrefix+"LOG_DIRS" && holdsData(usual) && !slices.ContainsFunc(chosen, holdsData) {
		l.variableProblem("log.dirs", fmt.Sprintf("Bitnami's variables choose %s, but this node's data is in %s: "+
			"move it there, or set KAFKA_LOG_DIRS", strings.Join(chosen, ","), usual))
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// mountedFile returns the path of a file in the image's configuration directories, or "" if neither has it.
func (l *loader) mountedFile(name string) string {
	for _, dir := range []string{l.bitnamiConfigDir(), "/opt/bitnami/kafka/config"} {
		if path := filepath.Join(dir, name); exists(path) {
			return path
		}
	}
	return ""
}

// readBitnamiSecurity configures TLS and SASL. The image's defaults do not apply to a node that has a file.
func (l *loader) readBitnamiSecurity(protocols map[string]string) {
	orDefault := func(variable, fallback string) string {
		if l.userFile {
			fallback = ""
		}
		return cmp.Or(l.variables[variable], fallback)
	}
	if anyProtocol(protocols, UsesTLS) {
		if mode := orDefault("KAFKA_TLS_CLIENT_AUTH", "required"); mode != "" {
			l.setDefault("ssl.client.auth", mode, "KAFKA_TLS_CLIENT_AUTH")
		}
		l.readBitnamiStores()
	}
	const mechanismsVariable = bitnamiPrefix + "SASL_ENABLED_MECHANISMS"
	if m := orDefault(mechanismsVariable, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"); m != "" && anyProtocol(protocols, usesSASL) {
		l.setDefault("sasl.enabled.mechanisms", m, mechanismsVariable)
	}
	for _, listener := range slices.Sorted(maps.Keys(protocols)) {
		if variable := "KAFKA_TLS_" + listener + "_CLIENT_AUTH"; l.variables[variable] != "" && UsesTLS(protocols[listener]) {
			l.setDefault(listenerPrefix+strings.ToLower(listener)+".ssl.client.auth", l.variables[variable], variable)
		}
		if usesSASL(protocols[listener]) {
			l.readBitnamiLogins(listener)
		}
	}
	l.readBitnamiClientUsers(protocols)
}

func (l *loader) readBitnamiStores() {
	const variable = "KAFKA_TLS_TYPE"
	kind := strings.ToLower(cmp.Or(l.variables[variable], "JKS"))
	keys := l.mountedFile("certs/kafka.keystore." + kind)
	trust := cmp.Or(l.variables["KAFKA_TLS_TRUSTSTORE_FILE"], l.mountedFile("certs/kafka.truststore."+kind))
	switch {
	case keys == "" || l.sources.has("ssl.keystore.location") || l.sources.has("ssl.keystore.key"):
	case kind == "pem":
		l.setDefault("ssl.keystore.certificate.chain", l.readVariableFile(variable, keys), variable)
		l.setDefault("ssl.keystore.key", l.readVariableFile(variable, strings.TrimSuffix(keys, "pem")+"key"), variable)
	default:
		l.setDefault("ssl.keystore.location", keys, variable)
	}
	if trust != "" && !l.sources.has("ssl.truststore.certificates") {
		l.setDefault("ssl.truststore.location", trust, variable)
	}
	hasTrust := slices.ContainsFunc(l.sources.keys(), func(key string) bool {
		return strings.HasSuffix(key, "ssl.truststore.location") || strings.HasSuffix(key, "ssl.truststore.certificates")
	})
	if !hasTrust && l.sources.origin("ssl.client.auth") == "KAFKA_TLS_CLIENT_AUTH" && l.sources.value("ssl.client.auth") != "none" {
		l.variableProblem("KAFKA_TLS_CLIENT_AUTH", "client certificates need a trust store: mount kafka.truststore."+kind+
			" in "+bitnamiVolume+"/config/certs, or set this variable to none")
	}
	if password := l.variables["KAFKA_CERTIFICATE_PASSWORD"]; password != "" {
		for _, key := range []string{"ssl.key.password", "ssl.keystore.password", "ssl.truststore.password"} {
			l.setDefault(key, password, "KAFKA_CERTIFICATE_PASSWORD")
		}
	}
}

// bitnamiClients returns the users of KAFKA_CLIENT_USERS, or nil if their passwords do not match them in number.
func (l *loader) bitnamiClients() (users []FirstUser) {
	separator := func(r rune) bool { return r == ',' || r == ';' || r == ' ' }
	names := strings.FieldsFunc(l.variables["KAFKA_CLIENT_USERS"], separator)
	passwords := strings.FieldsFunc(l.variables["KAFKA_CLIENT_PASSWORDS"], separator)
	if len(names) != len(passwords) {
		return nil
	}
	for i, name := range names {
		users = append(users, FirstUser{Name: name, Password: passwords[i]})
	}
	return users
}

func (l *loader) readBitnamiClientUsers(protocols map[string]string) {
	users := l.bitnamiClients()
	if len(users) == 0 && l.variables["KAFKA_CLIENT_USERS"] != "" && anyProtocol(protocols, usesSASL) {
		l.variableProblem("KAFKA_CLIENT_PASSWORDS", "needs one password for each name in KAFKA_CLIENT_USERS")
	}
	// A controller founds the cluster with these users even if only the brokers have SASL listeners.
	mechanisms := cmp.Or(l.sources.value("sasl.enabled.mechanisms"), "SCRAM-SHA-256,SCRAM-SHA-512")
	for _, mechanism := range splitList(mechanisms) {
		for _, u := range users {
			l.addFirstUser(mechanism, u)
		}
	}
	l.addFirstUser(l.sources.value("sasl.mechanism.inter.broker.protocol"), l.bitnamiNodeUser(false))
	l.addFirstUser(l.sources.value("sasl.mechanism.controller.protocol"), l.bitnamiNodeUser(true))
}

func (l *loader) addFirstUser(mechanism string, u FirstUser) {
	if u.Mechanism = mechanism; strings.HasPrefix(mechanism, "SCRAM-") && u.Password != "" {
		l.firstUsers = append(l.firstUsers, u)
	}
}

// bitnamiNodeUser returns the user with which nodes log in at controllers, or at brokers. Its password may be empty.
func (l *loader) bitnamiNodeUser(atControllers bool) FirstUser {
	prefix, name := "KAFKA_INTER_BROKER_", "user"
	if atControllers {
		prefix, name = "KAFKA_CONTROLLER_", "controller_user"
	}
	return FirstUser{Name: cmp.Or(l.variables[prefix+"USER"], name), Password: l.variables[prefix+"PASSWORD"]}
}

var jaasEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// readBitnamiLogins writes the JAAS configuration of one listener.
func (l *loader) readBitnamiLogins(listener string) {
	if jaasFile := l.mountedFile("kafka_jaas.conf"); jaasFile != "" {
		if JavaProperties(l.javaOptions())["java.security.auth.login.config"] == "" {
			l.variableProblem("KAFKA_OPTS", "add -Djava.security.auth.login.config="+jaasFile+", or remove that file")
		}
		return
	}
	prefix := listenerPrefix + strings.ToLower(listener) + "."
	users, own := l.bitnamiClients(), FirstUser{}
	switch {
	case slices.Contains(upper(splitList(l.sources.value("controller.listener.names"))), listener):
		users, own = nil, l.bitnamiNodeUser(true)
		if m := l.sources.value("sasl.mechanism.controller.protocol"); m != "" && own.Password != "" {
			l.setDefault(prefix+"sasl.enabled.mechanisms", m, "KAFKA_CONTROLLER_PASSWORD")
		}
	case strings.EqualFold(listener, cmp.Or(l.sources.value("inter.broker.listener.name"), l.sources.value("security.inter.broker.protocol"))):
		own = l.bitnamiNodeUser(false)
	}
	option := func(name, value string) string {
		return fmt.Sprintf(` "%s"="%s"`, jaasEscapes.Replace(name), jaasEscapes.Replace(value))
	}
	var login, accepted string
	if own.Password != "" {
		login, users = option("username", own.Name)+option("password", own.Password), append(users, own)
	}
	for _, u := range users {
		accepted += option("user_"+u.Name, u.Password)
	}
	if len(users) == 0 {
		return
	}
	const modules, variable = "org.apache.kafka.common.security.", "KAFKA_CLIENT_USERS"
	l.setDefault(prefix+"plain.sasl.jaas.config", modules+"plain.PlainLoginModule required"+login+accepted+";", variable)
	for _, mechanism := range []string{"scram-sha-256", "scram-sha-512"} {
		l.setDefault(prefix+mechanism+".sasl.jaas.config", modules+"scram.ScramLoginModule required"+login+";", variable)
	}
}
