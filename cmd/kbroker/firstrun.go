package main

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/config"
)

// withTrialDefaults spares the first consumer of a node without any configuration the wait for other members.
func withTrialDefaults(o config.Options) config.Options {
	if inImage() { // a mounted file may configure the node
		return o
	}
	if o.File == "" && len(o.Overrides) == 0 && !slices.ContainsFunc(o.Env, func(v string) bool { return strings.HasPrefix(v, "KAFKA_") }) {
		o.Overrides = []string{"group.initial.rebalance.delay.ms=0"}
	}
	return o
}

var needsQuotes = regexp.MustCompile(`[^\w/\\:.@+-]`)

// shellCommand returns the words that run this program from another shell in the same directory.
func shellCommand(executable string) string {
	if _, err := exec.LookPath("kbroker"); err == nil || executable == "" {
		return "kbroker"
	}
	if _, err := os.Stat("cmd/kbroker/main.go"); err == nil && strings.Contains(executable, "go-build") {
		return "go run ./cmd/kbroker"
	}
	if needsQuotes.MatchString(executable) {
		return "'" + strings.ReplaceAll(executable, "'", `'\''`) + "'"
	}
	return executable
}
