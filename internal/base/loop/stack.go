package loop

// stackBytes is enough for a goroutine that reads a log and writes to a socket.
const stackBytes = 12 << 10

// GrowStack gives a new goroutine its whole stack in one step. Call it first in a goroutine that is started for a single
// request. The runtime would otherwise double the stack several times and adjust every frame on it each time, which
// takes longer than a small request itself.
func GrowStack() { largeFrame(-1) }

// largeFrame touches its frame only for a valid index.
//
//go:noinline
func largeFrame(index int) byte {
	if index < 0 {
		return 0
	}
	var frame [stackBytes]byte
	frame[index] = 1
	return frame[stackBytes-1-index]
}
