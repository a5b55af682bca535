package parse

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/network/addr"
)

// Syntax describes a command's arguments and options.
type Syntax struct {
	Name      string
	Args      string // usage text, with required arguments first: "PATH [DATA]"
	ArgsMin   int
	ArgsMax   int    // -1 means unlimited
	Paths     int    // number of arguments that are paths
	FirstPath int    // index of the first path argument
	Program   bool   // what follows "--" is a program with its arguments
	Trailing  string // long name of the option that zkCli also accepts as a last argument
	// Options omits [JSON] and [Timeout], which every command accepts.
	Options []Option
	Global  []Option // the options that precede the command, for hints
	// Family lists the subcommands of this command or, for a subcommand, of its parent. Their names
	// include the parent's, as in "queue put".
	Family []*Syntax
}

// A UsageError reports an invalid command line.
type UsageError struct {
	Text   string
	Syntax *Syntax // if not nil, its usage is appended to Text
}

func (e *UsageError) Error() string {
	if e.Syntax == nil {
		return e.Text
	}
	return e.Text + " (usage: " + e.Syntax.Usage() + ")"
}

// A HelpRequest is the error returned for a command line with --help.
type HelpRequest struct{ Command string }

func (e *HelpRequest) Error() string { return "type help " + e.Command }

// Misuse returns a UsageError that shows the usage.
func (s *Syntax) Misuse(format string, args ...any) error {
	return &UsageError{fmt.Sprintf(format, args...), s}
}

// Usage returns a one-line synopsis: the name, the options that have short names, and the
// arguments.
func (s *Syntax) Usage() string {
	parts := []string{s.Name}
	for _, o := range s.Options {
		if o.Short == "" {
			continue
		}
		text := "-" + o.Short
		if o.Value != "" {
			text += " " + o.Value
		}
		parts = append(parts, "["+text+"]")
	}
	if s.Args != "" {
		parts = append(parts, s.Args)
	}
	if s.Program {
		parts = append(parts, "[-- PROGRAM ARGUMENT…]")
	}
	return strings.Join(parts, " ")
}

// AllOptions returns the command's own options and those of all commands.
func (s *Syntax) AllOptions() []Option { return slices.Concat(s.Options, []Option{JSON, Timeout}) }

// Parse parses the words that follow the command's name. Options may appear anywhere, as in zkCli.
// Quoted words and all words after "--" are arguments.
func (s *Syntax) Parse(words []Word) (Command, error) {
	c := Command{syntax: s, Values: map[string]string{}}
	for i := 0; i < len(words); i++ {
		w := words[i]
		if w.Bare && w.Text == "--" && s.Program {
			c.Program = Texts(words[i+1:])
			if len(c.Program) == 0 {
				return c, s.Misuse("a program to run is missing after --")
			}
			break
		}
		if w.Bare && w.Text == "--" {
			c.Args = append(c.Args, Texts(words[i+1:])...)
			break
		}
		if w.Bare && len(c.Args) == s.ArgsMax && c.takeTrailing(w.Text) {
			continue
		}
		if !w.IsOption() {
			if err := s.checkDash(w); err != nil {
				return c, err
			}
			c.Args = append(c.Args, w.Text)
			continue
		}
		names, value, hasValue := strings.Cut(w.Text, "=")
		options, err := s.Lookup(names)
		if err != nil {
			return c, err
		}
		for _, o := range options {
			switch {
			case o.Value == "" && hasValue:
				return c, s.Misuse("option %s takes no value", names)
			case o.Value != "" && len(options) > 1:
				return c, s.Misuse("option -%s takes a value and must stand alone", o.Short)
			case o.Value != "" && !hasValue:
				i++
				if i == len(words) {
					return c, s.Misuse("option %s takes a value: %s", names, o.Value)
				}
				value = words[i].Text
			}
			if c.Has(o.Long) {
				return c, s.Misuse("option %s is given twice", names)
			}
			c.Values[o.Long] = value
		}
	}
	for i := s.FirstPath; i < min(s.FirstPath+s.Paths, len(c.Args)); i++ {
		path := c.Args[i]
		// If -s was given and the path looks like a server address, the user probably meant the
		// global option -s HOST:PORT, not this command's -s.
		if (c.Has("stat") || c.Has("sequential")) && namesServers(path) {
			return c, s.serversMisplaced()
		}
		if len(path) > 1 && !c.Has("sequential") { // a sequential node's path may end in a slash
			c.Args[i] = strings.TrimSuffix(path, "/") // tab completion appends a slash
		}
	}
	return c, s.countArgs(c.Args)
}

// IsOption reports whether a word names options; "-" alone is an argument.
func (w Word) IsOption() bool { return w.Bare && len(w.Text) > 1 && w.Text[0] == '-' }

// checkDash rejects an option whose hyphens a word processor has replaced by a dash.
func (s *Syntax) checkDash(w Word) error {
	dash, width := utf8.DecodeRuneInString(w.Text)
	if !w.Bare || dash < utf8.RuneSelf || !unicode.Is(unicode.Pd, dash) && dash != '−' {
		return nil
	}
	name, _, _ := strings.Cut(strings.TrimLeft(w.Text[width:], "-"), "=")
	for _, o := range s.AllOptions() {
		switch name {
		case "":
		case o.Short:
			return s.Misuse("%q begins with a typographic dash: write -%s", w.Text, name)
		case o.Long:
			return s.Misuse("%q begins with a typographic dash: write --%s", w.Text, name)
		}
	}
	return nil
}

// Lookup finds the option "--long" or "-s", or the options of the bundle "-sw".
func (s *Syntax) Lookup(name string) ([]Option, error) {
	all := s.AllOptions()
	if i := slices.IndexFunc(all, func(o Option) bool { return o.isNamed(name) }); i >= 0 {
		return all[i : i+1], nil
	}
	letters := strings.TrimLeft(name, "-")
	if letters == "" {
		return nil, s.Misuse("%s has no option %s", s.Name, name)
	}
	var bundle []Option
	for _, letter := range letters {
		i := slices.IndexFunc(all, func(o Option) bool { return o.Short == string(letter) })
		if i < 0 || strings.HasPrefix(name, "--") {
			return nil, s.unknownOption(name, letters)
		}
		bundle = append(bundle, all[i])
	}
	return bundle, nil
}

// unknownOption returns the usage error for an unknown option, with a hint about what to write
// instead. name is the option as typed, and bare is the same without leading hyphens.
func (s *Syntax) unknownOption(name, bare string) error {
	if owners := s.owners(name); owners != "" {
		return s.Misuse("%s applies only to %s", name, owners)
	}
	hint := "cox help " + s.Name + " lists its options"
	if s.ArgsMax != 0 && !strings.HasPrefix(name, "--") {
		hint = "to give it as an argument, quote it or write -- before it"
	}
	global := slices.IndexFunc(s.Global, func(o Option) bool { return name == "-"+o.Short || name == "--"+o.Long })
	foreign := s.foreignOption(bare)
	switch near := usertext.Nearest(bare, s.longNames()); {
	case bare == "s" || bare == "server" || bare == "servers":
		return s.serversMisplaced()
	case bare == "help" || bare == "h":
		return &HelpRequest{s.Name}
	case foreign != "":
		hint = foreign
	case s.Name == "grep" && strings.Trim(bare, "rRE") == "":
		hint = "it searches all nodes below PATH, for a regular expression"
	case s.Name == "ls" && strings.Trim(bare, "alh") == "":
		hint = "ls -l shows the details; no node is hidden"
	case global >= 0:
		hint = strings.Join(strings.Fields("it goes before the command: cox "+name+" "+s.Global[global].Value+" "+s.Name), " ")
	case near != "":
		hint = "did you mean --" + near + "?"
	}
	return s.Misuse("%s has no option %s: %s", s.Name, name, hint)
}

func (s *Syntax) serversMisplaced() error {
	return s.Misuse("servers go before the command: cox -s HOST:PORT,… %s", s.Name)
}

// namesServers reports whether arg looks like a list of server addresses rather than a path.
func namesServers(arg string) bool {
	servers, _, err := addr.ParseCluster(arg)
	return !strings.HasPrefix(arg, "/") && err == nil && len(servers) > 0
}

func (s *Syntax) longNames() []string {
	var names []string
	for _, o := range s.AllOptions() {
		names = append(names, o.Long)
	}
	return names
}

// optionInstead returns a hint about the option that replaces one of zkCli's legacy trailing
// arguments, as in "get /app watch" or "delete /app 3".
func (s *Syntax) optionInstead(arg string) string {
	_, err := usertext.Uint(arg)
	for _, o := range s.Options {
		switch {
		case o.Long == Watch.Long && arg == "watch":
			return "-w sets a watch"
		case o.Long == version.Long && err == nil:
			return "-v " + arg + " names a version, and data with spaces need quotes"
		}
	}
	return ""
}

func (s *Syntax) countArgs(args []string) error {
	switch {
	case s.Name == "config" && len(args) == 0:
		return s.Misuse("config manages application settings; use status to list the servers")
	case len(args) < s.ArgsMin:
		return s.Misuse("%s: %s is missing", s.Name, strings.Fields(s.Args)[len(args)])
	case s.ArgsMax < 0 || len(args) <= s.ArgsMax:
		return nil
	}
	extra := args[s.ArgsMax]
	if s.ArgsMax == 0 {
		return s.Misuse("%s takes no arguments, got %q", s.Name, extra)
	}
	hint := "quote what contains spaces"
	if namesServers(extra) {
		hint = "servers go before the command, cox -s HOST:PORT,… " + s.Name
	} else if instead := s.optionInstead(extra); instead != "" {
		hint = instead
	} else if strings.ContainsAny(strings.Join(args, ""), typographicQuotes) {
		hint = "typographic quotes do not quote, type \" or '"
	} else if s.Program {
		hint = "put -- before a program to run, and quote what contains spaces"
	}
	return s.Misuse("%s: too many arguments, starting at %q: %s", s.Name, extra, hint)
}
