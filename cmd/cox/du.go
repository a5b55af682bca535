package main

import (
	"cmp"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/nodepath"
)

func duVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "du", Args: "[PATH]", ArgsMax: 1, Paths: 1,
			Options: slices.Concat([]parse.Option{parse.Flag("s", "summary", "print only the total")}, parse.Freshness),
		},
		timeoutPerRequest: true, group: "Trees",
		summary: "show the node count and data size of each subtree",
		details: `Sizes exclude per-node overhead in memory and on disk. All counts come from one consistent snapshot,
and the last line is the total. PATH defaults to the root.

  du
  du -s /app`,
		run: runDu,
	}
}

// usage is what a subtree takes.
type usage struct {
	Path  string `json:"path"`
	Nodes int64  `json:"nodes"`
	Bytes int64  `json:"bytes"`
}

func (u *usage) add(e client.Entry) {
	u.Nodes++
	u.Bytes += e.Stat.DataLength
}

func runDu(c *call) error {
	root := cmp.Or(c.Arg(0), "/")
	object := c.out.NewObject()
	print := func(u usage) {
		switch {
		case u.Nodes == 0:
		case c.out.JSON:
			object.Element(u)
		default:
			c.out.Printf("%10d  %12d  %s\n", u.Nodes, u.Bytes, u.Path+etcdNote(c.out, u.Path))
		}
	}
	total, child := usage{Path: root}, usage{}
	z, err := c.subtree(root, func(e client.Entry) error {
		total.add(e)
		switch {
		case e.Path == root && c.out.JSON:
			object.Field("path", root)
			object.BeginArray("children")
			return nil
		case e.Path == root:
			c.out.Printf("%10s  %12s  %s\n", "nodes", "bytes", "path")
			return nil
		case c.Has("summary"):
			return nil
		}
		if child.Nodes == 0 || !nodepath.Within(e.Path, child.Path) { // a subtree is listed in one piece
			print(child)
			child = usage{Path: e.Path}
		}
		child.add(e)
		return nil
	}, client.WithStats())
	if err != nil {
		if object.Begun() {
			c.out.BreakLine()
		}
		return err
	}
	print(child)
	if !c.out.JSON {
		print(total)
		return c.out.Flush()
	}
	object.EndArray()
	object.Field("nodes", total.Nodes)
	object.Field("bytes", total.Bytes)
	object.Field("zxid", z.String())
	return object.End()
}
