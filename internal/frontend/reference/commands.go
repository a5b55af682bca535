package reference

import (
	"fmt"
	"log"
	"os"
	"regexp"
	"strings"
)

// Command describes a program or one of its commands.
type Command struct {
	Name    string // including the program's, such as "coxswain members add"
	Summary string
	Usage   string
	Text    string // paragraphs; indented lines are preformatted
	Options []Option
}

// Option describes a flag.
type Option struct{ Syntax, Help string }

// PrintAndExit prints the reference in the format that the command line asks for, and exits.
func PrintAndExit(program Command, commands []Command) {
	var b strings.Builder
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[0] == "man":
		fmt.Fprintf(&b, ".TH %s 1 %s\n.nh\n.ad l\n", strings.ToUpper(program.Name), args[1])
		fmt.Fprintf(&b, ".SH NAME\n%s \\- %s\n", program.Name, roff(program.Summary))
		fmt.Fprintf(&b, ".SH SYNOPSIS\n%s\n.SH DESCRIPTION\n", roff(program.Usage))
		program.writeRoff(&b)
		b.WriteString(".SH COMMANDS\n")
		for _, c := range commands {
			fmt.Fprintf(&b, ".SS %s\n%s\n.PP\n\\fB%s\\fR\n", roff(c.Name), roff(sentence(c.Summary)), roff(c.Usage))
			c.writeRoff(&b)
		}
		b.WriteString(".SH SEE ALSO\nThe manual in /usr/share/doc/coxswain/docs\n")
	case len(args) == 1 && args[0] == "markdown":
		for _, c := range append([]Command{program}, commands...) {
			c.writeMarkdown(&b)
		}
	default:
		log.Fatal("want the arguments man DATE, or markdown")
	}
	if _, err := fmt.Print(b.String()); err != nil {
		log.Fatal(err)
	}
	os.Exit(0)
}

// block matches a run of indented lines, or a paragraph.
var block = regexp.MustCompile(`(?m)(^ +.*\n)+|(^\S.*\n)+`)

// blocks calls paragraph or example for each block of c.Text. Examples lose their indentation.
func (c Command) blocks(paragraph, example func(string)) {
	for _, text := range block.FindAllString(c.Text+"\n", -1) {
		text = strings.TrimSuffix(text, "\n")
		rest := strings.TrimLeft(text, " ")
		if indent := text[:len(text)-len(rest)]; indent != "" {
			example(strings.ReplaceAll(rest, "\n"+indent, "\n"))
		} else {
			paragraph(strings.ReplaceAll(text, "\n", " "))
		}
	}
}

func (c Command) writeRoff(b *strings.Builder) {
	c.blocks(
		func(text string) { fmt.Fprintf(b, ".PP\n%s\n", roff(text)) },
		func(text string) { fmt.Fprintf(b, ".PP\n.RS 2\n.EX\n%s\n.EE\n.RE\n", roff(text)) },
	)
	for _, o := range c.Options {
		fmt.Fprintf(b, ".TP\n\\fB%s\\fR\n%s\n", roff(o.Syntax), roff(o.Help))
	}
}

func (c Command) writeMarkdown(b *strings.Builder) {
	level := strings.Repeat("#", max(2, len(strings.Fields(c.Name))))
	// The blocks have no copy button, because they mix commands with placeholders and explanations.
	example := func(text string) { fmt.Fprintf(b, "\n```{.text .no-copy}\n%s\n```\n", text) }
	fmt.Fprintf(b, "\n%s %s\n\n%s\n", level, c.Name, markdown(sentence(c.Summary)))
	fmt.Fprintf(b, "\n```{.text .no-copy .signature}\n%s\n```\n", c.Usage)
	c.blocks(func(text string) { fmt.Fprintf(b, "\n%s\n", markdown(text)) }, example)
	for _, o := range c.Options {
		fmt.Fprintf(b, "\n`%s`\n:   %s\n", o.Syntax, markdown(o.Help))
	}
}

func sentence(summary string) string { return strings.ToUpper(summary[:1]) + summary[1:] + "." }

// Without these escapes, roff would typeset hyphens and quotes that a shell does not accept.
var roffEscapes = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`, "…", `\[u2026]`, "\n.", "\n\\&.")

func roff(text string) string { return roffEscapes.Replace("\n" + text)[1:] }

var markdown = strings.NewReplacer(`\`, `\\`, "*", `\*`, "_", `\_`, "[", `\[`, "`", "\\`", "<", "&lt;", "&", "&amp;").Replace
