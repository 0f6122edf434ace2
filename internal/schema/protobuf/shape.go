package protobuf

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kbroker/kbroker/internal/base/lists"
)

type digest = [sha256.Size]byte

// Shape identifies a schema however its declarations are ordered and spelled. Every registry and serializer prints a file in its
// own way: Wire puts oneofs last, and Karapace writes a map as a repeated message.
type Shape struct {
	// whole covers all declarations and options, and stripped those that Karapace keeps.
	whole, stripped digest
	// indexes covers the positions of the nested message types if the entries of maps are counted. Records name their type by
	// position, and Java counts only the messages that a text declares.
	indexes       digest
	countsEntries bool
	// maybeStripped is set for a text that another registry may have printed.
	maybeStripped bool
}

// Equal reports whether two schemas declare the same, with the same positions of their message types.
func (s *Shape) Equal(other *Shape) bool { return s.whole == other.whole && s.sameIndexes(other) }

// StripsTo reports whether stored is what another registry has made of this schema. Only descriptors lose their options there,
// so a text with a new option is a new schema.
func (s *Shape) StripsTo(stored *Shape) bool {
	return stored.maybeStripped && s.stripped == stored.whole && s.sameIndexes(stored)
}

func (s *Shape) sameIndexes(other *Shape) bool {
	return s.indexes == other.indexes || !s.countsEntries && !other.countsEntries
}

// Shape computes the shape of the schema.
func (s *Schema) Shape() *Shape {
	shape := &Shape{countsEntries: s.fromDescriptor || s.declaresEntries}
	if !shape.countsEntries && s.text != s.qualified {
		own, _ := printFile(s.proto, s.files, false) // a text that cannot be printed here is another registry's
		shape.maybeStripped = s.text != own
	}
	file := proto.CloneOf(s.proto)
	sortFile(file)
	var indexes []byte
	eachMessage(file.MessageType, func(message *descriptorpb.DescriptorProto) {
		for i, nested := range message.NestedType {
			if !looksLikeEntry(nested) {
				indexes = binary.AppendUvarint(indexes, uint64(i))
			} else if !nested.GetOptions().GetMapEntry() {
				shape.countsEntries = true
			}
		}
		sortMessage(message)
	})
	shape.indexes, shape.whole = sha256.Sum256(indexes), digestOf(file)
	if s.fromDescriptor {
		strip(file)
	}
	eachEnumList(file, func(_ protoreflect.FullName, enums []*descriptorpb.EnumDescriptorProto) {
		for _, enum := range enums {
			enum.ReservedRange, enum.ReservedName = nil, nil // Karapace loses these of a text too
		}
	})
	shape.stripped = digestOf(file)
	return shape
}

func digestOf(file *descriptorpb.FileDescriptorProto) digest {
	dropUnknownOptions(file.ProtoReflect())
	return sha256.Sum256(marshal(file))
}

func marshal(message proto.Message) []byte {
	// The only possible error is a missing required field in the value of an option, which is allowed here.
	raw, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(message)
	return raw
}

// looksLikeEntry reports whether a message is the entry of a map, with or without the option that says so.
func looksLikeEntry(message *descriptorpb.DescriptorProto) bool {
	f := message.Field
	return strings.HasSuffix(message.GetName(), "Entry") && len(message.NestedType) == 0 && len(f) == 2 &&
		f[0].GetName() == "key" && f[0].GetNumber() == 1 && f[1].GetName() == "value" && f[1].GetNumber() == 2
}

func sortByName[T interface{ GetName() string }](list []T) {
	lists.SortFunc(list, func(a, b T) int { return strings.Compare(a.GetName(), b.GetName()) })
}

func sortByStart[T interface{ GetStart() int32 }](ranges []T) {
	lists.SortFunc(ranges, func(a, b T) int { return cmp.Compare(a.GetStart(), b.GetStart()) })
}

// sortFile orders all but the content of the messages. The result is only hashed, and need not be a valid descriptor.
func sortFile(file *descriptorpb.FileDescriptorProto) {
	for _, i := range file.PublicDependency {
		file.Dependency[i] = "public " + file.Dependency[i]
	}
	file.PublicDependency, file.WeakDependency, file.Syntax = nil, nil, new(cmp.Or(file.GetSyntax(), "proto2"))
	lists.Sort(file.Dependency)
	sortByName(file.Extension)
	sortByName(file.Service)
	for _, service := range file.Service {
		sortByName(service.Method)
	}
	eachEnumList(file, func(_ protoreflect.FullName, enums []*descriptorpb.EnumDescriptorProto) {
		sortByName(enums)
		for _, enum := range enums {
			sortByName(enum.Value[1:]) // the first is the default
			sortByStart(enum.ReservedRange)
			lists.Sort(enum.ReservedName)
		}
	})
}

func sortMessage(message *descriptorpb.DescriptorProto) {
	if message.Options != nil {
		message.Options.MapEntry = nil
	}
	entryName := func(nested *descriptorpb.DescriptorProto) string {
		if looksLikeEntry(nested) {
			return nested.GetName()
		}
		return ""
	}
	lists.SortStableFunc(message.NestedType, func(a, b *descriptorpb.DescriptorProto) int { return strings.Compare(entryName(a), entryName(b)) })
	sortByName(message.Field)
	sortByName(message.Extension)
	sortByStart(message.ExtensionRange)
	sortByStart(message.ReservedRange)
	lists.Sort(message.ReservedName)
	for _, field := range message.Field {
		if field.GetJsonName() == defaultJSONName(field.GetName()) {
			field.JsonName = nil
		}
		// An optional field is a oneof with one member, and some printers write it so.
		if field.OneofIndex != nil {
			field.Name = new(message.OneofDecl[field.GetOneofIndex()].GetName() + "." + field.GetName())
			field.OneofIndex, field.Proto3Optional = nil, nil
		}
	}
	sortByName(message.OneofDecl)
}

func defaultJSONName(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// strip removes what Karapace loses when it prints a descriptor.
func strip(file *descriptorpb.FileDescriptorProto) {
	file.Service, file.Extension = nil, nil
	if file.Options != nil {
		file.Options.OptimizeFor = nil
		proto.RangeExtensions(file.Options, func(extension protoreflect.ExtensionType, _ any) bool {
			proto.ClearExtension(file.Options, extension)
			return true
		})
		file.Options.ProtoReflect().SetUnknown(nil)
	}
	eachMessage(file.MessageType, func(message *descriptorpb.DescriptorProto) {
		message.Options, message.Extension, message.ExtensionRange = nil, nil, nil
		for _, oneof := range message.OneofDecl {
			oneof.Options = nil
		}
		for _, field := range message.Field {
			field.Options, field.JsonName, field.DefaultValue = nil, nil, nil
			if field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP {
				field.Type = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum()
			}
		}
	})
	eachEnumList(file, func(_ protoreflect.FullName, enums []*descriptorpb.EnumDescriptorProto) {
		for _, enum := range enums {
			enum.Options = nil
			for _, constant := range enum.Value {
				deprecated := constant.GetOptions().GetDeprecated()
				if constant.Options = nil; deprecated {
					constant.Options = &descriptorpb.EnumValueOptions{Deprecated: new(true)}
				}
			}
		}
	})
	allowAliases(file)
}
