package config

import (
	"slices"
	"strings"
)

// groupPatterns accepts a list of group names, each of which may end in '*'.
type groupPatterns struct{}

func (groupPatterns) check(name string, v value) error {
	if err := checkUnquoted(name, v.list); err != nil {
		return err
	}
	for _, pattern := range v.list {
		if pattern == "" || strings.Contains(strings.TrimSuffix(pattern, "*"), "*") {
			return invalidValue(name, strings.Join(v.list, ","),
				"Each element must be a group's name, a prefix that ends in '*', or '*' alone, but one is '"+pattern+"'")
		}
	}
	return nil
}

func (groupPatterns) allowed() string { return "names of groups, prefixes that end in '*', or '*'" }

// readerPatterns accepts a list of group or client ids, each of which may have one '*'. Kafka Streams puts the role of a
// consumer at the end of its id, so prefixes would not do.
type readerPatterns struct{}

func (readerPatterns) check(name string, v value) error {
	for _, pattern := range v.list {
		if pattern == "" || strings.Count(pattern, "*") > 1 {
			return invalidValue(name, strings.Join(v.list, ","), "Each element must be an id with at most one '*', but one is '"+pattern+"'")
		}
	}
	return checkUnquoted(name, v.list)
}

func (readerPatterns) allowed() string { return "ids, each with at most one '*' for any text" }

func checkUnquoted(name string, patterns []string) error {
	// kafka-configs.sh and shells strip these. If they arrive here, they would become part of the names, and nothing would match.
	list := strings.Join(patterns, ",")
	if len(list) > 1 && slices.Contains([]string{"[]", `""`, "''"}, list[:1]+list[len(list)-1:]) {
		return invalidValue(name, list, "Write the list without brackets or quotes. If they are part of a name, add '*' after it")
	}
	return nil
}
