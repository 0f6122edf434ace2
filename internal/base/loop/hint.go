package loop

// Hint tells a loop that it may have work. Pass it to Group.Sleep, or receive from it in a select. Any number of calls to Wake before the
// loop runs count as one, so the loop must check all of its work after each wake-up. Create a Hint with NewHint.
type Hint chan struct{}

// NewHint returns a Hint with no wake-up pending.
func NewHint() Hint { return make(Hint, 1) }

// Wake ends the current sleep on h, or the next one. It never blocks and is safe for concurrent use.
func (h Hint) Wake() {
	select {
	case h <- struct{}{}:
	default: // a wake-up is pending
	}
}
