package sasl

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// loginModule is an entry in a section of a JAAS file.
type loginModule struct {
	class   string
	options map[string]string
}

var (
	jaasSpace  = regexp.MustCompile(`^(?:\s+|//.*|/\*(?s:.*?)\*/)*`)
	jaasValue  = regexp.MustCompile(`^(?:"(?:[^"\\\n]|\\.)*"|[\pL\pN$_*.-]+)`)
	jaasEscape = regexp.MustCompile(`\\(?:[0-3][0-7]{2}|[0-7]{1,2}|.)`)
)

// parseJAAS parses the syntax of javax.security.auth.login.Configuration:
//
//	Section { module.Class required key=value key="value"; ... };
func parseJAAS(text string) (map[string][]loginModule, error) {
	p := &jaasParser{text: text}
	sections := map[string][]loginModule{}
	for p.err == nil && p.rest() != "" {
		name := p.value("a section name")
		if _, duplicate := sections[name]; duplicate {
			p.fail("a unique section name")
		}
		p.expect("{")
		var modules []loginModule
		for p.err == nil && !p.accept("}") {
			modules = append(modules, p.module())
		}
		p.expect(";")
		sections[name] = modules
	}
	return sections, p.err
}

// jaasParser keeps its first error. Errors never quote the text, which contains passwords.
type jaasParser struct {
	text   string
	offset int
	err    error
}

func (p *jaasParser) module() loginModule {
	m := loginModule{class: p.value(`a login module or "}"`), options: map[string]string{}}
	flags := []string{"required", "requisite", "sufficient", "optional"}
	if !slices.Contains(flags, strings.ToLower(p.value("a control flag"))) {
		p.fail("one of " + strings.Join(flags, ", "))
	}
	for p.err == nil && !p.accept(";") {
		key := p.value(`an option or ";"`)
		p.expect("=")
		m.options[key] = p.value("a value in straight double quotes")
	}
	return m
}

// rest skips white space and comments, and returns the remaining text.
func (p *jaasParser) rest() string {
	p.offset += len(jaasSpace.FindString(p.text[p.offset:]))
	return p.text[p.offset:]
}

func (p *jaasParser) accept(symbol string) bool {
	found := strings.HasPrefix(p.rest(), symbol)
	if found {
		p.offset += len(symbol)
	}
	return found
}

func (p *jaasParser) expect(symbol string) {
	if !p.accept(symbol) {
		p.fail(strconv.Quote(symbol))
	}
}

func (p *jaasParser) value(expected string) string {
	token := jaasValue.FindString(p.rest())
	p.offset += len(token)
	if token == "" {
		p.fail(expected)
	} else if token[0] == '"' {
		return jaasEscape.ReplaceAllStringFunc(token[1:len(token)-1], unescapeJAAS)
	}
	return token
}

func (p *jaasParser) fail(expected string) {
	if p.err == nil {
		p.err = fmt.Errorf("line %d: expected %s", 1+strings.Count(p.text[:p.offset], "\n"), expected)
	}
}

// unescapeJAAS decodes an escape sequence as java.io.StreamTokenizer does.
func unescapeJAAS(sequence string) string {
	body := sequence[1:]
	if code, err := strconv.ParseUint(body, 8, 8); err == nil {
		return string(rune(code))
	}
	if i := strings.Index("abfnrtv", body); i >= 0 {
		return "\a\b\f\n\r\t\v"[i : i+1]
	}
	return body
}
