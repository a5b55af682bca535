package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/frontend/completion"
)

func completionCommand() *cli.Command {
	return &cli.Command{
		Name: "completion", Usage: "print a shell completion script", ArgsUsage: "bash|zsh|fish",
		HideHelpCommand: true, OnUsageError: wrongUsage,
		Description: `Load the script from your shell's startup file:

   source <(coxswain completion bash)    in ~/.bashrc
   source <(coxswain completion zsh)     in ~/.zshrc, after compinit
   coxswain completion fish | source     in ~/.config/fish/config.fish`,
		Action: func(c *cli.Context) error {
			text, known := completion.Script(c.Args().First(), "coxswain", true)
			switch {
			case c.Args().First() == "line":
				text = complete(c.App, c.Args().Get(1))
			case !known || c.NArg() != 1:
				return usageError{errors.New("completion supports bash, zsh and fish")}
			}
			_, err := fmt.Fprint(c.App.Writer, text)
			return err
		},
	}
}

// complete returns the commands or flags that the last word of line may become, one per line.
// It returns none for a flag's value, for which the shell offers file names.
func complete(app *cli.App, line string) string {
	start := strings.LastIndexAny(line, " \t") + 1
	word := line[start:]
	command := &cli.Command{Subcommands: app.Commands, Flags: app.Flags}
	isValue := false
	for previous := range strings.FieldsSeq(line[:start]) {
		if sub := command.Command(previous); sub != nil && !isValue && sub.Name != "help" {
			command = sub
		}
		isValue = strings.HasPrefix(previous, "-") && takesValue(strings.TrimLeft(previous, "-"), command.Flags)
	}
	var names []string
	switch {
	case isValue:
	case strings.HasPrefix(word, "-"):
		for _, f := range command.VisibleFlags() {
			names = append(names, "--"+f.Names()[0])
		}
	case command.Name == "completion":
		names = strings.Split(command.ArgsUsage, "|")
	default:
		for _, sub := range command.Subcommands {
			names = append(names, sub.Name)
		}
	}
	var candidates strings.Builder
	for _, name := range names {
		if strings.HasPrefix(name, word) {
			candidates.WriteString(name + " \n")
		}
	}
	return candidates.String()
}
