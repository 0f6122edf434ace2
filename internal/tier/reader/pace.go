package reader

import "time"

// Admit counts n bytes that another part of the broker is about to download against Limits.BytesPerSecond. If it returns a pause,
// it has counted nothing, and the caller must ask again after that.
func (r *Reader) Admit(n int, now time.Time) (pause time.Duration) {
	rate := r.o.Limits().BytesPerSecond
	if pause = r.pace.Delay(rate, now); pause <= 0 {
		r.pace.Record(n, rate, now)
	}
	return pause
}
