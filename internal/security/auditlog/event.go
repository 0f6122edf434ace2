package auditlog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/printable"
)

// Kind is what an event is about. The kinds are also the levels of the log: each includes those before it.
type Kind int8

// The kinds of events.
const (
	off Kind = iota
	// Change is a request to change the cluster's metadata, or to delete data.
	Change
	// Authentication is a login, whether it succeeds or not.
	Authentication
	// Denial is an operation that the authorizer has denied.
	Denial
	// Read is a read of records by a person.
	Read
	// Permit is an operation that the authorizer has allowed.
	Permit
)

var (
	levelNames = []string{"off", "changes", "authentication", "denied", "reads", "all"}
	kindNames  = []string{"", "change", "authentication", "authorization", "read", "authorization"}
)

// levelOf returns the last kind that is recorded.
func levelOf(c config.AuditLog) Kind {
	switch i := slices.Index(levelNames, strings.ToLower(c.Level)); {
	case i >= 0:
		return Kind(i)
	case c.File != "":
		return Denial
	default:
		return Change
	}
}

// Outcome is how an action has ended.
type Outcome string

// The outcomes.
const (
	Success Outcome = "success"
	// Denied means that the caller lacks a permission.
	Denied  Outcome = "denied"
	Failure Outcome = "failure"
	// Unknown means that the action may have taken effect, as after a timeout.
	Unknown Outcome = "unknown"
)

// Event is one line of the log.
type Event struct {
	Kind Kind
	// Action names the request, such as CreateTopics, or the step, such as Login.
	Action string
	// Caller's principal is empty for a peer that has no known name. Its Broker counts only if Forwarded is set.
	Caller    identity.Caller
	Forwarded bool
	// ResourceType is in lower case, such as topic. Both may be empty.
	ResourceType, Resource string
	Details                Details
	Outcome                Outcome
	// Error is the name of Kafka's error code, and Reason explains it. Both may be empty.
	Error, Reason string
}

// limited reports whether the rate limit applies (auditlog.AU3).
func (e *Event) limited() bool {
	return e.Kind != Change || e.Outcome != Success && e.Outcome != Unknown
}

// Bounds of a line, in bytes. Events that anyone can cause get the short ones.
const (
	shortText    = 1 << 10
	shortDetails = 4 << 10
	longText     = 32 << 10
	longDetails  = 256 << 10
)

type line struct {
	Time         string          `json:"time"`
	Node         int32           `json:"node"`
	Event        string          `json:"event"`
	Action       string          `json:"action,omitempty"`
	Outcome      Outcome         `json:"outcome,omitempty"`
	Principal    string          `json:"principal,omitempty"`
	ByToken      bool            `json:"delegation_token,omitempty"`
	Host         string          `json:"host,omitempty"`
	Listener     string          `json:"listener,omitempty"`
	ClientID     string          `json:"client_id,omitempty"`
	ForwardedBy  *int32          `json:"forwarded_by,omitempty"`
	ResourceType string          `json:"resource_type,omitempty"`
	Resource     string          `json:"resource,omitempty"`
	Details      json.RawMessage `json:"details,omitempty"`
	Error        string          `json:"error,omitempty"`
	Reason       string          `json:"reason,omitempty"`
}

func newLine(now time.Time, node int32, event string) line {
	return line{Time: now.UTC().Format("2006-01-02T15:04:05.000Z"), Node: node, Event: event}
}

// encode returns the line of an event, with its line break.
func (e *Event) encode(now time.Time, node int32) []byte {
	maxText, maxDetails := longText, longDetails
	if e.limited() {
		maxText, maxDetails = shortText, shortDetails
	}
	l := newLine(now, node, kindNames[e.Kind])
	l.Action, l.Outcome, l.Error, l.Reason = e.Action, e.Outcome, e.Error, clip(e.Reason, shortText)
	l.Principal, l.ByToken = principalText(e.Caller.Principal), e.Caller.ByToken
	l.Host, l.Listener, l.ClientID = e.Caller.Host, e.Caller.Listener, clip(e.Caller.ClientID, shortText)
	l.ResourceType, l.Resource = e.ResourceType, clip(e.Resource, maxText)
	if e.Forwarded {
		l.ForwardedBy = &e.Caller.Broker
	}
	if len(e.Details) > 0 {
		l.Details = e.Details.encode(maxDetails)
	}
	return marshal(l)
}

// marshal ends its result with a line break.
func marshal(v any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		return marshal(Details{"unencodable": err.Error()})
	}
	return escapeControls(b.Bytes())
}

// escapeControls escapes what JSON allows in a string but a terminal acts on, such as DEL and changes of the writing
// direction (auditlog.AU5). The encoder has escaped every line break but the last.
func escapeControls(encoded []byte) []byte {
	isRaw := func(r rune) bool { return r != '\n' && printable.IsControl(r) }
	if !bytes.ContainsFunc(encoded, isRaw) {
		return encoded
	}
	var escaped []byte
	for _, r := range string(encoded) {
		if isRaw(r) {
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		} else {
			escaped = utf8.AppendRune(escaped, r)
		}
	}
	return escaped
}

func principalText(p identity.Principal) string {
	if cmp.Or(p.Type, p.Name) == "" {
		return ""
	}
	return clip(p.String(), shortText)
}

func clip(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "..."
}
