package protobuf

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/schema/source"
)

const (
	// rootPath is the file name of a schema, which has none of its own.
	rootPath = "default"
	// maxVisibleImports limits the files that one file sees, counted once for each way in which public imports lead to
	// them. The libraries follow each of those ways.
	maxVisibleImports = 2000
)

// compiler links one schema and its imports.
type compiler struct {
	sources map[string]*source.File
	linked  map[string]linker.File // The file is nil while its imports are linked.
	exports map[string]int         // How many files an import makes visible besides itself.
	files   *protoregistry.Files
	symbols linker.Symbols
	depth   int
	account *memory.Account
}

// compiled is a linked file.
type compiled struct {
	linker.Result
	// flaws are what protoc would refuse, but other registries store.
	flaws source.Flaws
	// text is the source, which for a descriptor was printed.
	text string
	// entries tells that the text declares the entries of maps as messages.
	entries bool
}

func newCompiler(file *source.File, account *memory.Account) *compiler {
	c := &compiler{
		sources: map[string]*source.File{}, linked: map[string]linker.File{}, exports: map[string]int{},
		files: &protoregistry.Files{}, account: account,
	}
	for _, imported := range slices.Backward(file.AllImports()) {
		c.sources[imported.Name] = imported.File
	}
	return c
}

func (c *compiler) compile(path, text string) (compiled, error) {
	if raw, ok := fromBase64(text); ok {
		var err error
		if text, err = c.descriptorText(path, raw); err != nil {
			return compiled{}, err
		}
		if err := c.account.Charge(Cost(&source.File{Text: text})); err != nil {
			return compiled{}, err
		}
	}
	if err := checkDepth(text); err != nil {
		return compiled{}, err
	}
	tree, err := parser.Parse(path, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return compiled{}, positioned(err)
	}
	entries := takeMapEntryOptions(tree)
	result := compiled{text: text, entries: len(entries) > 0}
	parsed, err := parser.ResultFromAST(tree, true, result.tolerate(missingLabel, missingAlias))
	if err != nil && !errors.Is(err, reporter.ErrInvalidSource) {
		return compiled{}, positioned(err)
	}
	file := parsed.FileDescriptorProto()
	// Schemas for Kafka Connect use these options without importing them.
	if usesMetaOptions(tree) && !slices.Contains(file.Dependency, metaPath) && path != metaPath {
		file.Dependency = append(file.Dependency, metaPath)
	}
	imports, err := c.imports(path, file)
	if err != nil {
		return compiled{}, err
	}
	result.renameConstants(file, c.files)
	if err := result.link(parsed, imports, &c.symbols); err != nil {
		return compiled{}, positioned(err)
	}
	eachMessage(file.MessageType, func(message *descriptorpb.DescriptorProto) {
		if entries[parsed.MessageNode(message)] {
			message.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
		}
	})
	allowAliases(file)
	result.RemoveAST()
	return result, nil
}

// link resolves names and interprets options. It leaves out the options that are wrong.
func (c *compiled) link(parsed parser.Result, imports linker.Files, symbols *linker.Symbols) (err error) {
	c.Result, err = linker.Link(parsed, imports, symbols, c.tolerate(unknownOption))
	if c.Result == nil {
		return err
	}
	if _, err = options.InterpretOptions(c.Result, reporter.NewHandler(nil)); err == nil {
		_ = c.ValidateOptions(c.tolerate(anyError), symbols) // its errors become flaws
		return nil
	}
	if _, lenientErr := options.InterpretOptionsLenient(c.Result); lenientErr != nil {
		return err
	}
	c.flaws.AddMinor("%v", cmp.Or(errors.Unwrap(err), err))
	return nil
}

// positioned replaces the file name in an error of protocompile, which is not one that the user knows.
func positioned(err error) error {
	withPosition, ok := errors.AsType[reporter.ErrorWithPos](err)
	if !ok {
		return err
	}
	message := withPosition.Unwrap().Error()
	if len(message) > 1000 {
		message = source.Shorten(message)
	}
	if position := withPosition.GetPosition(); position.Line > 0 {
		return fmt.Errorf("line %d, column %d: %s", position.Line, position.Col, message)
	}
	return errors.New(message)
}

// fromBase64 decodes a text that is base64. No Protobuf source is, because every declaration needs punctuation.
func fromBase64(text string) ([]byte, bool) {
	raw, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	return raw, err == nil && len(raw) > 0
}

// descriptorText prints a FileDescriptorProto. Compiling that text makes sure that it can be stored.
func (c *compiler) descriptorText(path string, raw []byte) (string, error) {
	file := &descriptorpb.FileDescriptorProto{}
	if err := (proto.UnmarshalOptions{RecursionLimit: 100}).Unmarshal(raw, file); err != nil {
		return "", errors.New("the schema is neither Protobuf source nor a FileDescriptorProto in base64")
	}
	file.Name = &path
	if _, err := c.imports(path, file); err != nil {
		return "", err
	}
	return printFile(file, c.files, true)
}

func (c *compiler) imports(path string, file *descriptorpb.FileDescriptorProto) (linker.Files, error) {
	var imports linker.Files
	visible, exported := 0, 0
	for i, name := range file.Dependency {
		imported, err := c.load(name)
		if err != nil {
			return nil, err
		}
		imports = append(imports, imported)
		visible += 1 + c.exports[name]
		if visible > maxVisibleImports {
			return nil, source.TooLarge("a file has more than %d imports, public imports included", maxVisibleImports)
		}
		if slices.Contains(file.PublicDependency, int32(i)) {
			exported += 1 + c.exports[name]
		}
	}
	c.exports[path] = exported
	return imports, nil
}

// importError names the innermost import that is wrong.
type importError struct{ error }

func (e importError) Unwrap() error { return e.error }

func (c *compiler) load(path string) (linker.File, error) {
	file, known := c.linked[path]
	if file != nil {
		return file, nil
	}
	var err error
	if known || path == rootPath {
		err = errors.New("the imports form a cycle")
	} else {
		c.linked[path] = nil
		c.depth++
		file, err = c.link(path)
		c.depth--
	}
	if err == nil {
		c.linked[path] = file
		err = c.files.RegisterFile(file)
	}
	if _, named := errors.AsType[importError](err); err != nil && !named {
		err = importError{fmt.Errorf("import %q: %w", source.Shorten(path), err)}
	}
	return file, err
}

func (c *compiler) link(path string) (linker.File, error) {
	if c.depth > source.MaxDepth {
		return nil, source.TooLarge("a chain of imports is longer than the limit of %d", source.MaxDepth)
	}
	// A reference replaces a built-in file, except in google/protobuf, on which the other built-in files depend.
	builtIn, text := googleFile("google/protobuf/", path), confluentFile(path)
	if reference := c.sources[path]; reference != nil {
		text = reference.Text
	} else if builtIn = cmp.Or(builtIn, googleFile("google/type/", path)); builtIn == nil && text == "" {
		return nil, errors.New("it is not built in: register the file, and add a reference with this name")
	}
	if builtIn == nil {
		result, err := c.compile(path, text)
		return result.Result, err
	}
	var imports linker.Files
	for i := range builtIn.Imports().Len() {
		imported, err := c.load(builtIn.Imports().Get(i).Path())
		if err != nil {
			return nil, err
		}
		imports = append(imports, imported)
	}
	return linker.NewFile(builtIn, imports)
}

// takeMapEntryOptions removes "option map_entry = true" from the messages that have it, and returns them. Java's
// serializer writes maps in this way, which protoc does not allow.
func takeMapEntryOptions(tree *ast.FileNode) map[ast.Node]bool {
	entries := map[ast.Node]bool{}
	_ = ast.Walk(tree, &ast.SimpleVisitor{DoVisitMessageNode: func(message *ast.MessageNode) error {
		message.Decls = slices.DeleteFunc(message.Decls, func(element ast.MessageElement) bool {
			option, ok := element.(*ast.OptionNode)
			if !ok || option.Name.Parts[0].Value() != "map_entry" || option.Val.Value() != ast.Identifier("true") {
				return false
			}
			entries[message] = true
			return true
		})
		return nil
	}})
	return entries
}

func usesMetaOptions(tree *ast.FileNode) (uses bool) {
	_ = ast.Walk(tree, &ast.SimpleVisitor{DoVisitFieldReferenceNode: func(name *ast.FieldReferenceNode) error {
		text := strings.TrimPrefix(string(name.Name.AsIdentifier()), ".")
		uses = uses || strings.HasPrefix(text, "confluent.") && strings.HasSuffix(text, "_meta")
		return nil
	}})
	return uses
}

func eachMessage(messages []*descriptorpb.DescriptorProto, visit func(*descriptorpb.DescriptorProto)) {
	for _, message := range messages {
		visit(message)
		eachMessage(message.NestedType, visit)
	}
}

// checkDepth limits the nesting of brackets and the parts of a name, which the libraries follow by recursion.
func checkDepth(text string) error {
	depth, dots := 0, 0
	for token := range tokens(text) {
		switch token[0] {
		case '{', '[', '<':
			depth++
		case '}', ']', '>':
			depth--
		case '.':
			dots++
		case ';', ',', '=', ':':
			dots = 0
		}
		if depth+dots > source.MaxDepth {
			return source.TooLarge("the schema is nested deeper than the limit of %d levels", source.MaxDepth)
		}
	}
	return nil
}

// describe builds a descriptor with the checks of the Protobuf runtime.
func describe(file *descriptorpb.FileDescriptorProto, imports *protoregistry.Files) (protoreflect.FileDescriptor, error) {
	described, err := protodesc.NewFile(file, imports)
	return described, withoutPrefix(err)
}

// withoutPrefix removes the runtime's "proto:" and the space after it, which varies from one build to the next.
func withoutPrefix(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(strings.TrimSpace(strings.TrimPrefix(err.Error(), "proto:")))
}
