package protobuf

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const anyName = "google.protobuf.Any"

// resolver finds the type in an Any. That is often one which the schema does not import. Such content passes for a BytesValue, which
// JSON shows as {"@type": URL, "value": BASE64}.
type resolver struct{ *dynamicpb.Types }

// known returns a type of the schema or a built-in one, or else nil.
func (r resolver) known(url string) protoreflect.MessageType {
	if found, err := r.Types.FindMessageByURL(url); err == nil {
		return found
	}
	if found, err := protoregistry.GlobalTypes.FindMessageByURL(url); err == nil {
		if in := found.Descriptor().ParentFile().Package(); in == "google.protobuf" || in == "google.type" {
			return found
		}
	}
	return nil
}

func (r resolver) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	if found := r.known(url); found != nil {
		return found, nil
	}
	return (&wrapperspb.BytesValue{}).ProtoReflect().Type(), nil
}

func wrapBytes(content []byte) []byte { return marshal(wrapperspb.Bytes(content)) }

func unwrapBytes(wrapped []byte) []byte {
	_, _, content, _ := consumeField(wrapped) // empty bytes have no field
	return content
}

// convertUnknown replaces the content of each Any whose type is not known.
func (r resolver) convertUnknown(message protoreflect.Message, convert func([]byte) []byte) {
	if fields := message.Descriptor().Fields(); message.Descriptor().FullName() == anyName {
		content := message.Get(fields.ByNumber(2)).Bytes()
		if found := r.known(message.Get(fields.ByNumber(1)).String()); found == nil {
			content = convert(content)
		} else if inner := found.New(); (proto.UnmarshalOptions{Resolver: r, AllowPartial: true}).Unmarshal(content, inner.Interface()) == nil {
			r.convertUnknown(inner, convert)
			content = marshal(inner.Interface())
		}
		message.Set(fields.ByNumber(2), protoreflect.ValueOfBytes(content))
		return
	}
	for field, value := range message.Range {
		switch {
		case field.Message() == nil, field.IsMap() && field.MapValue().Message() == nil:
		case field.IsMap():
			for _, element := range value.Map().Range {
				r.convertUnknown(element.Message(), convert)
			}
		case field.IsList():
			for i := range value.List().Len() {
				r.convertUnknown(value.List().Get(i).Message(), convert)
			}
		default:
			r.convertUnknown(value.Message(), convert)
		}
	}
}
