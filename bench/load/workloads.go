package load

import (
	"cmp"
	"context"
	"slices"
	"strconv"
)

// Workload is a kind of call that callers repeat.
type Workload struct {
	Name  string
	About string // one line for the help

	keysMin int                                               // nodes that each client needs
	listed  bool                                              // it needs a node with children to list
	step    func(ctx context.Context, c *caller, n int) error // the nth operation of a caller
}

// Workloads returns all workloads, sorted by name.
func Workloads() []Workload {
	all := slices.Clone(workloads)
	slices.SortFunc(all, func(a, b Workload) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

func workloadNamed(name string) (Workload, bool) {
	for _, w := range workloads {
		if w.Name == name {
			return w, true
		}
	}
	return Workload{}, false
}

var workloads = []Workload{
	{Name: "set", About: "set a node that belongs to the client", step: set},
	{Name: "get", About: "linearizable get", step: get(Linearizable)},
	{Name: "get-local", About: "get from the connected server's local state", step: get(Local)},
	{Name: "get-at-least", About: "get a node at or after the highest zxid that any client has seen", step: get(AtLeast)},
	{Name: "mix", About: "80% linearizable gets, 20% sets", step: mix(Linearizable)},
	{Name: "mix-local", About: "80% get-local, 20% sets", step: mix(Local)},
	{Name: "mix-at-least", About: "80% get-at-least, 20% sets", step: mix(AtLeast)},
	{Name: "multi", About: "set ten nodes in one transaction", keysMin: multiSets, step: multi},
	{Name: "create", About: "create nodes, which are deleted after the run", step: func(ctx context.Context, c *caller, n int) error {
		return c.client.Create(ctx, c.own("n", n), c.data)
	}},
	{Name: "ephemeral", About: "create and delete an ephemeral sequential node (two operations)", step: ephemeral},
	{Name: "lock", About: "acquire and release an uncontended lock (one operation)", step: func(ctx context.Context, c *caller, _ int) error {
		return lock(ctx, c, c.own("lock", 0))
	}},
	{Name: "handover", About: "handover rate and wait time of one lock that all callers contend for", step: func(ctx context.Context, c *caller, _ int) error {
		return lock(ctx, c, c.contended)
	}},
	{Name: "list", About: "list a node with --nodes children", listed: true, step: func(ctx context.Context, c *caller, _ int) error {
		_, err := c.client.List(ctx, c.listed)
		return err
	}},
}

// multiSets is how many nodes a transaction of multi sets.
const multiSets = 10

// caller makes calls, one at a time.
type caller struct {
	client    Client
	number    string   // of the caller among those of the client
	nodes     []string // of the client, with data
	contended string   // the lock that all callers want
	listed    string   // the node with children
	data      []byte

	ephemeral string // the node to delete next; empty: none
}

// own returns a path that no other caller uses.
func (c *caller) own(name string, n int) string {
	return c.nodes[0] + "/" + name + "-" + c.number + "-" + strconv.Itoa(n)
}

func (c *caller) node(n int) string { return c.nodes[n%len(c.nodes)] }

func set(ctx context.Context, c *caller, n int) error { return c.client.Set(ctx, c.node(n), c.data) }

func get(level Level) func(context.Context, *caller, int) error {
	return func(ctx context.Context, c *caller, n int) error {
		_, err := c.client.Get(ctx, c.node(n), level)
		return err
	}
}

func mix(level Level) func(context.Context, *caller, int) error {
	get := get(level)
	return func(ctx context.Context, c *caller, n int) error {
		if n%5 == 4 {
			return set(ctx, c, n)
		}
		return get(ctx, c, n)
	}
}

func multi(ctx context.Context, c *caller, n int) error {
	first := n * multiSets % (len(c.nodes) - multiSets + 1)
	return c.client.SetAll(ctx, c.nodes[first:first+multiSets], c.data)
}

// ephemeral creates a node, or deletes the one that it has created last.
func ephemeral(ctx context.Context, c *caller, _ int) (err error) {
	if c.ephemeral == "" {
		c.ephemeral, err = c.client.CreateEphemeral(ctx, c.nodes[0]+"/e-", c.data)
		return err
	}
	path := c.ephemeral
	c.ephemeral = ""
	return c.client.Delete(ctx, path)
}

func lock(ctx context.Context, c *caller, path string) error {
	release, err := c.client.Lock(ctx, path)
	if err != nil {
		return err
	}
	return release(ctx)
}
