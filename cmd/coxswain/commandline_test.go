package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestFlagsMayFollowOperands(t *testing.T) {
	commands := []*cli.Command{serveCommand(nil), membersCommand(nil), backupCommand(), restoreCommand(nil), versionCommand()}
	for _, c := range []struct{ typed, want string }{
		{"members remove 2 --data-dir d --json", "members remove --data-dir d --json 2"},
		{"members --data-dir d list", "members list --data-dir d"},
		{"members remove -- 2 --timeout 1s", "members remove --timeout 1s 2"},
		{"members unknown --data-dir d", "members unknown --data-dir d"},
		{"members --help", "members --help"},
		{"backup f --data-dir d --rate 1MB", "backup --data-dir d --rate 1MB f"},
		{"backup - --json", "backup --json -"},
		{"backup verify f --json", "backup verify --json f"},
		{"backup --data-dir d -- -f", "backup --data-dir d -- -f"},
		{"restore f --id 2 --members 1=a:1,2=b:1", "restore --id 2 --members 1=a:1,2=b:1 f"},
		{"serve --join --id 4", "serve --join --id 4"},
		{"backup", "backup"},
	} {
		if got := strings.Join(flagsFirst(strings.Fields("coxswain "+c.typed), commands), " "); got != "coxswain "+c.want {
			t.Errorf("%s: %s, want %s", c.typed, got, c.want)
		}
	}
}

// TestHelp: help NAME shows all that NAME --help does, and what its author has put into one line is in one.
func TestHelp(t *testing.T) {
	_, all := runProgram(t, "help")
	for _, found := range regexp.MustCompile(`(?m)^   ([a-z]+) `).FindAllStringSubmatch(all[strings.Index(all, "COMMANDS:"):], -1) {
		name := found[1]
		status, text := runProgram(t, "help", name)
		if _, same := runProgram(t, name, "--help"); status != 0 || text != same || !strings.Contains(text, "coxswain "+name+" - ") {
			t.Errorf("help %s: status %d, %s", name, status, text)
		}
	}
	if _, text := runProgram(t, "help", "members"); !strings.Contains(text, "COMMANDS:\n   list ") {
		t.Errorf("help members lists no commands: %s", text)
	}
	if _, text := runProgram(t, "help", "members", "add"); !strings.Contains(text, "--observer") {
		t.Errorf("help members add: %s", text)
	}
	var check func(*cli.Command)
	check = func(c *cli.Command) {
		for line := range strings.Lines(c.Description) {
			if len(line)-1 > helpWidth-3 {
				t.Errorf("the help of %s breaks the line %q", c.Name, line)
			}
		}
		for _, sub := range c.Subcommands {
			check(sub)
		}
	}
	for _, c := range []*cli.Command{serveCommand(nil), membersCommand(nil), healthCommand(), checkCommand(), configCommand(), reloadCommand(), backupCommand(), restoreCommand(nil), importCommand(), tlsCommand(), rolloutCommand(nil)} {
		check(c)
	}
}
