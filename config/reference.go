package config

import (
	_ "embed" // the page
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"text/template"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//go:embed reference.tmpl
var referencePage string

// WriteReference writes docs/reference/configuration.md: every key of every resource with its type, default, bounds and meaning.
func WriteReference(w io.Writer) error {
	page, err := template.New("reference").Funcs(template.FuncMap{
		"lower":  strings.ToLower,
		"cell":   func(s string) string { return strings.ReplaceAll(s, "|", `\|`) },
		"own":    func(r string) []*Key { return keysWhere(r, func(k *Key) bool { return k.Own && k.Acts }) },
		"acting": func(r string) []*Key { return keysWhere(r, func(k *Key) bool { return k.Acts && !k.Own }) },
		"idle":   func(r string) []*Key { return keysWhere(r, func(k *Key) bool { return !k.Acts }) },
		"default": func(k *Key) string {
			switch d := k.shownDefault(); {
			case d == nil:
				return "none"
			case *d == "":
				return "empty"
			default:
				return "`" + strings.ReplaceAll(*d, ",", ", ") + "`"
			}
		},
		"change": func(k *Key) string {
			if k.Plugin {
				return "refused"
			}
			if k.AtStart {
				return "restart"
			}
			return map[Dynamic]string{ReadOnly: "restart", PerBroker: "broker", ClusterWide: "cluster"}[k.Dynamic]
		},
		"broker": func(k *Key) string {
			if len(k.Synonyms) == 0 || k.Synonyms[0] == k.Name {
				return ""
			}
			return "`" + strings.Join(k.Synonyms, "`, `") + "`"
		},
	}).Parse(referencePage)
	if err != nil {
		return fmt.Errorf("reference page: %w", err)
	}
	if err := page.Execute(w, nil); err != nil {
		return fmt.Errorf("reference page: %w", err)
	}
	return nil
}

// shownDefault returns the value that a node without any settings has.
func (k *Key) shownDefault() *string {
	if d, ok := chosenDefaults[k.Name]; ok && brokerKeys.byName[k.Name] == k {
		return &d
	}
	if k.Name == flushMessagesKey || k.Name == flushMessagesDefaultKey {
		return new("1") // See Config.SyncingByDefault.
	}
	return k.Default
}

var resourceWords = map[string]kmsg.ConfigResourceType{
	"broker": ResourceBroker, "topic": ResourceTopic, "group": ResourceGroup, "client-metrics": ResourceClientMetrics,
}

func keysWhere(resource string, pick func(*Key) bool) []*Key {
	var keys []*Key
	for _, k := range Keys(resourceWords[resource]) {
		if pick(k) {
			keys = append(keys, k)
		}
	}
	return keys
}

// WriteHelp writes the broker keys that act, one line each, for the broker's --help.
func WriteHelp(w io.Writer) error {
	tab := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, k := range keysWhere("broker", func(k *Key) bool { return k.Acts }) {
		d := ""
		if v := orEmpty(k.shownDefault()); v != "" {
			d = " (default " + v + ")"
		}
		if _, err := fmt.Fprintf(tab, "  %s\t%s%s\n", k.Name, k.Doc, d); err != nil {
			return fmt.Errorf("help: %w", err)
		}
	}
	return tab.Flush()
}
