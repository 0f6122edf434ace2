package command

import (
	"cmp"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
)

// Release is the version that this source is, or will become. The Makefile reads it from here.
const Release = "0.11.0"

// commit is set by the linker, for builds in which Go does not ask git.
var commit string

// archivedCommit is filled in by git archive, as .gitattributes asks.
const archivedCommit = "$Format:%H$"

// pseudoVersion matches what Go makes up for a commit without a tag.
var pseudoVersion = regexp.MustCompile(`\d{14}-[0-9a-f]{12}`)

// Version identifies this binary.
type Version struct {
	Version string `json:"version"`
	Commit  string `json:"commit,omitempty"`
	Go      string `json:"go"`
	System  string `json:"system"`
}

// BuildVersion fills a Version from what the Go toolchain noted in the binary; version overrides the module's when it is
// not empty. A binary without either has the number of the Release.
func BuildVersion(version string) Version {
	v := Version{Version: cmp.Or(version, Release), Commit: commit, Go: runtime.Version(), System: runtime.GOOS + "/" + runtime.GOARCH}
	if archivedCommit[0] != '$' {
		v.Commit = archivedCommit
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return v
	}
	if version == "" && strings.HasPrefix(info.Main.Version, "v") && !pseudoVersion.MatchString(info.Main.Version) {
		v.Version = info.Main.Version
	}
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			v.Commit = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			v.Commit += " (changed)"
		}
	}
	return v
}

func (v Version) String() string {
	commit := ""
	if v.Commit != "" {
		commit = " commit " + v.Commit
	}
	return v.Version + commit + " (" + v.Go + ", " + v.System + ")"
}
