package main

import (
	"fmt"
	"io"
	"maps"
	"strings"

	"github.com/urfave/cli/v2"
)

// helpWidth is the width of help, in characters.
const helpWidth = 80

// Package cli prints each flag and its description on one unwrapped line. This init function moves
// the description below the flag and wraps it.
func init() {
	describe, print := cli.FlagStringer, cli.HelpPrinterCustom
	cli.FlagStringer = func(f cli.Flag) string {
		return strings.Replace(describe(f), "\t", "\n", 1)
	}
	cli.HelpPrinterCustom = func(out io.Writer, template string, data any, functions map[string]any) {
		all := map[string]any{"wrapAt": func() int { return helpWidth }}
		maps.Copy(all, functions)
		print(out, template, data, all)
	}
}

// groupedHelp returns a help template that lists the flags under headings, for a command whose
// flags start with [serveFlags]. It does not use package cli's flag categories, which are sorted by
// name and not wrapped.
func groupedHelp() string {
	var headings strings.Builder
	group := ""
	for i, s := range append(new(options).settings(), heading("Other options")) {
		if s.group != group {
			group = s.group
			fmt.Fprintf(&headings, "{{if eq $i %d}}\n\n%s:{{end}}", i, strings.ToUpper(group))
		}
	}
	intro, _, _ := strings.Cut(cli.CommandHelpTemplate, "{{if .VisibleFlagCategories}}")
	return intro + "{{range $i, $flag := .VisibleFlags}}" + headings.String() + "\n   {{wrap $flag.String 6}}{{end}}\n"
}
