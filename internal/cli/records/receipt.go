package records

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// receiptWriter has the beginning and the end that the receipts for keys and for records share.
type receiptWriter struct {
	rc   *keys.Receipt
	text strings.Builder
}

func beginReceipt(rc *keys.Receipt) *receiptWriter {
	w := &receiptWriter{rc: rc}
	w.line("%s\n", rc.Summary)
	w.line("Receipt:   %s", rc.Receipt)
	if rc.Reference != "" {
		w.line("Reference: %s", rc.Reference)
	}
	return w
}

func (w *receiptWriter) line(format string, a ...any) {
	w.text.WriteString(printable.Sprintf(format+"\n", a...))
}

const lacksPlaceWarning = "warning: no record has the selected field, key or header"

// warnings adds the lines about a topic's data that the selector cannot reach.
func (w *receiptWriter) warnings(e *keys.TopicErasure) {
	if e.LacksPlace() {
		w.line("           %s", lacksPlaceWarning)
	}
	if e.Orphans.Keys > 0 {
		w.line("           left %s whose newest value names nobody, at %s", output.Plural(e.Orphans.Keys, "key"), e.Orphans.Offsets)
	}
}

// end takes the words for what no copy has any more.
func (w *receiptWriter) end(gone string) string {
	var brokers []int32
	for _, e := range w.rc.Topics {
		brokers = append(brokers, e.Brokers...)
	}
	if len(brokers) > 0 {
		w.line("Searched:  brokers %s, at %s", output.JoinInts(slices.Compact(lists.Sorted(brokers))), output.Time(w.rc.Ended))
	}
	scope := "No copy"
	if !w.rc.Complete {
		scope = "Except in the topics that are NOT ERASED, no copy"
	}
	w.line("\n%s that the cluster controls has %s.", scope, gone)
	if w.rc.TombstoneNote != "" {
		w.line("%s", w.rc.TombstoneNote)
	}
	w.line("%s\nNot covered:", w.rc.Selector.Note)
	for _, exception := range w.rc.NotCovered {
		w.line("  - %s", exception)
	}
	return w.text.String()
}

func receiptText(rc *keys.Receipt, inValue bool) string {
	w := beginReceipt(rc)
	line := w.line
	line("Keys:      %d (%d found, %d written again), selected by %s", rc.Keys, rc.Keys-len(rc.NotFound), len(rc.WrittenAgain), rc.Selector.Kind)
	line("Hash:      %s (salt %s)", rc.Selector.Hash, rc.Selector.Salt)
	for _, e := range rc.Topics {
		switch {
		case e.Shortfall() != "":
			line("Topic:     %s: NOT ERASED: %s", e.Topic, e.Shortfall())
		case !rc.Complete && e.Coverage == keyview.Unknown:
			line("Topic:     %s: NOT ERASED: the records that were ignored may be the person's", e.Topic)
		case e.Confirmed:
			line("Topic:     %s (%s): %s", e.Topic, e.Compaction.TopicID, output.Plural(e.Found, "key"))
		default:
			line("Topic:     %s: not compacted, and has no matching value", e.Topic)
		}
		line("           %s", searchOf(e))
		w.tally(e.Tally)
		w.warnings(e)
	}
	line("Written:   %s", tombstonesOf(rc))
	what := "a value that these keys had"
	if inValue {
		what = "a value with this field from"
	}
	return w.end(what + " before " + output.Time(rc.Began))
}

func recordReceiptText(rc *keys.Receipt) string {
	w := beginReceipt(rc)
	w.line("Selected:  by %s", rc.Selector.Kind)
	w.line("Hash:      %s (salt %s)", rc.Selector.Hash, rc.Selector.Salt)
	for _, e := range rc.Topics {
		switch {
		case e.MayKeepRecords():
			w.line("Topic:     %s: NOT ERASED: %s", e.Topic, cmp.Or(e.Shortfall(), "the records that were ignored may be the person's"))
		case e.Confirmed:
			w.line("Topic:     %s (%s): %s", e.Topic, e.TopicID, output.Plural(e.Found, "record"))
		default:
			w.line("Topic:     %s: it has no matching record, and its other copies were not checked", e.Topic)
		}
		w.line("           %s", searchOf(e))
		w.tally(e.Tally)
		w.warnings(e)
		for _, p := range e.Partitions {
			w.line("           partition %d: %s", p.Partition, offsetsOf(p))
		}
	}
	return w.end("a selected record in the searched offsets")
}

func offsetsOf(p *keys.PartitionErasure) string {
	searched := "no offsets to search"
	if p.Searched.From < p.Searched.Below {
		searched = "searched " + nameOffsets(erased.Range{First: p.Searched.From, Last: p.Searched.Below - 1}.String())
	}
	var offsets []string
	for _, e := range p.Erased {
		offsets = append(offsets, e.Offsets)
	}
	if len(offsets) == 0 {
		return searched
	}
	return searched + ", erased " + nameOffsets(strings.Join(offsets, ","))
}

func nameOffsets(list string) string {
	if strings.ContainsAny(list, ",-") {
		return "offsets " + list
	}
	return "offset " + list
}

// searchOf says what the search of a topic has shown, and how it has read the records.
func searchOf(e *keys.TopicErasure) string {
	var forms []string
	for _, f := range e.ReadAs {
		forms = append(forms, fmt.Sprintf("%s (%s)", f.Form, output.Plural(int(f.Records), "record")))
	}
	how := "read as " + strings.Join(forms, ", ")
	if e.LookedUp {
		how = "looked up by exact bytes"
	} else if len(forms) == 0 {
		how = "no record with a value was read"
	}
	return strings.TrimSpace(string(e.Coverage)+" "+admin.Abridge(e.Types)) + "; " + how
}

func tombstonesOf(rc *keys.Receipt) string {
	var partitions []string
	total := 0
	for _, e := range rc.Topics {
		for _, p := range lists.SortedKeys(e.Tombstones) {
			partitions, total = append(partitions, fmt.Sprintf("%s-%d", e.Topic, p)), total+e.Tombstones[p]
		}
	}
	if total == 0 {
		return "no tombstone"
	}
	return output.Plural(total, "tombstone") + " in " + admin.AbridgePartitions(partitions)
}
