package nodecmd

import (
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchset"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// pageMax bounds ls --page. A server returns fewer if they do not fit into a reply.
const pageMax = 1_000_000

func LsVerb() *command.Verb {
	return &command.Verb{
		Name: "ls", Args: "[PATH]", ArgsMax: 1, Paths: 1, Trailing: "watch",
		Options: slices.Concat([]parse.Option{
			parse.Stat, parse.Watch,
			parse.Flag("R", "recursive", "list the whole subtree, one path per line"),
			parse.Flag("l", "long", "show kind, size, child count, modification time and name"),
			parse.Flag("1", "lines", "print one name per line, even on a terminal"),
			parse.Setting("", "page", "NUMBER", "page size; also prints the command for the next page"),
			parse.Setting("", "after", "NAME", "start after this name"),
			bulk.SkipUnreadableOption,
		}, parse.Freshness),
		TimeoutPerRequest: true, Group: "Trees",
		Summary: "list a node's children",
		Details: `PATH defaults to the root. Names are printed in brackets on a terminal, as in zkCli, and one per
line otherwise.

Names are sorted bytewise. Long lists are streamed in pages and may reflect concurrent changes. -R
reads a consistent snapshot and can be combined only with --level and --at-least. -l marks
unreadable nodes; -R omits them.

  ls /
  ls -s /app
  ls -R /app
  ls --page 100 /big
  ls --page 100 --after job-0000000099 /big
  cox ls -w /app             waits until a child is created or deleted`,
		Run: runLs,
	}
}

func runLs(c *command.Call) error {
	if len(c.Args) == 0 {
		c.Args = []string{"/"}
	}
	if c.Has("recursive") {
		return runLsRecursive(c)
	}
	limit, err := c.Number("page", pageMax, 0)
	if err != nil {
		return err
	}
	var w *client.Watch
	cl, options, err := c.Read(&w)
	if err != nil {
		return err
	}
	if c.Has("long") {
		// Prepend, because listing.run expects the watch option to be last.
		options = append([]client.ReadOption{client.WithStats()}, options...)
	}
	l := listing{call: c, path: c.Args[0], limit: limit, long: c.Has("long"), object: c.Out.NewObject()}
	if err := l.run(cl, options); err != nil {
		if w != nil {
			w.Close()
		}
		return err
	}
	c.Watches().Keep(w, watchset.Children, c.Args[0], c.Out)
	return nil
}

// A listing prints a node's children page by page, so that memory use does not grow with the list.
// On a terminal the names are enclosed in brackets, as in zkCli: [a, b].
type listing struct {
	call  *command.Call
	path  string
	limit int  // 0 means no limit
	long  bool // print a table

	object *render.Object // with --json
	count  int            // names printed so far
	width  int            // width of the current terminal line
}

// EntryRecord is the JSON form of one line of ls -l.
type EntryRecord struct {
	Name string           `json:"name"` // the child's name
	Stat *render.StatJSON `json:"stat"` // its metadata; null if you may not read it
}

func (l *listing) run(cl *client.Client, options []client.ReadOption) error {
	out := l.call.Out
	for after, first := l.call.Values["after"], true; ; first = false {
		page, err := l.read(cl, after, options)
		if err == nil {
			err = l.printPage(&page, first)
		}
		if err != nil {
			if l.count > 0 && (out.JSON || l.inBrackets()) {
				out.BreakLine()
			}
			return err
		}
		if !page.More || l.limit > 0 {
			return l.end(&page)
		}
		after = page.Children[len(page.Children)-1].Name
		if first && l.call.Has(parse.Watch.Long) {
			options = options[:len(options)-1] // drop -w: the first page has set the watch
		}
	}
}

func (l *listing) read(cl *client.Client, after string, options []client.ReadOption) (client.Page, error) {
	ctx, cancel := l.call.RequestContext()
	defer cancel()
	return cl.ChildrenPage(ctx, l.path, after, l.limit, options...)
}

func (l *listing) printPage(page *client.Page, first bool) error {
	if first {
		l.call.Watches().Flush()
		l.begin()
	}
	for i := range page.Children {
		l.count++
		l.printChild(&page.Children[i])
	}
	return l.call.Out.Flush()
}

func (l *listing) begin() {
	switch out := l.call.Out; {
	case out.JSON:
		l.object.Field("path", l.path)
		if l.long {
			l.object.BeginArray("entries")
		} else {
			l.object.BeginArray("children")
		}
	case l.long:
		out.Printf("%-10s  %10s  %10s  %-19s  %s\n", "kind", "bytes", "children", "modified", "name")
	case l.inBrackets():
		out.Printf("[")
		l.width = 1
	}
}

func (l *listing) printChild(child *client.Child) {
	s := &child.Stat
	label := child.Name + render.EtcdNote(l.call.Out, nodepath.Join(l.path, child.Name))
	switch out := l.call.Out; {
	case out.JSON && l.long && !bulk.IsReadable(*s):
		l.object.Element(EntryRecord{Name: child.Name})
	case out.JSON && l.long:
		l.object.Element(EntryRecord{child.Name, render.NewStatJSON(*s)})
	case out.JSON:
		l.object.Element(child.Name)
	case l.long && !bulk.IsReadable(*s):
		out.Printf("%-10s  %10s  %10s  %-19s  %s\n", bulk.Unreadable, "-", "-", "-", label)
	case l.long:
		modified := time.UnixMilli(s.MtimeMS).Format(time.DateTime)
		out.Printf("%-10s  %10d  %10d  %s  %s\n", s.Kind, s.DataLength, s.NumChildren, modified, label)
	case l.inBrackets():
		l.printInBrackets(label)
	default:
		out.Printf("%s\n", label)
	}
}

func (l *listing) inBrackets() bool { return l.call.Out.Terminal && !l.long && !l.call.Has("lines") }

// printInBrackets prints a name, on the next line if it does not fit into the current one.
func (l *listing) printInBrackets(name string) {
	out := l.call.Out
	length := utf8.RuneCountInString(parse.Escape(name))
	switch {
	case l.count == 1:
	case l.width+length+len(", ,") > out.Width():
		out.Printf(",\n ")
		l.width = 1
	default:
		out.Printf(", ")
		l.width += len(", ")
	}
	out.Printf("%s", name)
	l.width += length
}

// end prints what follows the names: the parent's stat, and the command for the next page.
func (l *listing) end(page *client.Page) error {
	c, out := l.call, l.call.Out
	if out.JSON {
		l.object.EndArray()
		l.object.Field("stat", render.NewStatJSON(page.Stat))
		if l.limit > 0 {
			l.object.Field("more", page.More)
		}
		return l.object.End()
	}
	if l.inBrackets() {
		out.Printf("]\n")
	}
	if page.More {
		next := "ls --page " + strconv.Itoa(l.limit) + " --after " + parse.Quote(page.Children[len(page.Children)-1].Name)
		if l.long {
			next += " -l"
		}
		next += " " + parse.Quote(l.path)
		if out.Terminal || l.long {
			out.Printf("there are more: %s\n", next)
		} else {
			out.Note("there are more: %s", next) // stdout must contain only names
		}
	}
	if c.Has(parse.Stat.Long) {
		out.PrintStat(page.Stat)
	}
	return out.Flush()
}

// runLsRecursive prints the paths while it reads them, because there may be many.
func runLsRecursive(c *command.Call) error {
	for _, long := range []string{parse.Stat.Long, parse.Watch.Long, "long", "page", "after"} {
		if c.Has(long) {
			return c.Misuse("-R cannot be used with -s, -w, -l, --page or --after")
		}
	}
	object := c.Out.NewObject()
	z, err := bulk.Subtree(c, c.Args[0], func(e client.Entry) error {
		if !c.Out.JSON {
			c.Out.Printf("%s%s\n", e.Path, render.EtcdNote(c.Out, e.Path))
			return nil
		}
		if !object.Begun() {
			object.Field("path", c.Args[0])
			object.BeginArray("paths")
		}
		object.Element(e.Path)
		return nil
	})
	switch {
	case err != nil && object.Begun():
		c.Out.BreakLine()
		return err
	case err != nil || !c.Out.JSON:
		return err
	}
	object.EndArray()
	object.Field("zxid", z.String())
	return object.End()
}
