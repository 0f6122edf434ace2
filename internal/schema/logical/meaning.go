package logical

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"math/big"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/tidwall/gjson"
)

// Kind is a logical type.
type Kind uint8

// The kinds.
const (
	Plain Kind = iota
	// Bytes are shown as text if they are text, and otherwise as a UUID if there are 16.
	Bytes
	// Decimal is the bytes of a number without its point. VariableDecimal is an object with such a value and its scale.
	Decimal
	VariableDecimal
	// Date counts days since 1970, Timestamp units since then, and TimeOfDay units since midnight.
	Date
	Timestamp
	TimeOfDay
	// Union is an object with exactly one member, as in Avro's {"long":7}. It is replaced by that member's value.
	Union
)

// Longer decimals and byte strings stay as they were written. Most databases end at 38 digits.
const (
	maxDecimalBytes = 64
	maxScale        = 64
	maxBytesAsText  = 4096
)

// Meaning says how to convert one value.
type Meaning struct {
	Kind  Kind
	Scale int
	Unit  time.Duration
	// Latin1 is set if bytes are written as one character each, as in Avro's JSON. Otherwise they are in base64.
	Latin1 bool
}

// Named returns the meaning of a logical type of Connect, Debezium, Avro or Confluent's Protobuf. It is Plain for other names.
func Named(name string) Meaning {
	switch name {
	case "org.apache.kafka.connect.data.Decimal":
		return Meaning{Kind: Decimal}
	case "io.debezium.data.VariableScaleDecimal", "confluent.type.Decimal":
		return Meaning{Kind: VariableDecimal}
	case "google.protobuf.BytesValue":
		return Meaning{Kind: Bytes}
	case "org.apache.kafka.connect.data.Date", "io.debezium.time.Date", "date":
		return Meaning{Kind: Date}
	case "org.apache.kafka.connect.data.Timestamp", "io.debezium.time.Timestamp", "timestamp-millis", "local-timestamp-millis":
		return Meaning{Kind: Timestamp, Unit: time.Millisecond}
	case "io.debezium.time.MicroTimestamp", "timestamp-micros", "local-timestamp-micros":
		return Meaning{Kind: Timestamp, Unit: time.Microsecond}
	case "io.debezium.time.NanoTimestamp", "timestamp-nanos", "local-timestamp-nanos":
		return Meaning{Kind: Timestamp, Unit: time.Nanosecond}
	case "org.apache.kafka.connect.data.Time", "io.debezium.time.Time", "time-millis":
		return Meaning{Kind: TimeOfDay, Unit: time.Millisecond}
	case "io.debezium.time.MicroTime", "time-micros":
		return Meaning{Kind: TimeOfDay, Unit: time.Microsecond}
	case "io.debezium.time.NanoTime":
		return Meaning{Kind: TimeOfDay, Unit: time.Nanosecond}
	}
	return Meaning{}
}

// convert appends the JSON of a value. It returns false if the value stays as it is (logical.L1).
func (m Meaning) convert(out []byte, value gjson.Result) ([]byte, bool) {
	var text string
	switch m.Kind {
	case Decimal:
		text = FormatDecimal(m.bytesOf(value), m.Scale)
		return append(out, text...), text != ""
	case VariableDecimal:
		text = FormatDecimal(m.bytesOf(value.Get("value")), int(value.Get("scale").Int()))
		return append(out, text...), text != ""
	case Bytes:
		text = FormatBytes(m.bytesOf(value))
	case Date, Timestamp, TimeOfDay:
		if value.Type == gjson.Number {
			text = m.formatTime(value.Raw)
		}
	default:
	}
	if text == "" {
		return out, false
	}
	return gjson.AppendJSONString(out, text), true
}

func (m Meaning) bytesOf(value gjson.Result) (content []byte) {
	if value.Type != gjson.String || len(value.Str) > maxBytesAsText {
		return nil
	}
	if m.Latin1 {
		for _, character := range value.Str {
			content = append(content, byte(character))
		}
		return content
	}
	content, err := base64.StdEncoding.DecodeString(value.Str)
	if err != nil {
		return nil
	}
	return content
}

// formatTime returns nothing outside of the years 1 to 9999, where databases keep their values for infinity.
func (m Meaning) formatTime(digits string) string {
	const secondsPerDay, firstSecond, endSecond = 24 * 60 * 60, -62_135_596_800, 253_402_300_800
	count, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || (m.Kind == Date && count != int64(int32(count))) {
		return ""
	}
	seconds, nanos, layout := count*secondsPerDay, int64(0), time.DateOnly
	if m.Kind != Date {
		perSecond := int64(time.Second / m.Unit)
		seconds, nanos, layout = count/perSecond, count%perSecond*int64(m.Unit), time.RFC3339Nano
	}
	fits := firstSecond <= seconds && seconds < endSecond
	if m.Kind == TimeOfDay {
		fits, layout = count >= 0 && seconds < secondsPerDay, "15:04:05.999999999"
	}
	if !fits {
		return ""
	}
	return time.Unix(seconds, nanos).UTC().Format(layout)
}

// ParseTime is the reverse of the conversion of a date or a time. It refuses a time that is more precise than the unit.
func (m Meaning) ParseTime(text string) (count int64, ok bool) {
	layout := map[Kind]string{Date: time.DateOnly, Timestamp: time.RFC3339Nano, TimeOfDay: time.TimeOnly}[m.Kind]
	t, err := time.Parse(layout, text)
	if layout == "" || err != nil {
		return 0, false
	}
	const secondsPerDay = 24 * 60 * 60
	seconds, nanos := t.Unix(), int64(t.Nanosecond())
	if m.Kind == Date {
		return seconds / secondsPerDay, true
	}
	if m.Kind == TimeOfDay {
		seconds = int64(t.Hour()*3600 + t.Minute()*60 + t.Second())
	}
	total := big.NewInt(seconds)
	total.Mul(total, big.NewInt(int64(time.Second/m.Unit))).Add(total, big.NewInt(nanos/int64(m.Unit)))
	return total.Int64(), total.IsInt64() && nanos%int64(m.Unit) == 0
}

// FormatDecimal takes a big-endian number in two's complement, and how many of its digits follow the point. It returns nothing if
// there are no bytes or too many digits.
func FormatDecimal(unscaled []byte, scale int) string {
	if len(unscaled) == 0 || len(unscaled) > maxDecimalBytes || scale > maxScale || scale < -maxScale {
		return ""
	}
	number, sign := new(big.Int).SetBytes(unscaled), ""
	if unscaled[0] >= 0x80 {
		number, sign = number.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))), number), "-"
	}
	digits := number.String()
	switch {
	case scale > 0:
		digits = strings.Repeat("0", max(0, scale+1-len(digits))) + digits
		return sign + digits[:len(digits)-scale] + "." + digits[len(digits)-scale:]
	case digits == "0":
		return digits
	}
	return sign + digits + strings.Repeat("0", -scale)
}

// FormatBytes returns bytes as text or as a UUID, or nothing if they are neither.
func FormatBytes(content []byte) string {
	isText := utf8.Valid(content) && !bytes.ContainsFunc(content, unicode.IsControl)
	switch {
	case len(content) == 16 && (!isText || IsStandardUUID(content)):
		return FormatUUID(content)
	case isText:
		return string(content)
	}
	return ""
}

// IsStandardUUID reports whether 16 bytes have the variant of RFC 9562 and one of the versions in common use.
func IsStandardUUID(content []byte) bool {
	version := content[6] >> 4
	return content[8]>>6 == 2 && 1 <= version && version <= 7 && version != 2
}

// FormatUUID returns the usual text of 16 bytes.
func FormatUUID(content []byte) string {
	h := hex.EncodeToString(content)
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}
