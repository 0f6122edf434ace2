package protobuf

import (
	"cmp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// This file makes usable what other registries store and protoc refuses.

// tolerance is a kind of error of protocompile, which has no types for them.
type tolerance struct {
	words, advice string
	minor         bool
}

var (
	// Karapace loses these two when it prints a descriptor.
	missingLabel = tolerance{words: "field has no label", advice: `; if the file is proto3, begin it with syntax = "proto3";`}
	missingAlias = tolerance{words: "use allow_alias option"}

	unknownOption = tolerance{words: ": unknown extension ", advice: "; import the file that declares this option", minor: true}
	anyError      = tolerance{minor: true}
)

// tolerate returns a handler that turns these kinds of errors into flaws.
func (c *compiled) tolerate(kinds ...tolerance) *reporter.Handler {
	return reporter.NewHandler(reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		switch i := slices.IndexFunc(kinds, func(t tolerance) bool { return strings.Contains(err.Error(), t.words) }); {
		case i < 0:
			return err
		case kinds[i].minor:
			c.flaws.AddMinor("%v%s", err.Unwrap(), kinds[i].advice)
		default:
			c.flaws.Add("%v%s", err.Unwrap(), kinds[i].advice)
		}
		return nil
	}, nil))
}

// eachEnumList visits the enums of the file and of each message, with the full name of their scope.
func eachEnumList(file *descriptorpb.FileDescriptorProto, visit func(protoreflect.FullName, []*descriptorpb.EnumDescriptorProto)) {
	var walk func(protoreflect.FullName, []*descriptorpb.EnumDescriptorProto, []*descriptorpb.DescriptorProto)
	walk = func(scope protoreflect.FullName, enums []*descriptorpb.EnumDescriptorProto, messages []*descriptorpb.DescriptorProto) {
		visit(scope, enums)
		for _, message := range messages {
			walk(scope.Append(protoreflect.Name(message.GetName())), message.EnumType, message.NestedType)
		}
	}
	walk(protoreflect.FullName(file.GetPackage()), file.EnumType, file.MessageType)
}

// renameConstants appends the name of its enum to a constant that another enum of the scope has too. No descriptor can hold both,
// and records have only their numbers.
func (c *compiled) renameConstants(file *descriptorpb.FileDescriptorProto, imports *protoregistry.Files) {
	eachEnumList(file, func(scope protoreflect.FullName, enums []*descriptorpb.EnumDescriptorProto) {
		owners := map[protoreflect.FullName]*descriptorpb.EnumDescriptorProto{}
		for _, enum := range enums {
			for _, constant := range enum.Value {
				name := scope.Append(protoreflect.Name(constant.GetName()))
				owners[name] = cmp.Or(owners[name], enum)
				if imported, _ := imports.FindDescriptorByName(name); imported != nil || owners[name] != enum {
					c.flaws.AddMinor("enum %s: %s is defined already, because the enums of a scope share the names of their constants",
						enum.GetName(), name)
					constant.Name = new(constant.GetName() + "__" + enum.GetName())
				}
			}
		}
	})
}

// allowAliases gives the option allow_alias to the enums that need it.
func allowAliases(file *descriptorpb.FileDescriptorProto) {
	eachEnumList(file, func(_ protoreflect.FullName, enums []*descriptorpb.EnumDescriptorProto) {
		for _, enum := range enums {
			numbers := map[int32]bool{}
			for _, constant := range enum.Value {
				numbers[constant.GetNumber()] = true
			}
			if len(numbers) < len(enum.Value) {
				enum.Options = cmp.Or(enum.Options, &descriptorpb.EnumOptions{})
				enum.Options.AllowAlias = new(true)
			}
		}
	})
}
