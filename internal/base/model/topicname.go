package model

import (
	"errors"
	"fmt"
	"strings"
)

// MaxTopicName is the longest topic name in bytes. It keeps "topic-partition" within the 255 bytes of a directory name.
const MaxTopicName = 249

// CheckTopicName returns nil if a topic may have the name, and otherwise the reason in Kafka's words.
func CheckTopicName(name string) error {
	switch {
	case name == "":
		return errors.New("the empty string is not allowed")
	case name == "." || name == "..":
		return fmt.Errorf("'%s' is not allowed", name)
	case len(name) > MaxTopicName: // the name is cut, because the message must fit into a string of the protocol
		return fmt.Errorf("the length of '%.300s' is longer than the max allowed length %d", name, MaxTopicName)
	case strings.ContainsFunc(name, func(r rune) bool { return !legalInTopic(r) }):
		return fmt.Errorf("'%s' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'", name)
	}
	return nil
}

func legalInTopic(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '.' || r == '_' || r == '-'
}
