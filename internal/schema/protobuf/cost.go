package protobuf

import (
	"iter"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kbroker/kbroker/internal/schema/source"
)

// The memory of the syntax tree, the descriptors and the printed texts. TestEstimatesCoverTheMemory in package format checks them.
const (
	fileBytes      = 64 << 10
	tokenBytes     = 1000
	commentBytes   = 200
	characterBytes = 8
	// stringBytes allows for a byte of a string being printed as an escape, in several copies.
	stringBytes = 48
	// mapTokens stand for the message and the two fields that a map declares.
	mapTokens = 16
	// nameCopies is how often a token can cause the longest name, or the deepest indentation, to be written.
	nameCopies = 3
)

// Cost estimates the most memory that parsing, printing and comparing a schema take. The text that a descriptor is printed
// as comes on top.
func Cost(file *source.File) int64 {
	var s size
	for _, text := range file.Texts() {
		s.bytes += fileBytes + characterBytes*int64(len(text))
		if raw, ok := fromBase64(text); ok {
			s.addDescriptor(raw, (&descriptorpb.FileDescriptorProto{}).ProtoReflect().Descriptor(), 0, 0)
		} else {
			s.addSource(text)
		}
	}
	return s.bytes + s.tokens*(tokenBytes+nameCopies*int64(s.longestPackage+s.longestName))
}

// size measures files without building anything. Names count because each declaration gets a copy of the names around it.
type size struct {
	bytes, tokens               int64
	longestPackage, longestName int
}

func isWordByte(b byte) bool {
	return b == '_' || '0' <= b && b <= '9' || 'a' <= b|0x20 && b|0x20 <= 'z'
}

// tokens iterates over the words, strings, comments and punctuation marks of a source, which need not be valid.
func tokens(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := text; rest != ""; {
			n := min(tokenLength(rest), len(rest))
			if rest[0] > ' ' && !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

func tokenLength(text string) int {
	n := 1
	switch {
	case isWordByte(text[0]):
		for n < len(text) && isWordByte(text[n]) {
			n++
		}
	case text[0] == '"' || text[0] == '\'':
		for ; n < len(text) && text[n] != text[0] && text[n] != '\n'; n++ {
			if text[n] == '\\' {
				n++
			}
		}
		n++
	case strings.HasPrefix(text, "//"):
		line, _, _ := strings.Cut(text, "\n")
		n = len(line)
	case strings.HasPrefix(text, "/*"):
		comment, _, _ := strings.Cut(text[2:], "*/")
		n = len(comment) + 4
	}
	return n
}

func (s *size) addSource(text string) {
	const indentation, lineBytes = 4, 24
	s.bytes += lineBytes * int64(strings.Count(text, "\n"))
	// scopes has the length of the name at each open bracket, and statement the longest name in the current statement.
	scopes, name, statement, inPackage, previous := []int{0}, 0, 0, false, ""
	for token := range tokens(text) {
		scope := scopes[len(scopes)-1]
		switch first := token[0]; {
		case first == '/':
			s.bytes += commentBytes
			continue
		case first == '"' || first == '\'':
			s.bytes += stringBytes * int64(len(token))
		case isWordByte(first):
			if previous != "." {
				name = 0
			}
			if token == "map" {
				s.tokens += mapTokens
			}
			name += len(token) + 1
			statement, inPackage = max(statement, name), inPackage || token == "package"
			s.longestName = max(s.longestName, scope+name)
		case (first == '{' || first == '<' || first == '[') && len(scopes) <= source.MaxDepth:
			scopes, statement = append(scopes, scope+statement+indentation), 0
		case (first == '}' || first == '>' || first == ']') && len(scopes) > 1:
			scopes, statement = scopes[:len(scopes)-1], 0
		case first == ';':
			if inPackage {
				s.longestPackage = max(s.longestPackage, statement)
			}
			statement, inPackage = 0, false
		}
		s.tokens, previous = s.tokens+1, token
	}
}

// addDescriptor counts the elements of an encoded message of descriptor.proto.
func (s *size) addDescriptor(raw []byte, message protoreflect.MessageDescriptor, scope, depth int) {
	name := 0
	for field, value := range wireFields(raw, message) {
		if field != nil && (field.Name() == "name" || field.Name() == "package") {
			name = max(name, len(value))
		}
	}
	scope += name + 4
	s.longestName = max(s.longestName, scope)
	for field, value := range wireFields(raw, message) {
		if field == nil || field.IsList() || field.Message() != nil {
			s.tokens += 2
		}
		switch {
		case field == nil: // in a custom option, every byte may be a value
			s.tokens += int64(len(value)) / 3
		case field.Name() == "source_code_info": // it is decoded, but not printed
			s.bytes += 3 * stringBytes * int64(len(value))
		case field.Message() == nil:
			s.bytes += stringBytes * int64(len(value))
		case depth < maxRecordDepth:
			s.addDescriptor(value, field.Message(), scope, depth+1)
		}
	}
}

// wireFields iterates over the fields of an encoded message up to the first malformed one. An unknown field is nil.
func wireFields(raw []byte, message protoreflect.MessageDescriptor) iter.Seq2[protoreflect.FieldDescriptor, []byte] {
	return func(yield func(protoreflect.FieldDescriptor, []byte) bool) {
		for rest := raw; ; {
			number, _, value, size := consumeField(rest)
			if size < 0 || !yield(message.Fields().ByNumber(number), value) {
				return
			}
			rest = rest[size:]
		}
	}
}
