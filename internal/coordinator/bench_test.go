package coordinator_test

import (
	"context"
	"testing"
	"time"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/coordtest"
)

// BenchmarkWrite is one operation with one record, from call to answer, on a log that commits at once.
func BenchmarkWrite(b *testing.B) {
	log := coordtest.New()
	rt, err := coordinator.New(coordinator.Options[*dict]{Topic: topic, Log: log, NewShard: newDict})
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() { _ = rt.Run(ctx) }()
	log.Lead(tp(0), 1)
	rt.Elected(0, 1)
	r := []coordinator.Record{rec("key", "value")}
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			_, err := coordinator.Write(ctx, rt, 0, func(d *dict, _ time.Time) (coordinator.Result, int, error) {
				d.offsets = d.offsets[:0]
				return coordinator.Result{Records: r}, 0, nil
			})
			if err != nil {
				b.Error(err)
			}
		}
	})
}
