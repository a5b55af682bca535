package nodecmd

import (
	"cmp"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

func FindVerb() *command.Verb {
	return &command.Verb{
		Name: "find", Args: "[PATH]", ArgsMax: 1, Paths: 1,
		Options: slices.Concat([]parse.Option{
			parse.Setting("name", "name", "GLOB", "match the node name against a quoted glob (* ? [a-z])"),
			parse.Choice("type", "type", "KIND", "persistent, ephemeral, container or ttl", "persistent", "ephemeral", "container", "ttl"),
			parse.Setting("owner", "owner", "SESSION", "match ephemeral nodes owned by this session ID"),
			parse.Setting("size", "size", "[+|-]BYTES", "match the data size in bytes; prefix + for larger, - for smaller"),
			parse.Setting("newer", "newer", "ZXID", "match nodes created or set after this transaction"),
			parse.Flag("", "values", "include the data, as in get -R"),
			bulk.SkipUnreadableOption,
		}, parse.Freshness),
		TimeoutPerRequest: true, Group: "Trees",
		Summary: "search for nodes by name, kind, owner, size or age",
		Details: `Searches a consistent snapshot for nodes that match every condition. PATH defaults to the root.
--json prints one object per node.

  find /app -name 'job-*'
  find -type ephemeral
  find /app -size +100000`,
		Run: runFind,
	}
}

// A condition reports whether a node matches one of find's options.
type condition func(client.Entry) bool

// nodeKinds are the values of find -type.
var nodeKinds = []client.Kind{client.KindPersistent, client.KindEphemeral, client.KindContainer, client.KindTTL}

type FoundNodeRecord struct {
	Path string           `json:"path"` // the node's path
	Stat *render.StatJSON `json:"stat"` // the node's metadata
}

func runFind(c *command.Call) error {
	conditions, err := conditions(c)
	if err != nil {
		return err
	}
	root := cmp.Or(c.Arg(0), "/")
	var with []client.ReadOption
	if c.Out.JSON || slices.ContainsFunc([]string{"type", "owner", "size", "newer"}, c.Has) {
		with = append(with, client.WithStats())
	}
	if c.Has("values") {
		with = append(with, client.WithData())
	}
	_, err = bulk.Subtree(c, root, func(e client.Entry) error {
		if slices.ContainsFunc(conditions, func(met condition) bool { return !met(e) }) {
			return nil
		}
		if c.Has("values") {
			return printValue(c, e)
		}
		if !c.Out.JSON {
			c.Out.Printf("%s%s\n", e.Path, render.EtcdNote(c.Out, e.Path))
			return nil
		}
		return c.Out.PrintJSON(FoundNodeRecord{e.Path, render.NewStatJSON(e.Stat)})
	}, with...)
	return err
}

// conditions converts find's options into conditions.
func conditions(c *command.Call) (all []condition, err error) {
	if glob, ok := c.Values["name"]; ok {
		if _, err := path.Match(glob, ""); err != nil {
			return nil, c.Misuse("-name takes a pattern such as 'job-*', not %q", glob)
		}
		all = append(all, func(e client.Entry) bool {
			ok, _ := path.Match(glob, path.Base(e.Path)) // the error is ignored because glob was validated above
			return ok
		})
	}
	if name, ok := c.Values["type"]; ok {
		i := slices.IndexFunc(nodeKinds, func(k client.Kind) bool { return strings.EqualFold(k.String(), name) })
		if i < 0 {
			return nil, c.Misuse("-type must be persistent, ephemeral, container or ttl, not %q", name)
		}
		all = append(all, func(e client.Entry) bool { return e.Stat.Kind == nodeKinds[i] })
	}
	if text, ok := c.Values["owner"]; ok {
		id, ok := parse.SessionID(text)
		if !ok {
			return nil, c.Misuse("-owner takes a session ID such as 0x1f, not %q", text)
		}
		all = append(all, func(e client.Entry) bool { return client.SessionID(e.Stat.Owner) == id && id != 0 })
	}
	if text, ok := c.Values["size"]; ok {
		text = strings.TrimSpace(text)
		more, less := strings.HasPrefix(text, "+"), strings.HasPrefix(text, "-")
		n, err := usertext.Size(strings.TrimPrefix(text, "-"))
		if err != nil || n > math.MaxInt64 {
			return nil, c.Misuse("-size takes bytes: 100, +100 for more, -100 for less, +10KiB, not %q", text)
		}
		all = append(all, func(e client.Entry) bool {
			switch length := uint64(e.Stat.DataLength); {
			case more:
				return length > n
			case less:
				return length < n
			default:
				return length == n
			}
		})
	}
	z, ok, err := c.Zxid("newer")
	if ok {
		all = append(all, func(e client.Entry) bool { return e.Stat.Mzxid > z })
	}
	return all, err
}
