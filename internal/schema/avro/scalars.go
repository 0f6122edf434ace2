package avro

import (
	"encoding/binary"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/source"
)

func appendSized[T string | []byte](out []byte, content T) []byte {
	return append(binary.AppendVarint(out, int64(len(content))), content...)
}

// scalar appends a value whose kind of JSON the type takes.
func (e *encoder) scalar(n *node, v *jsontree.Value) []source.Reason {
	switch n.kind {
	case "boolean":
		if e.out = append(e.out, 0); v.Text == "true" {
			e.out[len(e.out)-1] = 1
		}
	case "int", "long":
		number, ok := n.timeOf(v)
		if !ok {
			number, ok = integer(v.Text)
		}
		if !ok || n.kind == "int" && number != int64(int32(number)) {
			return mismatch(n, v)
		}
		e.out = binary.AppendVarint(e.out, number)
	case "float":
		number, reasons := e.float(v, 32)
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(number)))
		return reasons
	case "double":
		number, reasons := e.float(v, 64)
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(number))
		return reasons
	case "string":
		e.out = appendSized(e.out, v.Text)
	case "enum":
		position := slices.Index(n.symbols, v.Text)
		if position < 0 {
			return source.Because("the enum %s has no symbol %s", n.name, v.Brief())
		}
		e.long(position)
	case "bytes":
		content, reasons := e.content(n, v)
		e.out = appendSized(e.out, content)
		return reasons
	case "fixed":
		content, reasons := e.content(n, v)
		if reasons == nil && len(content) != n.size {
			return source.Because("the type %s has %d bytes, and %s takes %d", n.name, n.size, v.Brief(), len(content))
		}
		e.out = append(e.out, content...)
		return reasons
	}
	return nil
}

// integer also reads whole numbers such as 1.0 and 1e3.
func integer(literal string) (int64, bool) {
	if number, err := strconv.ParseInt(literal, 10, 64); err == nil {
		return number, true
	}
	if number := source.ExactNumber(literal); number != nil && number.IsInt() {
		return number.Num().Int64(), number.Num().IsInt64()
	}
	return 0, false
}

// namedFloat reads the values for which JSON has no number.
func namedFloat(v *jsontree.Value) (float64, bool) {
	switch v.Text {
	case "NaN":
		return math.NaN(), true
	case "Infinity", "+Infinity", "INF", "Inf":
		return math.Inf(1), true
	case "-Infinity", "-INF", "-Inf":
		return math.Inf(-1), true
	}
	return 0, false
}

func (e *encoder) float(v *jsontree.Value, bits int) (float64, []source.Reason) {
	if number, named := namedFloat(v); named {
		return number, nil
	}
	parse := source.ExactFloat
	if e.inDefault {
		parse = strconv.ParseFloat // every reader rounds a default in this way
	}
	number, err := parse(v.Text, bits)
	if err != nil {
		return 0, source.Because("%v", err)
	}
	return number, nil
}

// content returns the bytes of a bytes or a fixed.
func (e *encoder) content(n *node, v *jsontree.Value) ([]byte, []source.Reason) {
	switch {
	case v.Is(jsontree.Number):
		return decimalBytes(n, v)
	case n.isDecimal() && !e.inDefault:
		return nil, source.Because("write the decimal %s as a number, without quotes", v.Brief())
	}
	content := make([]byte, 0, len(v.Text))
	for _, character := range v.Text {
		if character > math.MaxUint8 {
			return nil, source.Because(`%q is not a byte: write each byte as a character from \u0000 to \u00ff`, character)
		}
		content = append(content, byte(character))
	}
	return content, nil
}

func (n *node) logicalType() string {
	if logical := n.json.Get("logicalType"); logical != nil {
		return logical.Text
	}
	return ""
}

// isBigDecimal reports whether the values are decimals that each have their own scale.
func (n *node) isBigDecimal() bool { return n.kind == "bytes" && n.logicalType() == "big-decimal" }

func (n *node) isDecimal() bool {
	_, scaled := n.decimalScale()
	return scaled || n.isBigDecimal()
}

func decimalBytes(n *node, v *jsontree.Value) ([]byte, []source.Reason) {
	number := source.ExactNumber(v.Text)
	if number == nil {
		return nil, source.Because("%s has more digits than the limit of %d", v.Brief(), source.MaxDigits)
	}
	unscaled := func(scale int) *big.Int {
		digits, _ := new(big.Int).SetString(strings.Replace(number.FloatString(scale), ".", "", 1), 10)
		return digits
	}
	places, _ := number.FloatPrec()
	if n.isBigDecimal() {
		return binary.AppendVarint(appendSized(nil, twosComplement(unscaled(places), 0)), int64(places)), nil
	}
	scale, _ := n.decimalScale()
	if places > scale {
		return nil, source.Because("%s has %d digits after the point, and the decimal's scale is %d", v.Brief(), places, scale)
	}
	digits := unscaled(scale)
	if precision, ok := integer(n.json.Get("precision").Text); ok && int64(len(strings.TrimPrefix(digits.String(), "-"))) > precision {
		return nil, source.Because("%s is too large for a decimal with precision %d and scale %d", v.Brief(), precision, scale)
	}
	return twosComplement(digits, n.size), nil
}

// twosComplement returns a number in as few big-endian bytes as possible, but at least size.
func twosComplement(number *big.Int, size int) []byte {
	negative := number.Sign() < 0
	if negative {
		number = new(big.Int).Not(number)
	}
	content := number.FillBytes(make([]byte, max(size, number.BitLen()/8+1)))
	for i := 0; negative && i < len(content); i++ {
		content[i] = ^content[i]
	}
	return content
}
