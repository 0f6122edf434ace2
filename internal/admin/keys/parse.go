package keys

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"
)

// Parse returns the bytes of a key that is written as text, hex or base64. Its errors do not quote the key.
func Parse(format, text string) (key []byte, err error) {
	switch format {
	case "text":
		key = []byte(text)
	case "hex":
		key, err = hex.DecodeString(strings.ReplaceAll(strings.TrimPrefix(text, "0x"), " ", ""))
	case "base64":
		key, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	default:
		return nil, fmt.Errorf("the key format is %q: want text, hex or base64", format)
	}
	if err != nil {
		return nil, fmt.Errorf("the key is not valid %s", format)
	}
	return key, nil
}
