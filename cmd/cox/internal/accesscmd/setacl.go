package accesscmd

import (
	"errors"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func SetACLVerb() *command.Verb {
	return &command.Verb{
		Name: "setAcl", Args: "PATH ACL", ArgsMin: 2, ArgsMax: 2, Paths: 1, Trailing: "version",
		Options: []parse.Option{
			parse.Stat,
			parse.Flag("R", "recursive", "apply to the whole subtree, in batches of 1000"),
			parse.Setting("v", "version", "VERSION", "only if the ACL version (aversion in the stat) matches"),
			bulk.SkipUnreadableOption,
		},
		TimeoutPerRequest: true, Group: "Access",
		Summary: "replace a node's ACL",
		Details: `ACL is a comma-separated list of SCHEME:NAME:PERMISSIONS entries, or "none" to remove the list. The
permissions are c (create children), d (delete children), r (read), w (write) and a (change the
ACL). ACLs are not inherited; pass one to create to protect a new node.

  user:alice:rw              a user of the cluster
  world:anyone:r             everybody
  auth::cdrwa                you
  ip:10.0.0.0/8:r            clients with these addresses
  x509:CN=web,O=Example:rw   the subject of a client certificate

  setAcl /app user:alice:cdrwa,world:anyone:r
  setAcl -R /app none`,
		Run: runSetACL,
	}
}

type SetACLRecord struct {
	ACLRecord
	Nodes int `json:"nodes,omitempty"` // the number of nodes changed; only with `-R`
}

func (r *SetACLRecord) PrintText(o *render.Output) {
	if r.stat != nil {
		o.PrintStat(*r.stat)
	} else if o.Terminal {
		// Print only on a terminal. For scripts, the exit status is enough.
		o.Printf("Set the access control list of %s", r.Path)
		if r.Nodes > 0 {
			o.Printf(" (%s)", render.Count(int64(r.Nodes), "node"))
		}
		o.Printf("\n")
	}
}

func runSetACL(c *command.Call) error {
	path := c.Args[0]
	list, err := c.ACL(c.Args[1])
	if err != nil {
		return err
	}
	version, guarded, err := c.Version()
	switch {
	case err != nil:
		return err
	case guarded && c.Has("recursive"):
		return c.Misuse("-v cannot be used with -R: each node has its own version")
	case c.Has("recursive"):
		return setACLs(c, path, list)
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	var guard []client.WriteOption
	if guarded {
		guard = append(guard, client.IfVersion(version))
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	stat, err := cl.SetACL(ctx, path, list, guard...)
	if err != nil {
		return err
	}
	noteUnknown(c, list)
	return printNewACL(c, path, list, stat, 0)
}

func printNewACL(c *command.Call, path string, list access.List, stat client.Stat, nodes int) error {
	r := &SetACLRecord{*newACLRecord(path, list, stat), nodes}
	if c.Has(parse.Stat.Long) {
		r.stat = &stat
	}
	return c.Print(r)
}

// noteUnknown warns about users in list that do not exist, which may be typos. The check works only
// for administrators.
func noteUnknown(c *command.Call, list access.List) {
	cluster, err := c.Cluster()
	if err != nil {
		return
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	for _, e := range list {
		if e.ID.Scheme != access.User || e.ID.Name == c.Endpoint().Login.User {
			continue
		}
		if _, err := admin.UsersOf(cluster).Get(ctx, e.ID.Name); errors.Is(err, client.ErrNoNode) {
			c.Out.Note("there is no user %s; the ACL will apply to any future user with that name", e.ID.Name)
		}
	}
}

// setACLs sets the ACL of every node in a subtree. It starts with the descendants, so that the
// client does not lose its permissions midway. Nodes deleted concurrently are skipped.
func setACLs(c *command.Call, root string, list access.List) error {
	var paths []string
	_, err := bulk.Subtree(c, root, func(e client.Entry) error {
		if root != "/" || !c.Endpoint().Reserved(e.Path) {
			paths = append(paths, e.Path)
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.Reverse(paths)
	done, stat := 0, client.Stat{}
	opsMax := bulk.OpsPerBatch
	if len(paths) > opsMax {
		opsMax = bulk.BatchOps(c)
	}
	for len(paths) > 0 {
		ops := make([]client.Op, 0, opsMax)
		for _, path := range paths[:min(len(paths), opsMax)] {
			ops = append(ops, client.SetACLOp(path, list))
		}
		results, err := bulk.Commit(c, ops)
		if gone, ok := errors.AsType[*client.Error](err); ok && errors.Is(gone, client.ErrNoNode) && gone.Path != root {
			paths = slices.Delete(paths, gone.Index, gone.Index+1)
			continue
		}
		if err != nil {
			if done > 0 {
				c.Out.Note("%s already updated", render.Count(int64(done), "node"))
			}
			return err
		}
		done, paths, stat = done+len(results), paths[len(results):], results[len(results)-1].Stat
	}
	noteUnknown(c, list)
	return printNewACL(c, root, list, stat, done)
}
