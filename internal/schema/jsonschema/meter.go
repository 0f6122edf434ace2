package jsonschema

import (
	"time"

	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/schema/source"
)

const (
	// maxSteps is the budget of a check, which is about a second. Unchanged subschemas cost nearly nothing.
	maxSteps = 10_000_000
	// maxRecursion limits the depth of a proof or a validation.
	maxRecursion = 20 * source.MaxDepth
	// stepBytes estimates the memory that a step leaves behind, and levelBytes the stack of one level of recursion.
	stepBytes  = 16
	levelBytes = 4 << 10
)

var errTooComplex = source.TooLarge("the work exceeds its limit: simplify the schema's alternatives and patterns")

// meter is the budget of one check or validation. Once err is set, all results are meaningless.
type meter struct {
	left, depth int
	// backtracking is the time spent on patterns that cannot be matched in linear time.
	backtracking time.Duration
	err          error

	account *memory.Account
	// owed is the memory that has not been charged yet.
	owed    int64
	deepest int
}

func (m *meter) fail(err error) {
	if m.err == nil {
		m.err = err
	}
}

// spend reports whether the work may go on.
func (m *meter) spend(steps int) bool {
	m.left -= steps
	if m.left < 0 || m.depth > maxRecursion {
		m.fail(errTooComplex)
	}
	deeper := max(m.depth-m.deepest, 0)
	m.deepest += deeper
	return m.allocate(int64(steps)*stepBytes + int64(deeper)*levelBytes)
}

// allocate is spend for memory. It charges the account in portions, because steps are much cheaper than charges.
func (m *meter) allocate(bytes int64) bool {
	const portion = 32 << 10
	if m.owed += bytes; m.owed >= portion && m.err == nil {
		m.owed, m.err = 0, m.account.Charge(m.owed)
	}
	return m.err == nil
}
