package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// helpGroup is the group of commands that need no session.
const helpGroup = "Help"

func helpVerb() *Verb {
	return &Verb{
		Name: "help", Args: "[COMMAND [SUBCOMMAND]|all]", ArgsMax: 2,
		Aliases: []string{"?"}, Group: "Help",
		offline: true,
		Summary: "list the commands, or explain one",
		Details: `help all summarizes every command, the quoting rules and the exit statuses.

  help
  help create
  help queue put`,
		Run: runHelp,
	}
}

type helpRecord struct {
	Help string `json:"help"` // the help text
}

func (r *helpRecord) PrintText(o *render.Output) { o.PrintBytes([]byte(r.Help)) }

// helpWidth returns the number of columns at which help text is wrapped on o.
func helpWidth(o *render.Output) int { return cmp.Or(o.Width(), render.WidthDefault) }

func runHelp(c *Call) error {
	width := helpWidth(c.Out)
	switch strings.Join(c.Args, " ") {
	case "":
		return c.Print(&helpRecord{overview(c.shell.verbs, width)})
	case "all":
		return c.Print(&helpRecord{summaries(c.shell.verbs, width)})
	}
	v, err := c.shell.find(c.Args[0])
	if err == nil && len(c.Args) > 1 {
		v, err = v.subcommand(c.Args[1])
	}
	if err != nil {
		return err
	}
	return c.Print(&helpRecord{v.explain(width)})
}

const introduction = `cox is the command-line client for coxswain. It creates, reads, watches and deletes nodes in the
replicated tree.

  cox [OPTIONS] COMMAND …    run one command
  cox [OPTIONS]              start the interactive shell, or run a script
                             from standard input
`

// overview returns the text of "cox help". It fits on one screen and ends with examples for
// newcomers.
func overview(verbs []*Verb, width int) string {
	var b strings.Builder
	b.WriteString(render.Reflow(introduction+"\nGlobal options (before the command):\n", width))
	for _, o := range globalOptions {
		b.WriteString(explainOption(o, width))
	}
	b.WriteString("\nCommands (help all for summaries, help COMMAND for details):\n")
	for i := 0; i < len(verbs); {
		var names []string
		group := verbs[i].Group
		for ; i < len(verbs) && verbs[i].Group == group; i++ {
			names = append(names, verbs[i].Name)
		}
		const column = 16
		line := fmt.Sprintf("  %-*s%s", column-2, group, strings.Join(names, ", "))
		b.WriteString(render.Wrap(line, width, strings.Repeat(" ", column)) + "\n")
	}
	b.WriteString(`
Examples:
  cox create /app hello      create a node
  cox get /app               print its data
  cox set /app bye           replace its data
  cox ls /                   list a node's children
`)
	return b.String()
}

const commonRules = `
Options can come before or after a command's arguments. In the shell and in scripts, both "…" and
'…' quote text and support the escapes \n, \t, \", \\, \xNN and \uNNNN. cox warns if they change
valid JSON. Scripts ignore lines that
start with # and stop at the first failure.

Exit status: 0 on success, 1 on failure, 2 on a usage error, and 128+N if interrupted by signal N.
exists, grep, diff, acl check and lock --try use 1 for a negative result and 2 for any error.
`

// summaries returns the text of "cox help all".
func summaries(verbs []*Verb, width int) string {
	var b strings.Builder
	longest := slices.MaxFunc(verbs, func(a, b *Verb) int { return cmp.Compare(len(a.Name), len(b.Name)) })
	column := len("  ") + len(longest.Name) + len("  ")
	group := ""
	for _, v := range verbs {
		if v.Group != group {
			group = v.Group
			fmt.Fprintf(&b, "%s:\n", group)
		}
		line := fmt.Sprintf("  %-*s%s", column-2, v.Name, v.Summary)
		b.WriteString(render.Wrap(line, width, strings.Repeat(" ", column)) + "\n")
	}
	b.WriteString(render.Reflow(commonRules, width))
	return b.String()
}

// explain returns the text of "cox help COMMAND" for v.
func (v *Verb) explain(width int) string {
	const indent = "  "
	var b strings.Builder
	b.WriteString(render.Wrap(v.Name+": "+v.Summary, width, indent) + "\n\n")
	b.WriteString(render.Wrap(indent+v.Usage(), width, indent+indent) + "\n")
	if len(v.Aliases) > 0 {
		fmt.Fprintf(&b, "  also: %s\n", strings.Join(v.Aliases, ", "))
	}
	if v.Subcommands != nil {
		fmt.Fprintf(&b, "\nSubcommands (help %s SUBCOMMAND for details):\n", v.Name)
		for i, name := range v.subcommandNames() {
			const column = 14
			line := fmt.Sprintf("  %-*s%s", column-2, name, v.Subcommands[i].Summary)
			b.WriteString(render.Wrap(line, width, strings.Repeat(" ", column)) + "\n")
		}
	}
	if options := v.documentedOptions(); options != nil {
		b.WriteString("\nOptions:\n")
		for _, o := range options {
			b.WriteString(explainOption(o, width))
		}
	}
	if v.Details != "" {
		fmt.Fprintf(&b, "\n%s\n", render.Reflow(v.Details, width))
	}
	if parent, _, ok := strings.Cut(v.Name, " "); ok {
		fmt.Fprintf(&b, "\nSee also: help %s\n", parent)
	}
	return b.String()
}

// documentedOptions returns the options as help describes them for v.
func (v *Verb) documentedOptions() []parse.Option {
	if v.Run == nil {
		return nil
	}
	options := v.AllOptions()
	for i, o := range options {
		if o.Long == parse.Timeout.Long && v.TimeoutPerRequest {
			options[i].Help = "per-request timeout, such as 500ms or 1m"
		}
	}
	return options
}

// explainOption returns the help text for one option, wrapped at width.
func explainOption(o parse.Option, width int) string {
	const column = 28
	line := fmt.Sprintf("  %-*s  %s", column-4, optionSyntax(o), o.Help)
	return render.Wrap(line, width, strings.Repeat(" ", column)) + "\n"
}

// optionSyntax returns an option's names and value, padded so that long names line up.
func optionSyntax(o parse.Option) string {
	name := "    --" + o.Long
	if o.Short != "" {
		name = "-" + o.Short + ", --" + o.Long
	}
	if o.Value != "" {
		name += " " + o.Value
	}
	return name
}
