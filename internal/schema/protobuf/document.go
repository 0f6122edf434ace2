package protobuf

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// checkMessage finds the numbers in a document that protojson would change, and names the field of a well-known type that it would
// refuse without naming one. It leaves all other mistakes to protojson.
func (r resolver) checkMessage(message protoreflect.MessageDescriptor, v *jsontree.Value) []source.Reason {
	if message.ParentFile().Path() == "google/protobuf/wrappers.proto" {
		return r.checkValue(message.Fields().Get(0), v)
	}
	switch message.FullName() {
	case "google.protobuf.Timestamp":
		if strings.Contains(v.Text, ",") { // protojson would not count the digits after it, and cut them off
			return source.Because("write the fraction of %s with a point", v.Brief())
		}
	case anyName:
		return r.checkAny(v)
	case "google.protobuf.Value", "google.protobuf.Struct", "google.protobuf.ListValue":
		if v.Is(jsontree.Number) {
			return checkFloat(v, 64)
		}
		return checkItems(v, func(i int) []source.Reason { return r.checkMessage(message, v.Items[i]) })
	}
	if !v.Is(jsontree.Object) {
		if !v.Is(jsontree.Null) && protojson.Unmarshal([]byte(v.String()), dynamicpb.NewMessage(message)) != nil {
			return source.Because("the type %s does not allow %s", message.FullName(), v.Brief())
		}
		return nil
	}
	return checkItems(v, func(i int) []source.Reason {
		field, given := r.fieldNamed(message, v.Names[i]), v.Items[i]
		switch {
		case field == nil:
			return nil
		case field.IsMap() && !given.Is(jsontree.Object) && !given.Is(jsontree.Null):
			return source.Because("it is a map, so its value must be an object")
		case field.IsList() && !given.Is(jsontree.Array) && !given.Is(jsontree.Null):
			return source.Because("it is repeated, so its value must be an array")
		case field.IsMap():
			field = field.MapValue()
		case !field.IsList():
			return r.checkValue(field, given)
		}
		return checkItems(given, func(i int) []source.Reason { return r.checkValue(field, given.Items[i]) })
	})
}

func (r resolver) fieldNamed(message protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	if field := cmp.Or(message.Fields().ByJSONName(name), message.Fields().ByTextName(name)); field != nil {
		return field
	}
	if extension, err := r.FindExtensionByName(protoreflect.FullName(strings.Trim(name, "[]"))); err == nil {
		return extension.TypeDescriptor()
	}
	return nil
}

func (r resolver) checkAny(v *jsontree.Value) []source.Reason {
	url, content := v.Get("@type"), v.Get("value")
	if url == nil {
		return nil
	}
	found := r.known(url.Text)
	switch {
	case found == nil && (len(v.Names) != 2 || !content.Is(jsontree.String) || !isBase64(content.Text)):
		return source.Because(`the schema does not import the type %s, so give its encoding in base64 as "value"`, url.Brief())
	case found == nil:
		return nil
	case found.Descriptor().ParentFile().Package() != "google.protobuf":
		return r.checkMessage(found.Descriptor(), v)
	case content != nil:
		return r.checkMessage(found.Descriptor(), content)
	}
	return nil
}

func (r resolver) checkValue(field protoreflect.FieldDescriptor, v *jsontree.Value) []source.Reason {
	switch {
	case field.Message() != nil:
		return r.checkMessage(field.Message(), v)
	case v.Is(jsontree.String) && field.Enum() == nil && encoding(field.Kind()) != protoreflect.BytesKind && !isNumber(v.Text):
		return source.Because("the type %s does not allow %s", field.Kind(), v.Brief())
	case field.Kind() == protoreflect.BytesKind && v.Is(jsontree.String) && !isBase64(v.Text):
		return source.Because("write the bytes in base64, which %s is not", v.Brief())
	case field.Kind() == protoreflect.FloatKind:
		return checkFloat(v, 32)
	case field.Kind() == protoreflect.DoubleKind:
		return checkFloat(v, 64)
	}
	return nil
}

// isBase64 refuses leftover bits. protojson drops them, and so takes the word "tea" for "teY=".
func isBase64(text string) bool {
	alphabet := base64.RawStdEncoding
	if strings.ContainsAny(text, "-_") {
		alphabet = base64.RawURLEncoding
	}
	_, err := alphabet.Strict().DecodeString(strings.TrimRight(text, "=\r\n"))
	return err == nil
}

// isNumber checks the whole of a number in quotes. protojson reads only its beginning, and so takes "1,234" for 1.
func isNumber(text string) bool {
	return text == "NaN" || strings.TrimPrefix(text, "-") == "Infinity" || json.Valid([]byte(text)) && source.ExactNumber(text) != nil
}

func checkItems(v *jsontree.Value, check func(position int) []source.Reason) []source.Reason {
	for i := range v.Items {
		if reasons := check(i); reasons != nil {
			return source.Add(nil, v.Step(i), reasons)
		}
	}
	return nil
}

// checkFloat also checks a number in quotes.
func checkFloat(v *jsontree.Value, bits int) []source.Reason {
	if !v.Is(jsontree.Number) && source.ExactNumber(v.Text) == nil {
		return nil
	}
	if _, err := source.ExactFloat(v.Text, bits); err != nil {
		return source.Because("%v", err)
	}
	return nil
}
