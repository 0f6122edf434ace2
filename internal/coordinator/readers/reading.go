package readers

import (
	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kbroker/kbroker/cleaner/coord"
)

// ReadingTag is the tagged field of an offset or a share snapshot that holds a coord.Reading. It is far above the
// numbers of Apache Kafka, which skips it.
const ReadingTag = 0x6b00

// The bits of the last number.
const (
	doubtfulBit = 1 << iota
	resumedBit
)

// AppendReading appends the contents of that field, which take less than 128 bytes. It leaves out the zeros at the end.
func AppendReading(b []byte, r *coord.Reading) []byte {
	var flags int64
	if r.Doubtful {
		flags |= doubtfulBit
	}
	if r.Resumed {
		flags |= resumedBit
	}
	numbers := []int64{r.BeganMs, r.CheckedMs, r.MissedMs, r.MissedFrom, r.LateMs, r.LateFrom, r.Floor, r.RewoundMs, r.RewoundFrom, flags}
	for len(numbers) > 0 && numbers[len(numbers)-1] == 0 {
		numbers = numbers[:len(numbers)-1]
	}
	for _, v := range numbers {
		b = kbin.AppendVarlong(b, v)
	}
	return b
}

// DecodeReading is the inverse of AppendReading. It ignores further numbers.
func DecodeReading(b []byte) coord.Reading {
	var n [10]int64
	in := kbin.Reader{Src: b}
	for i := 0; i < len(n) && len(in.Src) > 0; i++ {
		n[i] = in.Varlong()
	}
	return coord.Reading{BeganMs: n[0], CheckedMs: n[1], MissedMs: n[2], MissedFrom: n[3], LateMs: n[4], LateFrom: n[5],
		Floor: n[6], RewoundMs: n[7], RewoundFrom: n[8], Doubtful: n[9]&doubtfulBit != 0, Resumed: n[9]&resumedBit != 0}
}
