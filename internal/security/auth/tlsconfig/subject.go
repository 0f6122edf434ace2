package tlsconfig

import (
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"
)

// keywords are the attribute types that RFC 2253 writes by name.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

type nameAttribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// relativeNameSET is one component of a distinguished name. The suffix makes encoding/asn1 read it as a set.
type relativeNameSET []nameAttribute

// subjectOf returns a certificate's subject exactly as Java's X500Principal.getName does, because ACLs hold that text.
// pkix.Name.String reorders the attributes and knows other keywords.
func subjectOf(c *x509.Certificate) string {
	var components []relativeNameSET
	if _, err := asn1.Unmarshal(c.RawSubject, &components); err != nil {
		return fmt.Sprintf("#%x", c.RawSubject) // cannot be mistaken for another subject
	}
	var parts []string
	for _, component := range slices.Backward(components) {
		attributes := make([]string, len(component))
		for i := range component {
			attributes[i] = component[i].format()
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ",")
}

func (a *nameAttribute) format() string {
	keyword := keywords[a.Type.String()]
	var text string
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); err != nil || keyword == "" {
		return fmt.Sprintf("%s=#%x", cmp.Or(keyword, a.Type.String()), a.Value.FullBytes)
	}
	const blanks = " \r"
	start, end := len(text)-len(strings.TrimLeft(text, blanks)), len(strings.TrimRight(text, blanks))
	b := []byte(keyword + "=")
	for i, c := range []byte(text) {
		switch {
		case c == 0:
			b = append(b, `\00`...)
		case i < start || i >= end || strings.IndexByte(`,=+<>#;"\`, c) >= 0:
			b = append(b, '\\', c)
		default:
			b = append(b, c)
		}
	}
	return string(b)
}
