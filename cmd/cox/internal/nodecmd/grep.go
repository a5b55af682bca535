package nodecmd

import (
	"bytes"
	"cmp"
	"path"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func GrepVerb() *command.Verb {
	return &command.Verb{
		Name: "grep", Args: "PATTERN [PATH]", ArgsMin: 1, ArgsMax: 2, FirstPath: 1, Paths: 1,
		Options: slices.Concat([]parse.Option{
			parse.Flag("i", "ignore-case", "ignore case"),
			parse.Flag("F", "fixed", "treat PATTERN as a literal string"),
			parse.Flag("l", "paths", "print only the paths"),
			bulk.SkipUnreadableOption,
		}, parse.Freshness),
		TimeoutPerRequest: true, Asks: true, Group: "Trees",
		Summary: "search node names and data in a subtree",
		Details: `Searches a consistent snapshot and prints matching node paths and data lines. Matches in binary data
are reported without the data. PATH defaults to the root. Exits with status 1 if nothing matches and
2 on error.

PATTERN is a Go (RE2) regular expression and should be quoted.

  grep postgres /app
  grep -i 'timeout: *[0-9]+s' /app/config
  grep -lF 10.0.0.7:8080`,
		Run: runGrep,
	}
}

// MatchRecord is grep's output for a node whose name or data matches.
type MatchRecord struct {
	Path   string      `json:"path"`             // the node's path
	Name   bool        `json:"name"`             // true if the node's name matches
	Lines  []LineMatch `json:"lines,omitempty"`  // the matching lines of text data
	Binary bool        `json:"binary,omitempty"` // true if the data matches but is not text

	pathOnly bool
}

type LineMatch struct {
	Number int    `json:"number"` // the line number, counted from 1
	Text   string `json:"text"`   // the line
}

func (r *MatchRecord) PrintText(o *render.Output) {
	label := r.Path + render.EtcdNote(o, r.Path)
	if r.Name || r.pathOnly {
		o.Printf("%s\n", label)
	}
	if r.pathOnly {
		return
	}
	for _, line := range r.Lines {
		o.Printf("%s: %s\n", label, line.Text)
	}
	if r.Binary {
		o.Printf("%s: binary data match\n", label)
	}
}

func runGrep(c *command.Call) error {
	text := c.Args[0]
	if c.Has("fixed") {
		text = regexp.QuoteMeta(text)
	}
	if c.Has("ignore-case") {
		text = "(?i)" + text
	}
	pattern, err := regexp.Compile(text)
	if err != nil {
		return c.Misuse("invalid regular expression: %v; use -F for a literal string", err)
	}
	found := false
	_, err = bulk.Subtree(c, cmp.Or(c.Arg(1), "/"), func(e client.Entry) error {
		r := searchNode(pattern, e)
		if !r.Name && r.Lines == nil && !r.Binary {
			return nil
		}
		found, r.pathOnly = true, c.Has("paths")
		if c.Out.JSON {
			return c.Out.PrintJSON(r)
		}
		r.PrintText(c.Out)
		return nil
	}, client.WithData())
	if err == nil && !found {
		c.SetStatus(command.ExitFailed)
	}
	return err
}

// searchNode matches pattern against a node's name and data.
func searchNode(pattern *regexp.Regexp, e client.Entry) *MatchRecord {
	r := &MatchRecord{Path: e.Path, Name: pattern.MatchString(path.Base(e.Path))}
	if !utf8.Valid(e.Data) || bytes.IndexByte(e.Data, 0) >= 0 {
		r.Binary = pattern.Match(e.Data)
		return r
	}
	number := 0
	for line := range bytes.Lines(e.Data) {
		number++
		line = bytes.TrimRight(line, "\r\n")
		if pattern.Match(line) {
			r.Lines = append(r.Lines, LineMatch{number, string(line)})
		}
	}
	return r
}
