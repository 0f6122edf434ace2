package config

import (
	"slices"
	"strings"
)

// warnOfOddPaths points out directories that were probably meant otherwise. They are taken literally, as in Apache Kafka, and a
// node starts empty in a directory that does not exist.
func (l *loader) warnOfOddPaths(n *Node) {
	paths := n.LogDirs
	if !slices.Contains(paths, n.MetadataLogDir) {
		paths = append(slices.Clone(paths), n.MetadataLogDir)
	}
	for _, path := range paths {
		var why string
		switch {
		case strings.Contains(path, "#"):
			why = "a comment needs a line of its own"
		case strings.ContainsAny(path, `"'`):
			why = "quotes are part of the name"
		case strings.HasPrefix(path, "~"):
			why = "~ does not stand for the home directory"
		default:
			continue
		}
		l.warnf("the directory %q is taken literally: %s. If the data is elsewhere, correct log.dirs or metadata.log.dir", path, why)
	}
}
