package protobuf

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kbroker/kbroker/internal/schema/source"
)

// Check returns the reasons why reader cannot read all that writer may write. It compares every message type of the
// writer, since a record may be of any of them, and the imported types that they use.
func Check(reader, writer *Schema) []string {
	if r, w := reader.file.Package(), writer.file.Package(); r != w {
		return []string{fmt.Sprintf("the reader's package is %q, and the writer's %q", r, w)}
	}
	c := checker{queued: map[protoreflect.FullName]bool{}}
	c.declared(reader, writer.file.Messages())
	for ; len(c.queue) > 0; c.queue = c.queue[1:] {
		c.message(c.queue[0].reader, c.queue[0].writer)
	}
	return source.Sentences("", c.reasons)
}

type pair struct {
	reader, writer protoreflect.MessageDescriptor
}

type checker struct {
	queue   []pair
	queued  map[protoreflect.FullName]bool
	reasons []source.Reason
}

func (c *checker) report(where protoreflect.Descriptor, format string, args ...any) {
	c.reasons = source.Add(c.reasons, string(where.FullName()), source.Because(format, args...))
}

func (c *checker) enqueue(r, w protoreflect.MessageDescriptor) {
	if r != w && !c.queued[w.FullName()] {
		c.queued[w.FullName()] = true
		c.queue = append(c.queue, pair{r, w})
	}
}

// declared finds the reader's type for each of the writer's. It may have moved into an imported file.
func (c *checker) declared(reader *Schema, messages protoreflect.MessageDescriptors) {
	for i := range messages.Len() {
		w := messages.Get(i)
		if w.IsMapEntry() {
			continue
		}
		found, _ := reader.files.FindDescriptorByName(w.FullName())
		if r, ok := found.(protoreflect.MessageDescriptor); ok {
			c.enqueue(r, w)
			c.declared(reader, w.Messages())
		} else if !isEntry(w) {
			c.report(w, "the reader does not have this message type of the writer")
		}
	}
}

func (c *checker) message(r, w protoreflect.MessageDescriptor) {
	readerFields, writerFields := byNumber(r), byNumber(w)
	for i := range w.Fields().Len() {
		written := w.Fields().Get(i)
		read := readerFields[written.Number()]
		if read != nil {
			c.field(read, read, written)
		} else if written.Cardinality() == protoreflect.Required {
			c.report(written, "the reader does not have the writer's required field %d", written.Number())
		}
		// The reader could not tell such a value from a oneof that is not set.
		if oneof := realOneof(written); oneof != nil && r.Oneofs().ByName(oneof.Name()) != nil {
			if read == nil || realOneof(read) == nil {
				c.report(written, "the reader's oneof %s does not have the writer's field %d", oneof.Name(), written.Number())
			}
		}
	}
	for i := range r.Fields().Len() {
		read := r.Fields().Get(i)
		written := writerFields[read.Number()]
		if read.Cardinality() == protoreflect.Required && (written == nil || written.Cardinality() != protoreflect.Required) {
			c.report(read, "the reader requires field %d, and the writer does not", read.Number())
		}
	}
	for i := range r.Oneofs().Len() {
		c.oneof(r.Oneofs().Get(i), writerFields)
	}
}

// byNumber indexes the fields, because the descriptors of imported files search them one by one.
func byNumber(message protoreflect.MessageDescriptor) map[protoreflect.FieldNumber]protoreflect.FieldDescriptor {
	fields := make(map[protoreflect.FieldNumber]protoreflect.FieldDescriptor, message.Fields().Len())
	for i := range message.Fields().Len() {
		fields[message.Fields().Get(i).Number()] = message.Fields().Get(i)
	}
	return fields
}

func realOneof(field protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if oneof := field.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
		return oneof
	}
	return nil
}

// oneof reports fields of which the reader keeps only one, although the writer can set them together.
func (c *checker) oneof(r protoreflect.OneofDescriptor, writerFields map[protoreflect.FieldNumber]protoreflect.FieldDescriptor) {
	var first protoreflect.FieldDescriptor
	for i := range r.Fields().Len() {
		written := writerFields[r.Fields().Get(i).Number()]
		switch {
		case written == nil:
		case first == nil:
			first = written
		case realOneof(first) == nil || realOneof(written) == nil || realOneof(first).Index() != realOneof(written).Index():
			c.report(r, "the writer can set both %s and %s, but the reader's oneof keeps only one of them",
				first.Name(), written.Name())
		}
	}
}

// field compares two fields with one number, or the keys or the values of the map field where.
func (c *checker) field(where, r, w protoreflect.FieldDescriptor) {
	switch {
	case (r.IsMap() || w.IsMap()) && isListOfPairs(r) && isListOfPairs(w):
		for number := protoreflect.FieldNumber(1); number <= 2; number++ {
			c.field(where, r.Message().Fields().ByNumber(number), w.Message().Fields().ByNumber(number))
		}
	case r.IsMap() != w.IsMap(), encoding(r.Kind()) != encoding(w.Kind()),
		r.Kind() == w.Kind() && typeName(r) != typeName(w):
		what := "the type"
		if r.ContainingMessage().IsMapEntry() {
			what = fmt.Sprintf("map %ss of the type", r.Name())
		}
		c.report(where, "field %d has %s %s in the reader, and %s in the writer", where.Number(), what, typeName(r), typeName(w))
	case r.IsList() != w.IsList() && r.Message() == nil && encoding(r.Kind()) != protoreflect.BytesKind:
		c.report(where, "field %d is repeated in only one of the reader and the writer, which changes how numbers are encoded",
			where.Number())
	case r.Kind() == protoreflect.StringKind && w.Kind() == protoreflect.BytesKind && r.Syntax() != protoreflect.Proto2:
		c.report(where, "field %d is a string in the reader, which refuses the writer's bytes unless they are UTF-8", where.Number())
	case r.Cardinality() == protoreflect.Required && r.Enum() != nil && r.Enum().IsClosed() && !knowsAll(r.Enum(), w.Enum()):
		c.report(where, "field %d is required, and the reader's enum %s lacks values that the writer can send",
			where.Number(), r.Enum().FullName())
	case r.Message() != nil:
		c.enqueue(r.Message(), w.Message())
	}
}

// isListOfPairs reports whether a field is encoded as a map is.
func isListOfPairs(field protoreflect.FieldDescriptor) bool {
	return field.Cardinality() == protoreflect.Repeated && field.Kind() == protoreflect.MessageKind && isPair(field.Message())
}

func isPair(message protoreflect.MessageDescriptor) bool {
	isPlain := func(f protoreflect.FieldDescriptor) bool {
		return f != nil && f.Cardinality() == protoreflect.Optional && realOneof(f) == nil
	}
	fields := message.Fields()
	return fields.Len() == 2 && isPlain(fields.ByNumber(1)) && isPlain(fields.ByNumber(2))
}

// isEntry reports whether a message stands for the entry of a map, and so may go away with its field.
func isEntry(message protoreflect.MessageDescriptor) bool {
	_, nested := message.Parent().(protoreflect.MessageDescriptor)
	return nested && isPair(message) && looksLikeEntry(protodesc.ToDescriptorProto(message))
}

// encoding returns one kind for all the kinds that can read each other's values.
func encoding(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	default:
		return kind
	}
}

func typeName(field protoreflect.FieldDescriptor) string {
	switch {
	case field.IsMap():
		return fmt.Sprintf("map<%s, %s>", typeName(field.MapKey()), typeName(field.MapValue()))
	case field.Kind() == protoreflect.GroupKind:
		return "group " + string(field.Message().FullName())
	case field.Message() != nil:
		return string(field.Message().FullName())
	case field.Enum() != nil:
		return string(field.Enum().FullName())
	}
	return field.Kind().String()
}

// knowsAll reports whether r has every value that w allows. w is nil for an integer.
func knowsAll(r, w protoreflect.EnumDescriptor) bool {
	if w == nil || !w.IsClosed() {
		return false
	}
	for i := range w.Values().Len() {
		if r.Values().ByNumber(w.Values().Get(i).Number()) == nil {
			return false
		}
	}
	return true
}
