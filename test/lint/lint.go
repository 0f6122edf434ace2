// Package lint checks the files that are not Go. run.sh does that for JavaScript, shell and Python. Java is checked by javac,
// wherever a suite compiles it.
package lint

import (
	_ "embed"
	"path/filepath"
	"strings"
)

//go:embed older-files.txt
var olderFiles string

// JavacFlags returns the flags with which javac fails on any warning about a source file. It returns none for a file that is
// older than this check. The file may be a copy, so only its name counts.
func JavacFlags(file string) []string {
	if strings.Contains(olderFiles, "/"+filepath.Base(file)+"\n") {
		return nil
	}
	// Other people's jars name files that do not exist, and bring annotation processors.
	return []string{"-Xlint:all,-path", "-proc:none", "-Werror"}
}
