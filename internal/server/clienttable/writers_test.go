package clienttable

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWritersOfATopicHaveOnlyItsBytes(t *testing.T) {
	table, both, reader := New(start), &Meter{}, &Meter{}
	table.Open(both)
	table.Open(reader)
	reader.Count(sender("reader"), &Counts{Requests: 1, BytesIn: 50})
	both.Count(sender("both"), &Counts{Requests: 2, BytesIn: 1200})
	both.CountWrite("both", "orders", 100)
	both.CountWrite("both", "events", 1000)
	list := table.ListWriters(start, time.Minute, "orders")
	require.Len(t, list.Clients, 1)
	got := byID(list)["both"]
	require.Equal(t, []float64{100, 2, 1}, []float64{got.BytesIn, got.Requests, float64(got.Connections)})
	require.Len(t, table.List(start, time.Minute).Clients, 2)

	for i := range keptIntervals {
		table.Advance(start.Add(time.Duration(i+1) * Interval))
	}
	require.Empty(t, table.writers.rows)
	require.Zero(t, testing.AllocsPerRun(100, func() { both.CountWrite("both", "orders", 1) }), "clienttable.T1")
}

// clienttable.T2, T3, T4
func TestManyWritersAreBoundedAndKeepTheHeaviest(t *testing.T) {
	table := New(start)
	write := func(clientID string, bytes int, topics ...string) {
		m := &Meter{}
		m.Identify(sender(clientID))
		for _, topic := range topics {
			m.CountWrite(clientID, topic, bytes)
		}
		table.Close(start, m)
	}
	write("heavy", 5, "orders")
	for i := range 2 * maxWriters {
		write(fmt.Sprint(i), 1, "orders")
	}
	list, sum := table.ListWriters(start, time.Minute, "orders"), 0.0
	for _, c := range list.Clients {
		sum += c.BytesIn
	}
	require.LessOrEqual(t, len(list.Clients), maxWriters+1)
	require.Equal(t, []float64{5, 5 + 2*maxWriters}, []float64{byID(list)["heavy"].BytesIn, sum})
	require.False(t, list.LacksWriters)

	var topics []string
	for i := range maxDestinations + 1 {
		topics = append(topics, fmt.Sprint(i))
	}
	write("everywhere", 1, topics...)
	require.True(t, table.ListWriters(start, time.Minute, "orders").LacksWriters)
}
