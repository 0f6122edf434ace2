package jaas

import (
	"slices"
	"strings"
)

// Module is the entry of one login module. Its control flag is checked and dropped: each mechanism uses one module.
type Module struct {
	// Class is the name of the Java class.
	Class string
	// Options may hold passwords. The last value of a repeated key wins.
	Options map[string]string
}

// String returns the class alone, so that printing a Module reveals no password.
func (m Module) String() string { return m.Class }

// Enabled reports whether an option is "true", in any case.
func (m Module) Enabled(option string) bool { return strings.EqualFold(m.Options[option], "true") }

// ParseValue parses a value of sasl.jaas.config, which holds exactly one module.
func ParseValue(value string) (Module, error) {
	p := newParser(value)
	if len(p.tokens) > 1 && p.tokens[1].kind == '{' {
		p.fail("NAME { ... }; is the syntax of a JAAS file: give only what stands between the braces")
	}
	m := p.module()
	p.expect(kindEnd, "text follows the ';': give one login module only")
	return m, p.err
}

// ParseFile parses a JAAS file and returns the modules of each section.
func ParseFile(text string) (map[string][]Module, error) {
	p := newParser(text)
	sections := map[string][]Module{}
	for p.at(kindText) {
		if _, repeated := sections[p.tokens[0].text]; repeated {
			p.fail("an earlier section has the same name: merge the two")
		}
		name := p.expect(kindText, "")
		p.expect('{', "want '{' after the name of the section")
		sections[name] = nil
		for p.at(kindText) {
			sections[name] = append(sections[name], p.module())
		}
		p.expect('}', "want '};' at the end of the section")
		p.expect(';', "want ';' after the '}' of the section")
	}
	p.expect(kindEnd, "want the name of a section, such as KafkaServer")
	return sections, p.err
}

// parser consumes tokens. After the first error it matches nothing.
type parser struct {
	input  string
	tokens []token
	err    error
}

func newParser(input string) *parser {
	tokens, err := scan(input)
	return &parser{input, tokens, err}
}

func (p *parser) at(kind byte) bool { return p.err == nil && p.tokens[0].kind == kind }

func (p *parser) fail(problem string) {
	if p.err == nil {
		p.err = errorAt(p.input, p.tokens[0].offset, problem)
	}
}

func (p *parser) expect(kind byte, problem string) string {
	if !p.at(kind) {
		p.fail(problem)
		return ""
	}
	text := p.tokens[0].text
	p.tokens = p.tokens[1:]
	return text
}

func (p *parser) module() Module {
	const wantFlag = "want required, requisite, sufficient or optional after the class of the login module"
	m := Module{Class: p.expect(kindText, "want the class of a login module"), Options: map[string]string{}}
	if p.at(kindText) && !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(p.tokens[0].text)) {
		p.fail(wantFlag)
	}
	p.expect(kindText, wantFlag)
	for p.at(kindText) {
		key := p.expect(kindText, "")
		p.expect('=', "want '=' after the name of an option; put a value with blanks in quotes")
		m.Options[key] = p.expect(kindText, "want a value after '='")
	}
	p.expect(';', "want ';' after the last option")
	return m
}
