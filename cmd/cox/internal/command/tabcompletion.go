package command

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// complete returns the completions of the word at the cursor, which is pos characters into line.
// They may be commands, options, values or paths. head and tail are the unchanged text before and
// after the word.
func (s *shell) complete(line string, pos int) (head string, candidates []string, tail string) {
	runes := []rune(line)
	pos = min(max(pos, 0), len(runes))
	left, tail := string(runes[:pos]), string(runes[pos:])
	begin := strings.LastIndexFunc(left, unicode.IsSpace) // the space before the word
	if begin >= 0 {
		_, width := utf8.DecodeRuneInString(left[begin:])
		begin += width
	}
	begin = max(begin, 0)
	head, partial := left[:begin], left[begin:]
	before, err := parse.Split(head)
	if err != nil {
		return left, nil, tail // head cannot be parsed, as inside an open quote
	}
	return head, s.candidates(before, partial), tail
}

// candidates returns the completions of partial, the word that follows before.
func (s *shell) candidates(before []parse.Word, partial string) []string {
	before = parse.WithoutCox(before)
	if s.mode == oneShot {
		options, command, open := splitGlobalOptions(before)
		switch {
		case open != nil:
			return optionValues(*open, partial)
		case s.reconfigure(options) != nil:
			return nil // offer nothing; running the command reports the invalid options
		case len(command) == 0 && strings.HasPrefix(partial, "-"):
			return completed(partial, optionNames(globalOptions))
		}
		before = command
	}
	if len(before) == 0 {
		return completed(partial, s.names())
	}
	v, err := s.find(before[0].Text)
	if err != nil {
		return nil
	}
	if v, before, err = v.resolve(before[1:]); err != nil {
		return nil
	}
	syntax := &v.Syntax
	if v.Subcommands != nil {
		syntax = v.Union()
	}
	args := 0
	options := true // no "--" seen yet
	for i := 0; i < len(before); i++ {
		w := before[i]
		switch {
		case options && w.Bare && w.Text == "--":
			if syntax.Program {
				return nil // what follows is a program's command line
			}
			options = false
			continue
		case !options || !w.IsOption():
			args++
			continue
		}
		if o, err := syntax.Lookup(w.Text); err == nil && o[len(o)-1].Value != "" {
			if i == len(before)-1 {
				return optionValues(o[len(o)-1], partial)
			}
			i++ // skip the option's value
		}
	}
	switch {
	case options && strings.HasPrefix(partial, "-"):
		return completed(partial, optionNames(syntax.AllOptions()))
	case v.Name == "help" && args == 0:
		return completed(partial, s.names())
	case v.Name == "help" && args == 1:
		if topic, err := s.find(before[len(before)-1].Text); err == nil {
			return completed(partial, topic.subcommandNames())
		}
	case v.Subcommands != nil:
		return completed(partial, v.subcommandNames())
	case v.Choices != nil && args == 0:
		return completed(partial, v.Choices)
	case v.takesFile(args):
		return files(partial)
	case v.Name == "kill-session" && args == 0:
		return completed(partial, s.sessionIDs())
	case args >= v.FirstPath && args < v.FirstPath+v.Paths, v.Operations && strings.HasPrefix(partial, "/"):
		return s.paths(partial)
	}
	return nil
}

// completed returns the words that begin with partial, each with a space after it.
func completed(partial string, words []string) []string {
	var found []string
	for _, w := range words {
		if strings.HasPrefix(w, partial) {
			found = append(found, w+" ")
		}
	}
	return found
}

func optionNames(options []parse.Option) []string {
	var names []string
	for _, o := range options {
		if o.Short != "" {
			names = append(names, "-"+o.Short)
		}
	}
	for _, o := range options {
		names = append(names, "--"+o.Long)
	}
	return names
}

// optionValues returns the completions of an option's value.
func optionValues(o parse.Option, partial string) []string {
	if o.Value == fileValue {
		return files(partial)
	}
	return completed(partial, o.Choices)
}

// fileValue is the placeholder for a local file name in usage text.
const fileValue = "FILE"

// takesFile reports whether argument i is the name of a file.
func (v *Verb) takesFile(i int) bool {
	names := strings.Fields(v.Args)
	return i < len(names) && strings.HasPrefix(names[i], fileValue)
}

// files returns the files on this machine whose names begin with partial.
func files(partial string) []string {
	dir, prefix := filepath.Split(partial)
	entries, err := os.ReadDir(cmp.Or(dir, "."))
	if err != nil {
		return nil
	}
	var found []string
	for _, e := range entries {
		hidden := strings.HasPrefix(e.Name(), ".") && prefix == ""
		if name := parse.Quote(dir + e.Name()); strings.HasPrefix(e.Name(), prefix) && !hidden {
			found = append(found, ended(name, e.IsDir()))
		}
	}
	return found
}

// ended appends a slash to a completed path if it has children, and a space otherwise.
func ended(path string, more bool) string {
	switch {
	case !more:
		return path + " "
	case path[0] == '"':
		return path
	}
	return path + "/"
}

// sessionIDs returns up to completionNames session IDs for tab completion.
func (s *shell) sessionIDs() (ids []string) {
	ctx, cancel := context.WithTimeout(context.Background(), completionMax)
	defer cancel()
	if !s.canComplete(ctx) {
		return nil
	}
	for e, err := range s.client.Sessions(ctx, client.AtLevel(client.Session)) {
		if err != nil || len(ids) == completionNames {
			break
		}
		ids = append(ids, e.ID.String())
	}
	return ids
}

// canComplete reports whether there is a session to query. Only "cox completion" opens one, because
// the interactive shell must not block while the user types.
func (s *shell) canComplete(ctx context.Context) bool {
	if s.client == nil && s.mode == oneShot {
		s.shared = nil        // do not lock the shared session for a completion
		_, _ = s.connect(ctx) // on failure, no paths are offered
	}
	return s.client != nil
}

// paths returns the node paths that begin with partial. It reads only one page of the parent's
// children, and gives up after completionMax in case no server is reachable.
func (s *shell) paths(partial string) []string {
	if partial == "" {
		return []string{"/"}
	}
	if partial[0] != '/' {
		return nil
	}
	slash := strings.LastIndexByte(partial, '/')
	parent, prefix := partial[:max(slash, 1)], partial[slash+1:]
	ctx, cancel := context.WithTimeout(context.Background(), completionMax)
	defer cancel()
	if !s.canComplete(ctx) {
		return nil
	}
	children := s.childrenFrom(ctx, parent, prefix)
	var found []string
	for _, child := range children {
		found = append(found, ended(parse.Quote(nodepath.Join(parent, child.Name)), child.Stat.NumChildren > 0))
	}
	return found
}

// childrenFrom returns up to one page of the children of parent whose names begin with prefix.
func (s *shell) childrenFrom(ctx context.Context, parent, prefix string) []client.Child {
	options := []client.ReadOption{client.AtLevel(client.Session), client.WithStats()}
	page, err := s.client.ChildrenPage(ctx, parent, prefix, completionNames, options...)
	if err != nil {
		return nil
	}
	children := slices.DeleteFunc(page.Children, func(c client.Child) bool { return !strings.HasPrefix(c.Name, prefix) })
	if prefix == "" {
		return children
	}
	// The page starts after prefix, so check separately for a child named exactly prefix.
	stat, there, err := s.client.Exists(ctx, nodepath.Join(parent, prefix), client.AtLevel(client.Session))
	if err == nil && there {
		children = append([]client.Child{{Name: prefix, Stat: stat}}, children...)
	}
	return children
}

// Complete is tab completion as in an interactive shell whose session is that of cl.
func Complete(verbs []*Verb, cl *client.Client, line string, pos int) (head string, candidates []string, tail string) {
	return (&shell{mode: interactive, verbs: verbs, client: cl}).complete(line, pos)
}
