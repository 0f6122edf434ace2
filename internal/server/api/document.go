package api

import (
	"fmt"
	"io"
	"strings"
)

// WriteDocument generates docs/reference/apis.md from the registrations.
func WriteDocument(to io.Writer) error {
	var w strings.Builder
	w.WriteString(`# Kafka APIs that kbroker serves

Generated from the registrations in internal/server/api by ` + "`go generate ./internal/server/api`" + `; do not edit.

A request with an unlisted API key or version closes the connection, as in Apache Kafka, except that ApiVersions always
gets a response. Versions in parentheses are served for [old clients](old-clients.md). See also the
[permissions](../deploy/security.md#grant-permissions) that requests need and the
[differences from Kafka](#differences-from-kafka).

| Key | API | Versions | What each version added |
|--:|--|--|--|
`)
	apis := NewTable(AtBrokers).Public()
	for _, a := range apis {
		fmt.Fprintf(&w, "| %d | %s | %s | %s |\n", a.Key, a.Name(), a.versions(), strings.Join(a.Since, "; "))
	}
	var names []string
	for _, a := range NewTable(AtControllers).Public() {
		names = append(names, fmt.Sprintf("%s (%d)", a.Name(), a.Key))
	}
	fmt.Fprintf(&w, "\nController listeners (`controller.listener.names`) serve, in the same versions: %s.\n", strings.Join(names, ", "))
	w.WriteString("\n## Differences from Kafka\n\n| Request | Difference |\n|---|---|\n")
	for _, a := range apis {
		if len(a.Deviations) > 0 {
			fmt.Fprintf(&w, "| %s | %s |\n", a.Name(), strings.Join(a.Deviations, " "))
		}
	}
	_, err := io.WriteString(to, w.String())
	return err
}

func (a *API) versions() string {
	text := fmt.Sprintf("%d-%d", a.Min, a.Max)
	if a.Min == a.Max {
		text = fmt.Sprint(a.Min)
	}
	if a.Legacy == 1 {
		text += fmt.Sprintf(" (%d)", a.Lowest())
	} else if a.Legacy > 1 {
		text += fmt.Sprintf(" (%d-%d)", a.Lowest(), a.Min-1)
	}
	return text
}
