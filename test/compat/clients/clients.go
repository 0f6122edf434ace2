// Package clients holds the programs that try kbroker with the clients of other languages. They print a line per case, see
// ../matrix, which installs what they need and runs them.
//
//	cases.txt    what every client must manage
//	java/        Run.java and the cases with the Java clients
//	node/        run.js, the cases written once, and a module per client
//	python/      the same in Python
//	*/old*       drivers of old clients, whose cases are in ../matrix
//	*/consume*   consumers that read the shapes of logs, as python/faust does
//	*/schemas    drivers of the schema registry's serializers, likewise
//	*/readers    the packages of ../../readers
//	*/applications  those of ../../internal/apps
package clients

import (
	"embed"
	"strings"
)

// Files are the programs, each language in its folder.
//
//go:embed cases.txt java node python go
var Files embed.FS

// Cases are the names in cases.txt, in its order.
func Cases() ([]string, error) {
	return names("cases.txt", func(line string) (string, bool) {
		name, _, ok := strings.Cut(line, "  ")
		return name, ok && !strings.HasPrefix(line, "#")
	})
}

// ToolCases are the names in a script of Apache Kafka's tools, such as java/tools.txt, in its order.
func ToolCases(script string) ([]string, error) {
	return names("java/"+script, func(line string) (string, bool) { return strings.CutPrefix(line, "== ") })
}

// names applies a function to each line of a file and collects the names that it finds.
func names(file string, find func(line string) (string, bool)) ([]string, error) {
	text, err := Files.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var found []string
	for line := range strings.Lines(string(text)) {
		if name, ok := find(strings.TrimSuffix(line, "\n")); ok {
			found = append(found, name)
		}
	}
	return found, nil
}
