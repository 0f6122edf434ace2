package mirrors

import (
	"context"
	"fmt"
	"strings"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/mirrors"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

// previewPromotion serves promote --dry-run.
func previewPromotion(ctx context.Context, r *command.Remote, cl *admin.Client, w mirrors.Wait) error {
	v, err := mirrors.PreviewPromotion(ctx, cl, w)
	if err == nil {
		err = show(r, v, func(p *report) { p.preview(&v) })
	}
	if err == nil && len(v.Blockers) > 0 {
		return &command.ExitError{Code: command.ExitFailed}
	}
	return err
}

func (p *report) preview(v *mirrorapi.Preview) {
	p.line("%s and %s of mirror %s would move", output.Plural(len(v.Topics), "topic"), output.Plural(len(v.Groups), "group"), v.Mirror)
	if len(v.Groups) > 0 {
		p.table("GROUP READS NOTE", func(t *output.Table) {
			for _, g := range v.Groups {
				note := ""
				if g.Active {
					note = "has members in the source"
				}
				t.Row(g.Name, mirrorapi.Some(g.Topics), note)
			}
		})
	}
	p.writers(v.Transactions)
	if len(v.Settings) > 0 {
		p.table("BROKER-SETTING SOURCE HERE", func(t *output.Table) {
			for _, s := range v.Settings {
				t.Row(s.Name, s.Source, s.Here)
			}
		})
	}
	p.line("")
	for _, text := range v.Transactions.Unknown {
		p.line("transactional ids not known: %s", text)
	}
	if len(v.Transactions.Writers) == 0 && len(v.Transactions.Unknown) == 0 {
		p.line("the source remembers no transactional producer of these topics")
	}
	if v.SettingsError != "" {
		p.line("not compared: %s", v.SettingsError)
	}
	p.notes(v.Notes...)
	for _, text := range v.Waits {
		p.line("would wait: %s", text)
	}
	for _, text := range v.Blockers {
		p.line("blocked: %s", text)
	}
	switch {
	case len(v.Blockers) > 0:
		p.line("nothing has changed; the promotion would fail, even with the clients stopped")
	case len(v.Waits) > 0:
		p.line("nothing has changed; the promotion needs these waits to end")
	default:
		p.line("nothing has changed; nothing is in the way of the promotion")
	}
}

func (p *report) writers(v *mirrorapi.Transactions) {
	if len(v.Writers) == 0 {
		return
	}
	p.table("TRANSACTIONAL-ID IDS WRITES LAST-WRITE OPEN", func(t *output.Table) {
		for _, w := range v.Writers {
			open := strings.Join(w.OpenIDs, ", ")
			if more := w.Open - len(w.OpenIDs); more > 0 {
				open += fmt.Sprintf(", and %d more", more)
			}
			t.Row(w.Name, w.IDs, mirrorapi.Some(w.Topics), admin.TimeOf(w.LastWriteMs), open)
		}
	})
	if v.OmittedIDs > 0 {
		p.line("and %s; name fewer topics, or run 'kbroker transaction list' in the source", output.Plural(v.OmittedIDs, "more id"))
	}
}
