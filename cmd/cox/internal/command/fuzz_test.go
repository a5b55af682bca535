package command

import (
	"context"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// A typed line is parsed as a command, or rejected with an error that a terminal can show. No server is needed for that.
func FuzzCommandLine(f *testing.F) {
	for _, s := range []string{"set /a b -v 3", "create -se /a --ttl 10s", "get --level session --at-least 0x1f /a", "ls -sw /", "delete -v=0 /a",
		"watch /a -- sh -c 'x'", "help get", "find / -size +10 -type ttl -owner 0x1f", "lock --wait 1s /l", "create -c -e /a", "get --at-least -1 /a",
		"set -- -a -b", "multi create /a ; set /b 'x;' ;", "txn check /a then set /a b else get /a", "redo 1", "get -v", "queue --key take put q x", "config -- set a -1", "set /a \"\\x00\" -v 1"} {
		f.Add(s)
	}
	sh := &shell{verbs: AllVerbs()}
	f.Fuzz(func(t *testing.T, line string) {
		words, err := parse.Split(line)
		if err != nil || len(words) == 0 {
			shown(t, err)
			return
		}
		v, err := sh.find(words[0].Text)
		if err != nil {
			shown(t, err)
			return
		}
		v, rest, err := v.resolve(words[1:])
		if err != nil {
			shown(t, err)
			return
		}
		p, err := v.Parse(rest)
		shown(t, err)
		if err != nil {
			return
		}
		if len(p.Args) < v.ArgsMin || v.ArgsMax >= 0 && len(p.Args) > v.ArgsMax {
			t.Errorf("%q has %d arguments", line, len(p.Args))
		}
		_, guardErr := p.Guard()
		_, levelErr := p.Level()
		_, createErr := p.Creation()
		for _, err := range []error{guardErr, levelErr, createErr} {
			shown(t, err)
		}
		// Its words written anew, with quotes where they are needed, are the same command.
		var again strings.Builder
		for _, w := range words {
			if again.WriteByte(' '); w.Bare {
				again.WriteString(w.Text)
			} else {
				again.WriteString(parse.Quote(w.Text))
			}
		}
		rewritten, err := parse.Split(again.String())
		if err != nil || !slices.Equal(parse.Texts(rewritten), parse.Texts(words)) {
			t.Fatalf("%q is written as %s, which reads as %q, %v", line, again.String(), parse.Texts(rewritten), err)
		}
		if q, err := parseLine(t, again.String()); err != nil || !reflect.DeepEqual(q, p) {
			t.Errorf("%q is %+v, written as %s it is %+v, %v", line, p, again.String(), q, err)
		}
	})
}

// fixedLines are the lines that follow a typed one.
type fixedLines struct{ lines []string }

func (f *fixedLines) next(context.Context, string) (string, error) {
	if len(f.lines) == 0 {
		return "", io.EOF
	}
	line := f.lines[0]
	f.lines = f.lines[1:]
	return line, nil
}

// No typed line but quit ends the shell. The session is closed, so that every command runs up to its first request.
func FuzzRunLine(f *testing.F) {
	for _, s := range []string{"multi", "txn", "multi --timeout", "multi --", "txn then", "txn if then else", "redo 1", "redo 2", "redo 3", "cox redo 3", "history",
		"config set a {", "config rollback a", "config set a \"", "get --- /a", "lock a --", "watch /a -- sh", "find -size +", "find -size \"\"", "help all", "completion line x",
		"kill-session 0x", "create -t 100 /a", "printwatches \"\"", "ls \"\"", "why \"\"", "group join / x", "service register a b c --check true -- sh", "deleteall /"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, line string) {
		s := &shell{
			mode: interactive, closed: true, verbs: AllVerbs(), timeout: timeoutDefault, out: render.New(io.Discard, io.Discard),
			history: &history{commands: []string{"get /a", "redo 1", "cox redo 3", "#"}}, lines: &fixedLines{[]string{"create /a", "then", line, "end"}},
		}
		if words, err := parse.CommandLine(line); err == nil && len(words) > 0 && slices.Contains([]string{"connect", "login", "addauth"}, words[0].Text) {
			return // to wherever the line says
		}
		if err := s.runLine(t.Context(), line); err != nil {
			shown(t, err)
			s.failed(err, 0)
		}
	})
}

// At any position of any line, Tab completes or does nothing, and changes only the word at the cursor.
func FuzzComplete(f *testing.F) {
	for _, s := range []string{"lock /x -- ", "lock /x -- sh -", "get - ", "get --- /a", "get -=x ", "set /a -- -", "find -type ", "get --level=session ", "help ",
		"multi create ", "config set ", "é\u00a0get /", "\"", "ls -sw ", "kill-session "} {
		f.Add(s, len([]rune(s)))
	}
	sh := &shell{mode: interactive, verbs: AllVerbs()}
	f.Fuzz(func(t *testing.T, line string, cursor int) {
		head, candidates, tail := sh.complete(line, cursor)
		whole := string([]rune(line)) // as the editor has it: bytes that are not UTF-8 are replaced
		if !strings.HasPrefix(whole, head) || !strings.HasSuffix(whole, tail) || len(head)+len(tail) > len(whole) {
			t.Errorf("%q at %d: %q … %q", line, cursor, head, tail)
		}
		if !parse.Printable(strings.Join(candidates, "")) {
			t.Errorf("%q at %d offers %q", line, cursor, candidates)
		}
	})
}

// shown fails if a terminal cannot show an error as it is.
func shown(t *testing.T, err error) {
	t.Helper()
	var help *parse.HelpRequest
	if err == nil || errors.As(err, &help) {
		return
	}
	var out strings.Builder
	o := render.New(io.Discard, &out)
	o.Note("%v", err)
	if text := strings.TrimSuffix(out.String(), "\n"); !utf8.ValidString(text) || strings.ContainsFunc(strings.ReplaceAll(text, "\n", ""), testkit.HarmfulRune) {
		t.Errorf("the error %q cannot be shown", text)
	}
}
