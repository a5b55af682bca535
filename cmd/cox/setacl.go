package main

import (
	"errors"
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func setACLVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "setAcl", Args: "PATH ACL", ArgsMin: 2, ArgsMax: 2, Paths: 1, Trailing: "version",
			Options: []parse.Option{
				parse.Stat,
				parse.Flag("R", "recursive", "apply to the whole subtree, in batches of 1000"),
				parse.Setting("v", "version", "VERSION", "only if the ACL version (aversion in the stat) matches"),
				skipUnreadableOption,
			},
		},
		timeoutPerRequest: true, group: "Access",
		summary: "replace a node's ACL",
		details: `ACL is a comma-separated list of SCHEME:NAME:PERMISSIONS entries, or "none" to remove the list. The
permissions are c (create children), d (delete children), r (read), w (write) and a (change the
ACL). ACLs are not inherited; pass one to create to protect a new node.

  user:alice:rw              a user of the cluster
  world:anyone:r             everybody
  auth::cdrwa                you
  ip:10.0.0.0/8:r            clients with these addresses
  x509:CN=web,O=Example:rw   the subject of a client certificate

  setAcl /app user:alice:cdrwa,world:anyone:r
  setAcl -R /app none`,
		run: runSetACL,
	}
}

type setACLRecord struct {
	aclRecord
	Nodes int `json:"nodes,omitempty"` // the number of nodes changed; only with `-R`
}

func (r *setACLRecord) PrintText(o *render.Output) {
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

func runSetACL(c *call) error {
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
		return c.setACLs(path, list)
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	var guard []client.WriteOption
	if guarded {
		guard = append(guard, client.IfVersion(version))
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	stat, err := cl.SetACL(ctx, path, list, guard...)
	if err != nil {
		return err
	}
	c.noteUnknown(list)
	return c.printNewACL(path, list, stat, 0)
}

func (c *call) printNewACL(path string, list access.List, stat client.Stat, nodes int) error {
	r := &setACLRecord{*newACLRecord(path, list, stat), nodes}
	if c.Has(parse.Stat.Long) {
		r.stat = &stat
	}
	return c.print(r)
}

// noteUnknown warns about users in list that do not exist, which may be typos. The check works only
// for administrators.
func (c *call) noteUnknown(list access.List) {
	cluster, err := c.cluster()
	if err != nil {
		return
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	for _, e := range list {
		if e.ID.Scheme != access.User || e.ID.Name == c.endpoint().login.user {
			continue
		}
		if _, err := admin.UsersOf(cluster).Get(ctx, e.ID.Name); errors.Is(err, client.ErrNoNode) {
			c.out.Note("there is no user %s; the ACL will apply to any future user with that name", e.ID.Name)
		}
	}
}

// setACLs sets the ACL of every node in a subtree. It starts with the descendants, so that the
// client does not lose its permissions midway. Nodes deleted concurrently are skipped.
func (c *call) setACLs(root string, list access.List) error {
	var paths []string
	_, err := c.subtree(root, func(e client.Entry) error {
		if root != "/" || !c.endpoint().reserved(e.Path) {
			paths = append(paths, e.Path)
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.Reverse(paths)
	done, stat := 0, client.Stat{}
	opsMax := opsPerBatch
	if len(paths) > opsMax {
		opsMax = c.batchOps()
	}
	for len(paths) > 0 {
		ops := make([]client.Op, 0, opsMax)
		for _, path := range paths[:min(len(paths), opsMax)] {
			ops = append(ops, client.SetACLOp(path, list))
		}
		results, err := c.commitBatch(ops)
		if gone, ok := errors.AsType[*client.Error](err); ok && errors.Is(gone, client.ErrNoNode) && gone.Path != root {
			paths = slices.Delete(paths, gone.Index, gone.Index+1)
			continue
		}
		if err != nil {
			if done > 0 {
				c.out.Note("%s already updated", render.Count(int64(done), "node"))
			}
			return err
		}
		done, paths, stat = done+len(results), paths[len(results):], results[len(results)-1].Stat
	}
	c.noteUnknown(list)
	return c.printNewACL(root, list, stat, done)
}
