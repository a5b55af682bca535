//go:build reference

package command

import (
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/frontend/reference"
)

// PrintReference prints the man page or the site's reference, and exits; see package reference.
func PrintReference(verbs []*Verb) {
	var commands []reference.Command
	for _, v := range withSubcommands(verbs) {
		name := "cox " + v.Name
		c := reference.Command{
			Name: name, Summary: v.Summary, Usage: name + " [OPTIONS]" + strings.TrimPrefix(v.Usage(), v.Name), Text: v.Details,
			Options: describeOptions(v.documentedOptions()),
		}
		if len(v.Aliases) > 0 {
			c.Text += "\n\nAlso called: " + strings.Join(v.Aliases, ", ")
		}
		commands = append(commands, c)
	}
	reference.PrintAndExit(reference.Command{
		Name: "cox", Summary: "command-line client for coxswain", Usage: "cox [OPTIONS] [COMMAND …]",
		Text:    introduction + commonRules + "\nThe global options below come before the command.",
		Options: describeOptions(globalOptions),
	}, commands)
}

func describeOptions(options []parse.Option) (all []reference.Option) {
	for _, o := range options {
		all = append(all, reference.Option{Syntax: strings.TrimSpace(optionSyntax(o)), Help: o.Help})
	}
	return all
}
