package jvm

import (
	"slices"
	"strings"
)

// takesValue lists the launcher's options whose value is the next argument.
var takesValue = []string{
	"-cp", "-classpath", "--class-path", "-p", "--module-path", "--upgrade-module-path", "--add-modules", "--limit-modules",
	"--add-exports", "--add-opens", "--add-reads", "--patch-module", "--enable-native-access", "--source",
}

// parse sets p's properties, main class and arguments from the JVM's command line and environment.
// As in the JVM, later sources override earlier ones: JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS, the
// command line, and _JAVA_OPTIONS.
func (p *Process) parse(args, environ []string) error {
	variable := func(name string) []string {
		for _, entry := range environ {
			if text, ok := strings.CutPrefix(entry, name+"="); ok {
				return split(text, false)
			}
		}
		return nil
	}
	options, err := p.launch(append(variable("JDK_JAVA_OPTIONS"), args...))
	if err != nil {
		return err
	}
	p.Properties = map[string]string{}
	for _, option := range slices.Concat(variable("JAVA_TOOL_OPTIONS"), options, variable("_JAVA_OPTIONS")) {
		expanded := []string{option}
		if file, ok := strings.CutPrefix(option, "-XX:VMOptionsFile="); ok {
			if expanded, err = p.readOptions(file, false); err != nil {
				return err
			}
		}
		for _, option := range expanded {
			if property, ok := strings.CutPrefix(option, "-D"); ok {
				key, value, _ := strings.Cut(property, "=")
				p.Properties[key] = value
			}
		}
	}
	return nil
}

// launch parses args as the java launcher does. It expands @files, sets p.Main and p.Args, and
// returns the JVM options that precede the main class.
func (p *Process) launch(args []string) (options []string, _ error) {
	for i, expandedTo := 0, 0; i < len(args); i++ {
		switch arg := args[i]; {
		case strings.HasPrefix(arg, "@") && !strings.HasPrefix(arg, "@@") && i >= expandedTo:
			// Replace the argument with the content of the file. As in Java, an @file inside that
			// content is not expanded.
			content, err := p.readOptions(arg[1:], true)
			if err != nil {
				return nil, err
			}
			args, expandedTo = slices.Concat(args[:i], content, args[i+1:]), i+len(content)
			i--
		case len(options) > 0 && slices.Contains(takesValue, options[len(options)-1]):
			options = options[:len(options)-1]
		case strings.HasPrefix(arg, "-"):
			options = append(options, arg)
		default:
			p.Main, p.Args = arg, args[i+1:]
			return options, nil
		}
	}
	return options, nil
}

func (p *Process) readOptions(file string, argumentFile bool) ([]string, error) {
	p.Files = append(p.Files, file)
	text, err := p.ReadFile(file)
	return split(string(text), argumentFile), err
}

var escapes = map[byte]byte{'n': '\n', 'r': '\r', 't': '\t', 'f': '\f'}

// split splits text into options at unquoted white space. If argumentFile is set, it also handles
// the syntax of Java's @files: comments and, inside quotes, escapes and line continuations.
func split(text string, argumentFile bool) (options []string) {
	const space = " \t\n\r\f"
	var option []byte // nil between options
	var quote byte
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case quote == 0 && strings.IndexByte(space, c) >= 0, argumentFile && (c == '\n' || c == '\r'):
			if option != nil {
				options = append(options, string(option))
			}
			option, quote = nil, 0
		case quote == 0 && argumentFile && c == '#':
			i, option = i+strings.IndexAny(text[i:]+"\n", "\r\n"), nil
		case quote == 0 && (c == '"' || c == '\''):
			quote, option = c, append([]byte{}, option...)
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0 && argumentFile && c == '\\' && i+1 < len(text):
			i++
			if text[i] == '\n' || text[i] == '\r' {
				i = len(text) - len(strings.TrimLeft(text[i:], space)) - 1
			} else if escaped, ok := escapes[text[i]]; ok {
				option = append(option, escaped)
			} else {
				option = append(option, text[i])
			}
		default:
			option = append(option, c)
		}
	}
	if option != nil {
		options = append(options, string(option))
	}
	return options
}
