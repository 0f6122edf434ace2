package loop

import "time"

// Backoff returns the pause after one more failure: twice the previous one, but at least first and at most longest.
// The previous pause is 0 after a success.
func Backoff(previous, first, longest time.Duration) time.Duration {
	return min(max(first, 2*previous), longest)
}

// NthBackoff returns what Backoff arrives at if so many failures in a row have preceded this one.
func NthBackoff(failures int, first, longest time.Duration) time.Duration {
	pause := min(first, longest)
	for ; failures > 0 && 0 < pause && pause < longest; failures-- {
		pause = Backoff(pause, first, longest)
	}
	return pause
}
