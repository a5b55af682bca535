package nodecmd

import (
	"cmp"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

func DuVerb() *command.Verb {
	return &command.Verb{
		Name: "du", Args: "[PATH]", ArgsMax: 1, Paths: 1,
		Options: slices.Concat([]parse.Option{
			parse.Flag("s", "summary", "print only the total"),
			parse.Flag("m", "memory", "also estimate the memory in each server (default on a terminal)"),
			bulk.SkipUnreadableOption,
		}, parse.Freshness),
		TimeoutPerRequest: true, Group: "Trees",
		Summary: "show the node count and data size of each subtree",
		Details: `The bytes are those of the data; the memory also includes paths and each node's overhead. All counts
come from one consistent snapshot, and the last line is the total. PATH defaults to the root.

  du
  du -s /app`,
		Run: runDu,
	}
}

// Usage is the node count and size of a subtree, as du prints it.
type Usage struct {
	Path   string `json:"path"`                   // the root of the subtree
	Nodes  int64  `json:"nodes"`                  // the number of nodes
	Bytes  int64  `json:"bytes"`                  // the total size of their data
	Memory int64  `json:"memory_bytes,omitempty"` // their memory use; only with `--memory`
}

func (u *Usage) add(e client.Entry, withMemory bool) {
	u.Nodes++
	u.Bytes += e.Stat.DataLength
	if withMemory {
		u.Memory += znode.NodeFootprint(e.Path, e.Stat.DataLength)
	}
}

func runDu(c *command.Call) error {
	root := cmp.Or(c.Arg(0), "/")
	object := c.Out.NewObject()
	withMemory := c.Has("memory") || c.Out.Terminal && !c.Out.JSON
	printRow := func(nodes, bytes, memory any, path string) {
		if withMemory {
			c.Out.Printf("%10v  %12v  %12v  %s\n", nodes, bytes, memory, path)
		} else {
			c.Out.Printf("%10v  %12v  %s\n", nodes, bytes, path)
		}
	}
	print := func(u Usage) {
		switch {
		case u.Nodes == 0:
		case c.Out.JSON:
			object.Element(u)
		default:
			printRow(u.Nodes, u.Bytes, u.Memory, u.Path+render.EtcdNote(c.Out, u.Path))
		}
	}
	total, child := Usage{Path: root}, Usage{}
	z, err := bulk.Subtree(c, root, func(e client.Entry) error {
		total.add(e, withMemory)
		switch {
		case e.Path == root && c.Out.JSON:
			object.Field("path", root)
			object.BeginArray("children")
			return nil
		case e.Path == root:
			printRow("nodes", "bytes", "memory", "path")
			return nil
		case c.Has("summary"):
			return nil
		}
		// Each child is listed together with its descendants, so a path outside the current child
		// starts the next one.
		if child.Nodes == 0 || !nodepath.Within(e.Path, child.Path) {
			print(child)
			child = Usage{Path: e.Path}
		}
		child.add(e, withMemory)
		return nil
	}, client.WithStats())
	if err != nil {
		if object.Begun() {
			c.Out.BreakLine()
		}
		return err
	}
	print(child)
	if !c.Out.JSON {
		print(total)
		return c.Out.Flush()
	}
	object.EndArray()
	object.Field("nodes", total.Nodes)
	object.Field("bytes", total.Bytes)
	if withMemory {
		object.Field("memory_bytes", total.Memory)
	}
	object.Field("zxid", z.String())
	return object.End()
}
