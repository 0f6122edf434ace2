package cleaner

import (
	"context"
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
)

// Survey rebuilds Retained after a restart. It is a pass with Settings.ReadOnly that cannot be throttled or ended.
func Survey(l Log, cleanUpTo int64) (Retained, error) {
	now := time.Now()
	a, err := Assess(l, cleanUpTo, now)
	if err != nil {
		return Retained{}, err
	}
	s := Settings{ReadOnly: true, Throttle: func(context.Context, int) error { return nil }}
	result, err := Run(context.Background(), l, a, coord.Limits{}, now, s)
	return result.Retained, err
}
