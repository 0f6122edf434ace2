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

A request with an unlisted key or version closes the connection, as in Apache Kafka. ApiVersions is the exception: it always gets a response.
Versions in parentheses are the legacy ones of [old clients](old-clients.md). [authorization.md](authorization.md) lists the rights that requests need.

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
	w.WriteString("\n## Differences from Apache Kafka\n\n[Quotas](quotas.md) and [internal topics](internal-topics.md) have pages of their own.\n")
	for _, a := range apis {
		if len(a.Deviations) == 0 {
			continue
		}
		fmt.Fprintf(&w, "\n### %s (%d)\n\n", a.Name(), a.Key)
		for _, d := range a.Deviations {
			fmt.Fprintf(&w, "* %s\n", d)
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
