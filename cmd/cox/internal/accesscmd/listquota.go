package accesscmd

import (
	"errors"
	"slices"
	"strconv"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func ListQuotaVerb() *command.Verb {
	return &command.Verb{
		Name: "listquota", Args: "[PATH]", ArgsMax: 1, Paths: 1,
		Group:   "Quotas",
		Summary: "show quota limits and usage for a path",
		Details: `Lists the quotas on PATH and its ancestors; a write must satisfy all of them. Without PATH,
administrators see every quota, and others the 100 fullest whose paths they may read.

Once they use any, further rows give the bytes of long paths and ACLs, and of a namespace's sessions,
unacknowledged write outcomes and idempotency keys. Their limits follow from the hard byte limit.
The row user-keys has the keys of the busiest user, who is throttled at that share of the keys.

  listquota /app
  listquota`,
		ReadOnly: command.Always,
		Run: func(c *command.Call) error {
			if len(c.Args) == 0 {
				return listAllQuotas(c)
			}
			cl, err := c.Client()
			if err != nil {
				return err
			}
			return listQuotas(c, cl)
		},
	}
}

type QuotasRecord struct {
	Path   string        `json:"path"`   // the path that you named, or empty
	Quotas []QuotaRecord `json:"quotas"` // the quotas, after any change
}

type QuotaRecord struct {
	Path  string      `json:"path"`  // the root of the limited subtree
	Nodes LimitRecord `json:"nodes"` // the node count
	Bytes LimitRecord `json:"bytes"` // the data size

	Metadata LimitRecord `json:"metadata,omitzero"`  // the bytes of long paths and ACLs
	Sessions LimitRecord `json:"sessions,omitzero"`  // the bytes of a namespace's sessions
	Outcomes LimitRecord `json:"outcomes,omitzero"`  // the bytes of its unacknowledged write outcomes
	Keys     LimitRecord `json:"keys,omitzero"`      // the bytes of its idempotency keys
	UserKeys LimitRecord `json:"user_keys,omitzero"` // the bytes of its busiest user's idempotency keys
}

// LimitRecord is a quota limit and its usage. A limit of 0 means unlimited.
type LimitRecord struct {
	Soft int64 `json:"soft"` // the limit above which servers warn; 0 means unlimited
	Hard int64 `json:"hard"` // the limit above which writes fail; 0 means unlimited
	Used int64 `json:"used"` // the current usage
}

func (r *QuotasRecord) PrintText(o *render.Output) {
	if len(r.Quotas) == 0 && r.Path == "" {
		o.Printf("There are no quotas\n")
		return
	}
	if len(r.Quotas) == 0 {
		o.PrintSentence("No quota applies to %s", r.Path)
		return
	}
	rows := [][]string{{"path", "what", "used", "soft", "hard"}}
	number := func(n int64) string {
		if n == 0 {
			return "-"
		}
		return strconv.FormatInt(n, 10)
	}
	for _, q := range r.Quotas {
		for i, l := range []LimitRecord{q.Nodes, q.Bytes, q.Metadata, q.Sessions, q.Outcomes, q.Keys, q.UserKeys} {
			what := [...]string{"nodes", "bytes", "paths+acls", "sessions", "outcomes", "keys", "user-keys"}[i]
			if l.Used > 0 || what == "nodes" || what == "bytes" {
				rows = append(rows, []string{q.Path, what, strconv.FormatInt(l.Used, 10), number(l.Soft), number(l.Hard)})
			}
		}
	}
	o.PrintTable("", rows)
}

// listQuotas prints the quotas that apply to the command's PATH argument.
func listQuotas(c *command.Call, cl *client.Client) error {
	all, err := cl.Quotas(c.Ctx, c.Args[0])
	if err != nil {
		return err
	}
	return printQuotas(c, c.Args[0], all)
}

// listAllQuotas prints all quotas within the shell's root.
func listAllQuotas(c *command.Call) error {
	cl, err := c.Cluster()
	if err != nil {
		return err
	}
	all, err := admin.Quotas(c.Ctx, cl)
	if errors.Is(err, client.ErrNoAuth) {
		return listReadableQuotas(c)
	}
	if err != nil {
		return err
	}
	top := c.Endpoint().WholePath("/")
	all = slices.DeleteFunc(all, func(q client.QuotaUse) bool { return !nodepath.Within(q.Path, top) })
	for i := range all {
		all[i].Path = "/" + nodepath.Relative(all[i].Path, top)
	}
	return printQuotas(c, "", all)
}

// listReadableQuotas is like listAllQuotas for a client that may not read the quota records.
func listReadableQuotas(c *command.Call) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	usage, err := cl.Usage(c.Ctx)
	if err != nil {
		return err
	}
	var all []client.QuotaUse
	for _, q := range usage.Quotas {
		// Query each quota again with Quotas, because Usage omits the overhead, such as the bytes
		// of paths and ACLs.
		above, err := cl.Quotas(c.Ctx, q.Path)
		if err != nil {
			return err
		}
		all = append(all, slices.DeleteFunc(above, func(a client.QuotaUse) bool { return a.Path != q.Path })...)
	}
	slices.SortFunc(all, func(a, b client.QuotaUse) int { return nodepath.Compare(a.Path, b.Path) })
	if len(usage.Quotas) == wire.UsageEntriesMax {
		c.Out.Note("these are the %d fullest quotas whose paths you may read", wire.UsageEntriesMax)
	} else {
		c.Out.Note("quotas on paths that you may not read are not listed")
	}
	return printQuotas(c, "", all)
}

func printQuotas(c *command.Call, path string, all []client.QuotaUse) error {
	r := &QuotasRecord{Path: path, Quotas: make([]QuotaRecord, 0, len(all))}
	overhead := func(o znode.Overhead) LimitRecord { return LimitRecord{Hard: o.Limit, Used: o.Used} }
	for _, q := range all {
		r.Quotas = append(r.Quotas, QuotaRecord{
			q.Path, LimitRecord{q.Nodes.Soft, q.Nodes.Hard, q.UsedNodes}, LimitRecord{q.Bytes.Soft, q.Bytes.Hard, q.UsedBytes},
			overhead(q.Metadata), overhead(q.Sessions), overhead(q.Outcomes), overhead(q.Keys), overhead(q.UserKeys),
		})
	}
	return c.Print(r)
}
