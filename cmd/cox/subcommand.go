package main

import (
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// link fills in the fields of verbs and their subcommands that follow from their place in the table,
// and returns verbs.
func link(verbs []*verb) []*verb {
	for _, v := range verbs {
		v.link()
	}
	return verbs
}

func (v *verb) link() {
	v.Global = globalOptions
	switch {
	case v.subcommands == nil:
	case v.run == nil:
		v.Args = "SUBCOMMAND …"
	default:
		v.Args = "[SUBCOMMAND …]"
	}
	for _, sub := range v.subcommands {
		v.Family = append(v.Family, &sub.Syntax)
	}
	for _, sub := range v.subcommands {
		sub.Name, sub.Global, sub.Family = v.Name+" "+sub.Name, v.Global, v.Family
		sub.group, sub.timeoutPerRequest, sub.changesAccess = v.group, v.timeoutPerRequest, v.changesAccess
	}
}

// subcommandNames returns the names of v's subcommands, without that of v.
func (v *verb) subcommandNames() (names []string) {
	for _, sub := range v.subcommands {
		names = append(names, strings.TrimPrefix(sub.Name, v.Name+" "))
	}
	return names
}

// subcommand returns the subcommand of v with the given name.
func (v *verb) subcommand(name string) (*verb, error) {
	names := v.subcommandNames()
	if len(names) == 0 {
		return nil, v.Misuse("%s has no subcommands", v.Name)
	}
	if i := slices.Index(names, name); i >= 0 {
		return v.subcommands[i], nil
	}
	if near := usertext.Nearest(name, names); near != "" {
		return nil, v.Misuse("%s has no subcommand %q: did you mean %s?", v.Name, name, near)
	}
	return nil, v.Misuse("%s subcommand must be %s, not %q", v.Name, parse.Enumerate(names, "or"), name)
}

// resolve returns the subcommand that words select, and words without its name. If they select
// none, or with an error, it returns v and words.
func (v *verb) resolve(words []parse.Word) (*verb, []parse.Word, error) {
	if v.subcommands == nil {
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
func withSubcommands(verbs []*verb) (all []*verb) {
	for _, v := range verbs {
		all = append(append(all, v), v.subcommands...)
	}
	return all
}
