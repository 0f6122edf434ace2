package source

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"
)

// maxNumberDigits is more than the exact value of any double has.
const maxNumberDigits = 1100

// ExactFloat returns the float of 32 or 64 bits for a decimal number, if that float can be printed with the same digits. So 0.1 is
// accepted, and 16777217 is not for 32 bits.
func ExactFloat(literal string, bits int) (float64, error) {
	number, err := strconv.ParseFloat(literal, bits)
	if err != nil {
		return 0, fmt.Errorf("%s is beyond the range of a floating-point number with %d bits", Shorten(literal), bits)
	}
	given, nearest := significantDigits(literal), strconv.FormatFloat(number, 'g', -1, bits)
	if given == significantDigits(nearest) ||
		given == significantDigits(strconv.FormatFloat(number, 'e', min(len(given), maxNumberDigits)-1, 64)) {
		return number, nil
	}
	return 0, fmt.Errorf("a floating-point number with %d bits cannot hold %s: the nearest is %s", bits, Shorten(literal), nearest)
}

func significantDigits(literal string) string {
	if at := strings.IndexAny(literal, "eE"); at >= 0 {
		literal = literal[:at]
	}
	return strings.Trim(strings.Replace(literal, ".", "", 1), "-0")
}

// MaxDigits limits the length and the exponent of a number, which exact arithmetic would have to expand.
const MaxDigits = 400

// ExactNumber returns the value of a JSON number, or nil if it exceeds MaxDigits.
func ExactNumber(literal string) *big.Rat {
	if at := strings.IndexAny(literal, "eE"); at >= 0 {
		if exponent, err := strconv.Atoi(literal[at+1:]); err != nil || exponent > MaxDigits || exponent < -MaxDigits {
			return nil
		}
	}
	if len(literal) > MaxDigits {
		return nil
	}
	number, _ := new(big.Rat).SetString(literal)
	return number
}
