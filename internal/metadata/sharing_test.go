package metadata

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

// A field that the comparison forgot would leak from one partition into another.
func TestPartitionsThatDifferInAnyFieldAreNotShared(t *testing.T) {
	for i := range reflect.TypeFor[Partition]().NumField() {
		var recent recentPartitions
		var p Partition
		zero := recent.intern(&p)
		switch f := reflect.ValueOf(&p).Elem().Field(i); f.Kind() {
		case reflect.Slice:
			f.Set(reflect.MakeSlice(f.Type(), 1, 1))
		case reflect.Bool:
			f.SetBool(true)
		case reflect.Pointer:
			f.Set(reflect.New(f.Type().Elem()))
			replicas := f.Elem().Field(0)
			replicas.Set(reflect.MakeSlice(replicas.Type(), 1, 1))
		default:
			f.SetInt(1)
		}
		require.Equal(t, &p, recent.intern(&p))
		require.Same(t, zero, recent.intern(&Partition{}))
	}
}

func TestInternedPartitionsKeepTheirValues(t *testing.T) {
	var recent recentPartitions
	var want, got []*Partition
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range int32(300) {
		p := &Partition{Leader: []int32{i, 200 - i, rng.Int32N(30)}[i/100]}
		want, got = append(want, p), append(got, recent.intern(p))
	}
	require.Equal(t, want, got)
}
