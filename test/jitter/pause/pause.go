// Package pause holds goroutines back at random, as a busy machine does. Only the copies of the sources that test/jitter
// compiles call it.
package pause

import (
	"math/rand/v2"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// Sites is how many places At can tell apart.
const Sites = 1 << 16

const (
	// The nth visit of a site pauses with the chance weight/(firstOdds+n). A site in a hot loop thus costs little time.
	weight, firstOdds = 6, 12
	// A pause lasts shortest, doubled fewer than doublings times.
	shortest, doublings = 50 * time.Microsecond, 8
)

// visits counts the visits of each site that pauses in this process, from 1. The other sites stay at 0.
var visits = choose()

// choose picks between a half and a 32nd of the sites. Pauses at all sites would slow all goroutines alike and change no order.
func choose() *[Sites]uint32 {
	var chosen [Sites]uint32
	oneIn := 2 << rand.IntN(5)
	for site := range chosen {
		if rand.IntN(oneIn) == 0 {
			chosen[site] = 1
		}
	}
	return &chosen
}

// At may hold the calling goroutine back for some milliseconds. It is safe for concurrent use and does not allocate. The site
// must be below Sites.
//
// The counts are not synchronized, because that would order the goroutines and hide races. A lost count does no harm.
//
//go:norace
func At(site int) {
	n := visits[site]
	if n == 0 {
		return
	}
	visits[site] = n + 1
	if rand.Uint32N(firstOdds+n) >= weight {
		return
	}
	runtime.Gosched()
	// A system call takes real time. time.Sleep would move the clock of a synctest bubble, which a busy machine never does.
	wait := unix.NsecToTimeval(int64(shortest << rand.IntN(doublings)))
	_, _ = unix.Select(0, nil, nil, nil, &wait) // a signal only shortens the pause
}
