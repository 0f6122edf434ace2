package config

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// providersKey lists the provider names that references may use. config.providers.NAME.class gives the class of each.
// Kafka's three built-in classes are recognised by their simple names.
const providersKey = "config.providers"

// reference is ${provider:path:key} or ${provider:key}.
var reference = regexp.MustCompile(`\$\{([^}]*?):(([^}]*?):)?([^}]*?)\}`)

// provider returns the value that a reference stands for.
type provider func(path, key string) (string, error)

// providers holds the configured providers by name. It is read-only once a Config exists.
type providers map[string]provider

// resolveReferences expands references to files, directories and the environment in all values, so that passwords can be
// kept out of the broker's file. A reference to an unconfigured provider is left as it is, as in Kafka. A reference that
// cannot be resolved is a problem.
func (l *loader) resolveReferences() {
	l.providers = providers{}
	for _, name := range splitList(strings.TrimSpace(l.layers.static[providersKey])) {
		l.addProvider(name)
	}
	if len(l.providers) == 0 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(l.layers.static)) {
		if strings.HasPrefix(name, providersKey) {
			continue
		}
		l.layers.static[name] = l.providers.expand(l.layers.static[name], func(ref string, err error) {
			l.problems = append(l.problems, Problem{Key: name, Value: ref, Where: l.where[name], Reason: err.Error()})
		})
	}
}

func (l *loader) addProvider(name string) {
	prefix := providersKey + "." + name + "."
	setting := func(key string) string { return strings.TrimSpace(l.layers.static[prefix+key]) }
	refuse := func(key, reason, allowed string) {
		l.problems = append(l.problems, Problem{
			Key: prefix + key, Value: setting(key), Where: l.where[providersKey], Reason: reason, Allowed: allowed,
		})
	}
	const pathsKey, patternKey = "param.allowed.paths", "param.allowlist.pattern"
	paths := allowedPaths(splitList(setting(pathsKey)))
	switch class := setting("class"); class[strings.LastIndexByte(class, '.')+1:] {
	case "FileConfigProvider":
		l.providers[name] = paths.fromFile
	case "DirectoryConfigProvider":
		l.providers[name] = paths.fromDirectory
	case "EnvVarConfigProvider":
		pattern := ".*"
		if _, set := l.layers.static[prefix+patternKey]; set {
			pattern = setting(patternKey)
		}
		allowed, err := regexp.Compile("^(?:" + pattern + ")$")
		if err != nil {
			refuse(patternKey, err.Error(), "")
			return
		}
		l.providers[name] = fromEnvironment(l.variables, allowed)
	default:
		refuse("class", "no such provider",
			"FileConfigProvider, DirectoryConfigProvider, EnvVarConfigProvider of org.apache.kafka.common.config.provider")
	}
}

// expand replaces the references in a text. It calls failed for each one that cannot be resolved.
func (ps providers) expand(text string, failed func(ref string, err error)) string {
	return reference.ReplaceAllStringFunc(text, func(ref string) string {
		m := reference.FindStringSubmatch(ref)
		get, ok := ps[m[1]]
		if !ok {
			return ref
		}
		val, err := get(m[3], m[4])
		if err != nil {
			failed(ref, err)
		}
		return val
	})
}

// allowedPaths are the files and directories that a provider may read. An empty list allows all.
type allowedPaths []string

// admit returns the path to read. That is the cleaned one under a limit, because ".." after a symbolic link could leave
// the allowed directory.
func (a allowedPaths) admit(path string) (string, error) {
	if len(a) == 0 {
		return path, nil
	}
	path = filepath.Clean(path)
	holds := func(allowed string) bool {
		rest, err := filepath.Rel(allowed, path)
		return err == nil && filepath.IsLocal(rest)
	}
	if !slices.ContainsFunc(a, holds) {
		return "", fmt.Errorf("%s is outside the provider's allowed.paths", path)
	}
	return path, nil
}

func (a allowedPaths) fromFile(path, key string) (string, error) {
	path, err := a.admit(path)
	if err != nil {
		return "", err
	}
	props, err := ReadProperties(path)
	if err != nil {
		return "", err
	}
	val, ok := props[key]
	if !ok {
		return "", fmt.Errorf("file %s has no key %s", path, key)
	}
	return val, nil
}

func (a allowedPaths) fromDirectory(path, key string) (string, error) {
	if key != filepath.Base(key) || key == ".." {
		return "", fmt.Errorf("%q is not the name of a file in %s", key, path)
	}
	path, err := a.admit(path)
	if err != nil {
		return "", err
	}
	text, err := readSmallFile(filepath.Join(path, key))
	return string(text), err
}

func fromEnvironment(variables map[string]string, allowed *regexp.Regexp) provider {
	return func(_, key string) (string, error) {
		if !allowed.MatchString(key) {
			return "", fmt.Errorf("environment variable %s does not match the provider's allowlist.pattern", key)
		}
		val, ok := variables[key]
		if !ok {
			return "", fmt.Errorf("environment variable %s is not set", key)
		}
		return val, nil
	}
}

// withoutSpecialFiles returns providers that refuse pipes and devices, from which a read may never return.
func (ps providers) withoutSpecialFiles() providers {
	safe := providers{}
	for name, get := range ps {
		safe[name] = func(path, key string) (string, error) {
			for _, file := range []string{path, filepath.Clean(path), filepath.Join(path, key)} {
				info, err := os.Stat(file)
				if err == nil && !info.IsDir() && !info.Mode().IsRegular() {
					return "", fmt.Errorf("%s is not a regular file", file)
				}
			}
			return get(path, key)
		}
	}
	return safe
}
