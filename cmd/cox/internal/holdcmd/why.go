package holdcmd

import (
	"context"
	"errors"
	"math"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/frontend/deadlock"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

func WhyVerb() *command.Verb {
	return &command.Verb{
		Name: "why", Args: "PATH…", ArgsMin: 1, ArgsMax: -1, Paths: math.MaxInt,
		Options: []parse.Option{parse.Flag("r", "recursive", "explain a consistent snapshot of each PATH's subtree")},
		Group:   "Coordination",
		Summary: "show a lock's holders and waiters",
		Details: `Recognises locks, read-write locks, semaphores, elections, configs and leases by their node names,
and shows the owner of any other ephemeral node. A relative PATH must uniquely name a lock,
semaphore, election, barrier, group, service or config. A PATH without a node may name an etcd lock.

"requested" is when the owner began to wait. "fence" is that request's transaction ID, as in
COXSWAIN_FENCE. A session expires after its timeout passes without a heartbeat; only the server it
is attached to knows when the last one arrived. A detached session expires after the time shown.
Names are chosen by clients and are not verified.

If sessions wait for each other's locks, or one for its own, why watches them for up to 5 s. It
reports a deadlock if no lock changes hands and no waiter leaves. A thread that works longer under a
lock looks the same, if it shares its session with a waiter. Use -r or several paths to cover all
the locks involved. A semaphore counts if its waiting holders keep too many permits, and an election
if a candidate campaigns under a lock that it took earlier. Nested cox lock commands have separate
sessions, and do not count. --json prints one object per path, then one per deadlock.

why -r / finds the locks that you may read in a tree of any size, including ZooKeeper and etcd locks.

  why backup
  why -r /locks
  kill-session 0x1f          force a release; see help kill-session`,
		Run: runWhy, ReadOnly: command.Always, TimeoutPerRequest: true,
	}
}

func runWhy(c *command.Call) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	var all []recipes.Explanation
	for _, name := range c.Args {
		found, err := explain(c, ctx, cl, name)
		if err != nil {
			return err
		}
		if len(found) == 1 && found[0].Purpose == recipes.PurposeAbsent {
			found[0] = orEtcdLock(c, ctx, cl, name, found[0])
		}
		all = append(all, found...)
	}
	for _, e := range all {
		if err := c.Print(render.NewExplanation(e)); err != nil {
			return err
		}
	}
	// Show the output now, because confirming a deadlock may take seconds.
	if err := c.Out.Flush(); err != nil {
		return err
	}
	cycles, err := deadlock.Confirm(c.Ctx, cl, all, c.Timeout)
	if err != nil {
		return err
	}
	for _, circle := range cycles {
		if err := c.Print(render.NewDeadlock(circle, deadlock.Stall)); err != nil {
			return err
		}
	}
	return c.Out.Flush()
}

// explain explains the node with the given name or path, and with -r its whole subtree. An absent
// node also gets an explanation.
func explain(c *command.Call, ctx context.Context, cl *client.Client, name string) ([]recipes.Explanation, error) {
	absent := []recipes.Explanation{{Path: name, Purpose: recipes.PurposeAbsent}}
	path, err := findPath(c, ctx, cl, name)
	if err != nil || path == "" {
		return absent, err
	}
	if !c.Has("recursive") {
		e, err := recipes.Explain(ctx, cl, path)
		return []recipes.Explanation{e}, err
	}
	found, err := recipes.ExplainTree(ctx, cl, path)
	if errors.Is(err, client.ErrNoNode) {
		return absent, nil
	}
	if err == nil && len(found) == 0 && !c.Out.JSON {
		c.Out.Printf("%s: nothing at or below it is held or waited for\n", path)
	}
	return found, err
}

// orEtcdLock explains the etcd lock or election with that name, or returns absent if it finds none.
func orEtcdLock(c *command.Call, ctx context.Context, cl *client.Client, name string, absent recipes.Explanation) recipes.Explanation {
	path := keyspace.At(keyspace.Root("")).Keys + "/" + keyspace.Name(name+"/")
	e, err := recipes.Explain(ctx, cl, path)
	if err != nil {
		c.Out.Note("cannot tell whether an etcd lock has that name: %v", err)
	}
	if err != nil || len(e.Claims) == 0 {
		return absent
	}
	return e
}

// recipeParents lists the nodes under which the why command looks for a relative name.
var recipeParents = []string{layout.LocksRoot, layout.SemaphoresRoot, layout.ElectionsRoot, layout.BarriersRoot, layout.GroupsRoot, layout.ServicesRoot, layout.ConfigRoot}

// findPath resolves a NAME argument. A name without a leading slash must exist under exactly one of
// recipeParents. If it exists under none, findPath returns "".
func findPath(c *command.Call, ctx context.Context, cl *client.Client, name string) (string, error) {
	if strings.HasPrefix(name, "/") {
		return name, nil
	}
	reads := make([]client.ReadOp, len(recipeParents))
	for i, parent := range recipeParents {
		path, err := c.PathOf(name, parent)
		if err != nil {
			return "", err
		}
		reads[i] = client.ExistsOf(path)
	}
	results, _, err := cl.MultiRead(ctx, reads)
	if err != nil {
		return "", err
	}
	var found []string
	var unreadable error
	for i, r := range results {
		if r.Err == nil {
			found = append(found, recipeParents[i]+"/"+name)
		} else if unreadable == nil && !errors.Is(r.Err, client.ErrNoNode) {
			unreadable = r.Err
		}
	}
	switch len(found) {
	case 0:
		return "", unreadable
	case 1:
		return found[0], nil
	}
	return "", c.Misuse("ambiguous name %q: %s", name, strings.Join(found, ", "))
}
