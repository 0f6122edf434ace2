package protobuf

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/jhump/protoreflect/v2/protoprint"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// Schema is a parsed Protobuf schema.
type Schema struct {
	file      protoreflect.FileDescriptor
	files     *protoregistry.Files // The file and all that it imports.
	proto     *descriptorpb.FileDescriptorProto
	flaws     source.Flaws
	qualified string
	// verbatim is the text as it came, if no other text numbers the message types as its author does, or has its flaws.
	verbatim              string
	canonical, normalized func() string
	// text is the source. fromDescriptor tells that it was printed, and declaresEntries that it has the option map_entry.
	text                            string
	fromDescriptor, declaresEntries bool
}

// Parse parses Protobuf source, or a FileDescriptorProto in base64.
func Parse(file *source.File) (*Schema, error) { return ParseWithin(nil, file) }

// ParseWithin is Parse that charges an account for what Cost leaves out.
func ParseWithin(account *memory.Account, file *source.File) (*Schema, error) {
	if strings.TrimSpace(file.Text) == "" {
		return nil, errors.New("the text is empty")
	}
	c := newCompiler(file, account)
	result, err := c.compile(rootPath, file.Text)
	if err != nil {
		return nil, err
	}
	s := &Schema{
		files: c.files, proto: result.FileDescriptorProto(), flaws: result.flaws,
		text: result.text, fromDescriptor: result.text != file.Text, declaresEntries: result.entries,
	}
	if s.file, err = describe(s.proto, c.files); err != nil {
		return nil, err
	}
	if s.qualified, err = printFile(s.proto, c.files, true); err != nil {
		return nil, err
	}
	if err := c.files.RegisterFile(s.file); err != nil {
		return nil, withoutPrefix(err)
	}
	if result.entries && entryPrecedesMessage(s.proto) || len(s.flaws.List) > 0 {
		s.verbatim = s.text
	}
	s.canonical = sync.OnceValue(func() string { return s.withShortNames(file) })
	s.normalized = sync.OnceValue(s.withSortedImports)
	return s, nil
}

// entryPrecedesMessage reports whether the position of a nested message depends on whether map entries are counted.
// Java's serializers count the messages that the text declares.
func entryPrecedesMessage(file *descriptorpb.FileDescriptorProto) (found bool) {
	eachMessage(file.MessageType, func(message *descriptorpb.DescriptorProto) {
		afterEntry := false
		for _, nested := range message.NestedType {
			found = found || afterEntry && !nested.GetOptions().GetMapEntry()
			afterEntry = nested.GetOptions().GetMapEntry()
		}
	})
	return found
}

// Flaws returns what protoc would refuse.
func (s *Schema) Flaws() source.Flaws { return s.flaws }

// Names returns the full names of the message types.
func (s *Schema) Names() (names []string) {
	for queue := []protoreflect.MessageDescriptors{s.file.Messages()}; len(queue) > 0; queue = queue[1:] {
		for i := range queue[0].Len() {
			names, queue = append(names, string(queue[0].Get(i).FullName())), append(queue, queue[0].Get(i).Messages())
		}
	}
	return names
}

// Canonical returns the schema as text without comments.
func (s *Schema) Canonical() string {
	if s.verbatim != "" {
		return s.verbatim
	}
	return s.canonical()
}

// Normalized returns the schema as text with qualified names and sorted imports.
func (s *Schema) Normalized() string {
	if s.verbatim != "" {
		return s.verbatim
	}
	return s.normalized()
}

// Printed returns a text that depends only on the descriptor.
func (s *Schema) Printed(sortImports bool) string {
	if sortImports {
		return s.normalized()
	}
	return s.qualified
}

// Serialized returns the FileDescriptorProto in base64.
func (s *Schema) Serialized() string { return base64.StdEncoding.EncodeToString(marshal(s.proto)) }

// withShortNames prints names relative to their scope, unless that changes their meaning: the printer does not notice
// when a nested type hides another.
func (s *Schema) withShortNames(file *source.File) string {
	short, err := printFile(s.proto, s.files, false)
	if err != nil || short == s.qualified {
		return s.qualified
	}
	again, err := Parse(&source.File{Text: short, Imports: file.Imports})
	if err != nil || again.qualified != s.qualified {
		return s.qualified
	}
	return short
}

func (s *Schema) withSortedImports() string {
	if slices.IsSorted(s.proto.Dependency) {
		return s.qualified
	}
	sorted := proto.CloneOf(s.proto)
	lists.Sort(sorted.Dependency)
	for _, positions := range [][]int32{sorted.PublicDependency, sorted.WeakDependency} {
		for i, position := range positions {
			positions[i] = int32(slices.Index(sorted.Dependency, s.proto.Dependency[position]))
		}
	}
	text, err := printFile(sorted, s.files, true)
	if err != nil {
		return s.qualified
	}
	return text
}

func printFile(file *descriptorpb.FileDescriptorProto, imports *protoregistry.Files, qualified bool) (string, error) {
	file = proto.CloneOf(file)
	file.SourceCodeInfo = &descriptorpb.SourceCodeInfo{}
	for i, message := range file.MessageType {
		arrange(file.SourceCodeInfo, message, []int32{fileMessages, int32(i)})
	}
	dropUnknownOptions(file.ProtoReflect())
	described, err := describe(file, imports)
	if err != nil {
		return "", err
	}
	printer := protoprint.Printer{Compact: true, ForceFullyQualifiedNames: qualified}
	return printer.PrintProtoToString(described)
}

// dropUnknownOptions removes the options that could not be interpreted, which the printer cannot print, and then the
// lists of options that are empty.
func dropUnknownOptions(message protoreflect.Message) {
	message.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.Message() == nil || field.IsExtension():
		case field.Name() == "uninterpreted_option":
			message.Clear(field)
		case field.IsList():
			for i := range value.List().Len() {
				dropUnknownOptions(value.List().Get(i).Message())
			}
		case field.Name() != "source_code_info":
			dropUnknownOptions(value.Message())
			if field.Name() == "options" && proto.Size(value.Message().Interface()) == 0 {
				message.Clear(field)
			}
		}
		return true
	})
}

// The numbers of fields of descriptor.proto, for the paths of source locations.
const (
	fileMessages   = 4
	messageFields  = 2
	messageNesting = 3
)

// arrange gives the fields and the nested types of a message the lines by which the printer orders them. A map or a
// group declares a nested type where its field stands, so the nested types before that one must come before the field.
func arrange(info *descriptorpb.SourceCodeInfo, message *descriptorpb.DescriptorProto, path []int32) {
	place := func(kind int32, index int) []int32 {
		location := &descriptorpb.SourceCodeInfo_Location{
			Path: append(slices.Clip(path), kind, int32(index)),
			Span: []int32{int32(len(info.Location) + 1), 0, 1},
		}
		info.Location = append(info.Location, location)
		return location.Path
	}
	placed := 0
	placeNested := func(end int) {
		for ; placed < end; placed++ {
			arrange(info, message.NestedType[placed], place(messageNesting, placed))
		}
	}
	positions := map[string]int{}
	for i, nested := range message.NestedType {
		positions[nested.GetName()] = i
	}
	for i, field := range message.Field {
		name := field.GetTypeName()
		position, nested := positions[name[strings.LastIndexByte(name, '.')+1:]]
		isGroup := field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP
		if nested && (isGroup || message.NestedType[position].GetOptions().GetMapEntry()) {
			placeNested(position + 1)
		}
		place(messageFields, i)
	}
	placeNested(len(message.NestedType))
}
