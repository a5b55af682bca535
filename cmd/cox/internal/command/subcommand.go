package command

import (
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// Link fills in the fields of verbs and their subcommands that follow from their place in the
// table, and returns verbs.
func Link(verbs []*Verb) []*Verb {
	for _, v := range verbs {
		v.link()
	}
	return verbs
}

func (v *Verb) link() {
	v.Global = globalOptions
	switch {
	case v.Subcommands == nil:
	case v.Run == nil:
		v.Args = "SUBCOMMAND …"
	default:
		v.Args = "[SUBCOMMAND …]"
	}
	for _, sub := range v.Subcommands {
		v.Family = append(v.Family, &sub.Syntax)
	}
	for _, sub := range v.Subcommands {
		sub.Name, sub.Global, sub.Family = v.Name+" "+sub.Name, v.Global, v.Family
		sub.Group, sub.TimeoutPerRequest, sub.ChangesAccess = v.Group, v.TimeoutPerRequest, v.ChangesAccess
	}
}

// subcommandNames returns the names of v's subcommands, without that of v.
func (v *Verb) subcommandNames() (names []string) {
	for _, sub := range v.Subcommands {
		names = append(names, strings.TrimPrefix(sub.Name, v.Name+" "))
	}
	return names
}

// subcommand returns the subcommand of v with the given name.
func (v *Verb) subcommand(name string) (*Verb, error) {
	names := v.subcommandNames()
	if len(names) == 0 {
		return nil, v.Misuse("%s has no subcommands", v.Name)
	}
	if i := slices.Index(names, name); i >= 0 {
		return v.Subcommands[i], nil
	}
	if near := usertext.Nearest(name, names); near != "" {
		return nil, v.Misuse("%s has no subcommand %q: did you mean %s?", v.Name, name, near)
	}
	return nil, v.Misuse("%s subcommand must be %s, not %q", v.Name, parse.Enumerate(names, "or"), name)
}

// resolve returns the subcommand that words select, and words without its name. If they select
// none, or with an error, it returns v and words.
func (v *Verb) resolve(words []parse.Word) (*Verb, []parse.Word, error) {
	if v.Subcommands == nil {
		return v, words, nil
	}
	i, err := v.FindSubcommand(words)
	if err != nil || i < 0 {
		return v, words, err
	}
	sub, err := v.subcommand(words[i].Text)
	if err != nil {
		return v, words, err
	}
	return sub, slices.Concat(words[:i], words[i+1:]), nil
}

// withSubcommands returns verbs, each followed by its subcommands.
func withSubcommands(verbs []*Verb) (all []*Verb) {
	for _, v := range verbs {
		all = append(append(all, v), v.Subcommands...)
	}
	return all
}
