package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// wrongUsage is the cli.OnUsageErrorFunc of all commands.
func wrongUsage(c *cli.Context, err error, _ bool) error {
	return usageError{suggestFlag(c.Command, err)}
}

// suggestFlag appends a "did you mean" suggestion to err if it is package cli's error for an
// unknown flag.
func suggestFlag(command *cli.Command, err error) error {
	_, typed, unknown := strings.Cut(err.Error(), "flag provided but not defined: -")
	if !unknown || command == nil {
		return err
	}
	var names []string
	for _, f := range command.Flags {
		names = append(names, f.Names()[0])
	}
	near := usertext.Nearest(typed, names)
	if i := slices.IndexFunc(names, func(n string) bool { return strings.HasPrefix(n, typed+"-") }); i >= 0 {
		near = names[i]
	}
	if near == "" {
		return err
	}
	return fmt.Errorf("%w: did you mean --%s?", err, near)
}

// helpLast rewrites "help NAME" as "NAME --help", because package cli lists subcommands only for
// the latter.
func helpLast(args []string, commands []*cli.Command) []string {
	if len(args) < 3 || args[1] != "help" && args[1] != "h" || !slices.ContainsFunc(commands, func(c *cli.Command) bool { return c.Name == args[2] }) {
		return args
	}
	return append(slices.Concat(args[:1], args[2:]), "--help")
}

// flagsFirst reorders a command line so that flags come after the subcommand and before the
// operands, as package cli requires.
func flagsFirst(args []string, commands []*cli.Command) []string {
	i := slices.IndexFunc(commands, func(c *cli.Command) bool { return len(args) > 2 && c.Name == args[1] })
	if i < 0 || commands[i].ArgsUsage == "" && len(commands[i].Subcommands) == 0 {
		return args
	}
	command, rest := commands[i], args[2:]
	flagsOf, subcommand := slices.Clone(command.Flags), 0
	for _, sub := range command.Subcommands {
		flagsOf = append(flagsOf, sub.Flags...)
		if sub.Name == rest[0] {
			subcommand = 1
		}
	}
	if len(command.Flags) == 0 {
		// This command has no flags of its own, so its first operand is the subcommand, even if
		// flags precede it. None of its operands starts with a dash, so a "--" separator is
		// unnecessary and is dropped.
		rest = slices.DeleteFunc(slices.Clone(rest), func(a string) bool { return a == "--" })
		subcommand = 1
	}
	flags, operands := splitFlags(rest, flagsOf)
	subcommand = min(subcommand, len(operands))
	return slices.Concat(args[:2], operands[:subcommand], flags, operands[subcommand:])
}

// splitFlags separates the flags of a command line, with their values, from the operands.
func splitFlags(args []string, known []cli.Flag) (flags, operands []string) {
	for i := 0; i < len(args); i++ {
		a := args[i]
		if a == "--" {
			return flags, append(operands, args[i:]...)
		}
		if !strings.HasPrefix(a, "-") || a == "-" {
			operands = append(operands, a)
			continue
		}
		flags = append(flags, a)
		if i+1 < len(args) && takesValue(strings.TrimLeft(a, "-"), known) {
			i++
			flags = append(flags, args[i])
		}
	}
	return flags, operands
}

// takesValue reports whether the argument after --name is its value.
func takesValue(name string, known []cli.Flag) bool {
	return slices.ContainsFunc(known, func(f cli.Flag) bool {
		_, text := f.(*cli.StringFlag)
		_, texts := f.(*cli.StringSliceFlag)
		return (text || texts) && f.Names()[0] == name
	})
}
