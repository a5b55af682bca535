package nodecmd

import (
	"encoding/hex"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchset"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
)

func GetVerb() *command.Verb {
	return &command.Verb{
		Name: "get", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1, Trailing: "watch",
		Options: slices.Concat([]parse.Option{
			parse.Stat, parse.Watch,
			parse.Flag("b", "base64", "print the data in base64"),
			parse.Flag("x", "hexdump", "print the data as a hexadecimal dump"),
			parse.Flag("R", "recursive", "print the path and data of every node in the subtree"),
			parse.AsOf,
			bulk.SkipUnreadableOption,
		}, parse.Freshness),
		Aliases: []string{"cat"}, Group: "Nodes",
		Summary: "print a node's data",
		Details: `On a terminal, non-printable characters are escaped (\n, \x1b, \u202e) and a newline is appended.
Otherwise cox get PATH writes the exact bytes, adding a newline only with -s or -w or in a script.

-R prints a consistent snapshot of the subtree, one node per line, quoted in the form that set
accepts. --json prints one object per node.

--as-of reads data that has since been overwritten or deleted. Use watch --since 0 --times to
find the transaction.

  get /app
  get -s /app
  get -R /app
  get --as-of 0x1e /app      before transaction 0x1f
  cox get /app > file
  cox get -w /app            waits until /app is set or deleted`,
		Run: runGet,
	}
}

type GotRecord struct {
	Path string `json:"path"` // the node's path
	render.DataJSON
	Stat *render.StatJSON `json:"stat"` // the node's metadata

	node    client.Node
	options *parse.Command
	exact   bool // print the raw data, without a trailing newline
}

func (r *GotRecord) PrintText(o *render.Output) {
	switch {
	case r.options.Has("base64"):
		o.Printf("%s\n", r.Data)
	case r.options.Has("hexdump"):
		o.PrintBytes([]byte(hex.Dump(r.node.Data)))
	case o.Terminal:
		o.Printf("%s\n", string(r.node.Data))
	case r.exact:
		o.PrintBytes(r.node.Data)
	default:
		o.PrintBytes(r.node.Data)
		o.Printf("\n")
	}
	if r.options.Has(parse.Stat.Long) {
		o.PrintStat(r.node.Stat)
	}
}

func runGet(c *command.Call) error {
	if c.Has("recursive") {
		return runGetRecursive(c)
	}
	if c.Has("base64") && c.Has("hexdump") {
		return c.Misuse("-b excludes -x")
	}
	z, asOf, err := c.Zxid(parse.AsOf.Long)
	switch {
	case err != nil:
		return err
	case asOf && c.Has(parse.Watch.Long):
		return c.Misuse("--as-of cannot be used with -w")
	}
	var w *client.Watch
	cl, options, err := c.Read(&w)
	if err != nil {
		return err
	}
	var node client.Node
	if asOf {
		var earlier client.Entry
		earlier, err = bulk.NodeAsOf(c, cl, c.Args[0], z, options...)
		node = client.Node{Data: earlier.Data, Stat: earlier.Stat}
	} else {
		node, err = cl.Get(c.Ctx, c.Args[0], options...)
	}
	if err != nil {
		return err
	}
	r := &GotRecord{
		Path: c.Args[0], DataJSON: render.NewDataJSON(node.Data), Stat: render.NewStatJSON(node.Stat), node: node, options: &c.Command,
		exact: c.Single() && !c.Has(parse.Stat.Long) && !c.Has(parse.Watch.Long),
	}
	switch {
	case c.Has("base64"):
		r.DataJSON = nodejson.NewBase64(node.Data)
	case c.Has("hexdump"):
		r.DataJSON = render.DataJSON{Data: hex.EncodeToString(node.Data), Encoding: "hex"}
	}
	err = c.Print(r)
	c.Watches().Keep(w, watchset.Data, c.Args[0], c.Out)
	return err
}

func runGetRecursive(c *command.Call) error {
	for _, long := range []string{parse.Stat.Long, parse.Watch.Long, "base64", "hexdump"} {
		if c.Has(long) {
			return c.Misuse("-R excludes -s, -w, -b and -x")
		}
	}
	asOf, err := bulk.AsOf(c)
	if err != nil {
		return err
	}
	_, err = bulk.Subtree(c, c.Args[0], func(e client.Entry) error { return printValue(c, e) }, append(asOf, client.WithData(), client.WithStats())...)
	return err
}

// ValueRecord is the JSON output for one node of get -R or find --values.
type ValueRecord struct {
	Path string `json:"path"` // the node's path
	render.DataJSON
	Stat *render.StatJSON `json:"stat"` // the node's metadata
}

// printValue prints a node's path and data on one line, quoted as needed, or as a JSON object.
func printValue(c *command.Call, e client.Entry) error {
	if !c.Out.JSON {
		c.Out.Printf("%s %s\n", parse.Quote(e.Path), parse.Quote(string(e.Data)))
		return nil
	}
	return c.Out.PrintJSON(ValueRecord{e.Path, render.NewDataJSON(e.Data), render.NewStatJSON(e.Stat)})
}
