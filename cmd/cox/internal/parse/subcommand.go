package parse

import (
	"errors"
	"slices"
	"strings"
)

// Union returns the syntax of the words that precede a subcommand's name: s with the options of all
// its subcommands. An option takes a value if it does in any of them.
func (s *Syntax) Union() *Syntax {
	union := *s
	union.Options = slices.Clone(s.Options)
	for _, sub := range s.Family {
		union.Program = union.Program || sub.Program
		for _, o := range sub.Options {
			if i := slices.IndexFunc(union.Options, func(u Option) bool { return u.Long == o.Long }); i < 0 {
				union.Options = append(union.Options, o)
			} else if union.Options[i].Value == "" {
				union.Options[i] = o
			}
		}
	}
	return &union
}

// FindSubcommand returns the index of the word that names a subcommand of s, or -1 if there is none.
// It is the first argument, which the subcommand's options may precede.
func (s *Syntax) FindSubcommand(words []Word) (int, error) {
	union := s.Union()
	for i := 0; i < len(words); i++ {
		switch w := words[i]; {
		case !w.IsOption():
			return i, nil
		case w.Text == "--" && (union.Program || i+1 == len(words)):
			return -1, nil
		case w.Text == "--":
			return i + 1, nil
		}
		name, _, hasValue := strings.Cut(words[i].Text, "=")
		options, err := union.Lookup(name)
		if _, help := errors.AsType[*HelpRequest](err); help {
			continue // it asks about the subcommand, if one follows
		}
		if err != nil {
			return -1, err
		}
		if o := options[len(options)-1]; o.Value != "" && !hasValue && (i+1 == len(words) || !s.hasFlag(words[i+1].Text, o.Long)) {
			i++
		}
	}
	return -1, nil
}

// hasFlag reports whether name is a subcommand of s in which the option long takes no value.
func (s *Syntax) hasFlag(name, long string) bool {
	return slices.ContainsFunc(s.Family, func(sub *Syntax) bool {
		return strings.HasSuffix(sub.Name, " "+name) && slices.ContainsFunc(sub.Options, func(o Option) bool { return o.Long == long && o.Value == "" })
	})
}

// owners names the subcommands in s.Family that have the option "--long" or "-s", as in "config set
// and rollback". It returns "" if none has.
func (s *Syntax) owners(option string) string {
	var names []string
	for _, sub := range s.Family {
		if slices.ContainsFunc(sub.Options, func(o Option) bool { return o.isNamed(option) }) {
			name := sub.Name
			if names != nil {
				_, name, _ = strings.Cut(name, " ")
			}
			names = append(names, name)
		}
	}
	return Enumerate(names, "and")
}

// Enumerate joins words with a conjunction, as in "a, b and c".
func Enumerate(words []string, conjunction string) string {
	last := len(words) - 1
	if last < 1 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:last], ", ") + " " + conjunction + " " + words[last]
}
