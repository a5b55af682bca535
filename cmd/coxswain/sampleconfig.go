package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"
)

func configCommand() *cli.Command {
	return &cli.Command{
		Name:  "config",
		Usage: "print a configuration file with all settings and their defaults",
		Description: `Prints every coxswain serve setting with its default, commented out:

   coxswain config > coxswain.yaml
   coxswain serve --config coxswain.yaml`,
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) error {
			if c.NArg() > 0 {
				return usageError{errors.New("usage: coxswain config")}
			}
			_, err := fmt.Fprint(c.App.Writer, sampleConfig())
			return err
		},
	}
}

// sampleConfig returns a configuration file with every setting commented out.
func sampleConfig() string {
	var file strings.Builder
	file.WriteString("# All settings of coxswain serve with their defaults, as \"coxswain config\" prints them.\n")
	for _, s := range new(options).settings() {
		if s.name == "config" {
			continue
		}
		file.WriteString("\n")
		for _, line := range wrapped(strings.ReplaceAll(s.usage, "`", ""), helpWidth-2) {
			file.WriteString("# " + line + "\n")
		}
		fmt.Fprintf(&file, "#%s: %s\n", s.name, cmp.Or(s.defaultText, `""`))
	}
	return file.String()
}

// wrapped splits text into lines of at most width bytes. It does not break longer words.
func wrapped(text string, width int) (lines []string) {
	line := ""
	for _, word := range strings.Fields(text) {
		if line != "" && len(line)+1+len(word) > width {
			lines, line = append(lines, line), ""
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return append(lines, line)
}
