package command

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

func TestParse(t *testing.T) {
	tests := []struct {
		line   string
		args   []string
		values map[string]string
	}{
		{"set /a b", []string{"/a", "b"}, nil},
		// Options stand anywhere, as in zkCli.
		{"set /a b -v 3", []string{"/a", "b"}, map[string]string{"version": "3"}},
		{"set -v 3 /a b", []string{"/a", "b"}, map[string]string{"version": "3"}},
		{"set /a -s b --version=3", []string{"/a", "b"}, map[string]string{"version": "3", "stat": ""}},
		{"create -se /a", []string{"/a"}, map[string]string{"sequential": "", "ephemeral": ""}},
		{"create /a -s -t 10s", []string{"/a"}, map[string]string{"sequential": "", "ttl": "10s"}},
		{"get --json /a --timeout 1s", []string{"/a"}, map[string]string{"json": "", "timeout": "1s"}},
		{`set /a "-v"`, []string{"/a", "-v"}, nil},
		{"set /a -- -v", []string{"/a", "-v"}, nil},
		{"set /a -", []string{"/a", "-"}, nil},
		// That includes the place before a subcommand, even if a value looks like one.
		{"queue --key take put q x", []string{"q", "x"}, map[string]string{"key": "take"}},
		{"queue --json --all --to=b move a", []string{"a"}, map[string]string{"json": "", "all": "", "to": "b"}},
		{"config -m get set a/ 1", []string{"a", "1"}, map[string]string{"comment": "get"}},
		{"config -- set a -1", []string{"a", "-1"}, nil},
		{`config "get" a`, []string{"a"}, nil},
	}
	for _, tt := range tests {
		p, err := parseLine(t, tt.line)
		if err != nil || !slices.Equal(p.Args, tt.args) || !maps.Equal(p.Values, tt.values) {
			t.Errorf("%s: %q, %q, %v; want %q, %q", tt.line, p.Args, p.Values, err, tt.args, tt.values)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	tests := []struct{ line, want string }{
		{"get", "get: PATH is missing"},
		{"set", "set: PATH is missing"},
		{"get /a /b", `get: too many arguments, starting at "/b"`},
		{"sessions x", `sessions takes no arguments, got "x"`},
		{"get -q /a", "get has no option -q"},
		{"get --sat /a", "get has no option --sat: did you mean --stat?"},
		{"get -sq /a", "get has no option -sq"},
		{"get --- /a", "get has no option ---"},
		{"get -=x /a", "get has no option -"},
		{"set -sv 3 /a b", "option -v takes a value and must stand alone"},
		{"set /a b -v", "option -v takes a value: VERSION"},
		{"get --stat=yes /a", "option --stat takes no value"},
		{"queue length", "queue length: NAME is missing"},
		{"queue lenght q", `queue has no subcommand "lenght": did you mean length?`},
		{"barrier drop b", `barrier subcommand must be raise, wait or lift, not "drop"`},
		{"queue --prority 1 put q x", "queue has no option --prority: did you mean --priority?"},
		{"config get a -m x", "-m applies only to config set and rollback"},
		{"session --ttl 1m", "--ttl applies only to session create"},
		{"set -v 1 -v 2 /a b", "option -v is given twice"},
	}
	for _, tt := range tests {
		p, err := parseLine(t, tt.line)
		var usage *parse.UsageError
		if !errors.As(err, &usage) || usage.Syntax == nil || !strings.Contains(usage.Text, tt.want) {
			t.Errorf("%s: %v, %v; want %q", tt.line, p, err, tt.want)
		}
	}
}

func parseLine(t *testing.T, line string) (parse.Command, error) {
	t.Helper()
	words, err := parse.Split(line)
	if err != nil {
		t.Fatal(err)
	}
	v, err := (&shell{verbs: AllVerbs()}).find(words[0].Text)
	if err != nil {
		t.Fatal(err)
	}
	v, words, err = v.resolve(words[1:])
	if err != nil {
		return parse.Command{}, err
	}
	return v.Parse(words)
}

// Two options of one command must not have the same name, and each argument that must be given needs a name to ask for.
func TestTableOfVerbs(t *testing.T) {
	names := map[string]bool{}
	for _, v := range withSubcommands(AllVerbs()) {
		for _, name := range append(v.Aliases, v.Name) {
			if names[name] {
				t.Errorf("there are two commands %s", name)
			}
			names[name] = true
		}
		options := map[string]bool{}
		for _, o := range v.AllOptions() {
			for _, name := range []string{o.Short, "-" + o.Long} {
				if name != "" && options[name] {
					t.Errorf("%s has two options -%s", v.Name, name)
				}
				options[name] = true
			}
		}
		// Options may precede the subcommand's name, so siblings must agree on how to skip them. A flag
		// may share its name with a sibling's setting, because the word after it then decides.
		for _, sibling := range v.Family {
			for _, a := range sibling.Options {
				for _, b := range v.Options {
					if a.Long == b.Long && (a.Short != b.Short || a.Value != b.Value && a.Value != "" && b.Value != "") || a.Long != b.Long && a.Short != "" && a.Short == b.Short {
						t.Errorf("--%s of %s conflicts with --%s of %s", a.Long, sibling.Name, b.Long, v.Name)
					}
				}
			}
		}
		if len(strings.Fields(v.Args)) < v.ArgsMin {
			t.Errorf("%s needs %d arguments, and its usage names them %q", v.Name, v.ArgsMin, v.Args)
		}
		if v.Summary == "" || v.Details == "" && !strings.Contains(v.Name, " ") || v.Group == "" || v.Run == nil && v.Subcommands == nil {
			t.Errorf("%s is not complete", v.Name)
		}
	}
}

func TestNearest(t *testing.T) {
	names := (&shell{verbs: AllVerbs(), mode: interactive}).names()
	tests := []struct{ typed, want string }{
		{"crate", "create"},
		{"craete", "create"},
		{"CREATE", "create"},
		{"delet", "delete"},
		{"deletall", "deleteall"},
		{"getephemerals", "getEphemerals"},
		{"getAllChildrenNumbers", "getAllChildrenNumber"},
		{"gte", "get"},
		{"sl", "ls"},
		{"xyz", ""},
		{"q", ""},
		{"frobnicate", ""},
		{"", ""},
	}
	for _, tt := range tests {
		if got := usertext.Nearest(tt.typed, names); got != tt.want {
			t.Errorf("Nearest(%q) = %q, want %q", tt.typed, got, tt.want)
		}
	}
}
