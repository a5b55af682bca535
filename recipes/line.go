package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// A line is this package's name for a FIFO wait queue, formed by a node's ephemeral sequential
// children:
//
//	/locks/a                     a container, deleted after the last contender leaves
//	/locks/a/lock-0000000007     first: holds the lock
//	/locks/a/lock-0000000008     waits, watching only 7
//	/locks/a/lock-0000000010     waits, watching only 8; 9 has withdrawn
//
// Deleting a contender's node, explicitly or with its session, wakes only its successor. Each
// recipe defines the meaning of the nodes' data.

// A contender is this process's node in a wait queue. It either waits for the resource or holds it.
type contender struct {
	node
	line string // path of the wait queue
	name string // the node's name within the queue
}

// newContender returns the contender for a node created in the wait queue at path line.
func newContender(line string, created client.Result) contender {
	n := node{path: created.Path, czxid: created.Stat.Czxid, owner: client.SessionID(created.Stat.Owner)}
	return contender{node: n, line: line, name: nodepath.Name(created.Path)}
}

// findContender returns this session's contender at path in the given wait queue, or [ErrLost] if
// there is none.
func findContender(ctx context.Context, c *client.Client, line, path string, library Library) (contender, error) {
	stat, there, err := c.Exists(ctx, path, linearizable)
	if err != nil {
		return contender{}, err
	}
	me := newContender(line, client.Result{Path: path, Stat: stat})
	if !there || nodepath.Parent(path) != line || me.owner == 0 || me.owner != c.Session().ID {
		return me, fmt.Errorf("%w: this session has no node %s in the queue", ErrLost, path)
	}
	if !isContender(me.name) {
		return me, fmt.Errorf("%w: %s is not a contender", ErrLost, path)
	}
	paths, err := c.Ephemerals(ctx, line, local)
	if err != nil {
		return me, err
	}
	me.findAlias(paths)
	return me, me.checkVisibleTo(library)
}

// A lineEntry is the result of joining one or more wait queues.
type lineEntry struct {
	contenders []contender // one per queue
	alone      bool        // no queue has another contender
	ahead      int         // number of other nodes in the last queue
	lineCzxid  client.Zxid // of the last queue
}

// joinLines adds a contender to each wait queue in one transaction, so processes that join the same
// queues are ordered identically in each and cannot deadlock. Missing queues are created as
// containers. If ctx is done first, the contenders are removed.
func joinLines(ctx context.Context, c *client.Client, lines []string, prefix string, data []byte, library Library) (lineEntry, error) {
	return acquireOrUndo(ctx, func(ctx context.Context) (lineEntry, error) {
		return createContenders(ctx, c.Multi, lines, prefix, data, library)
	}, func(ctx context.Context, entry lineEntry) error {
		return withdrawNodes(ctx, c, nodesOf(entry.contenders))
	})
}

// createContenders creates a contender in each wait queue, plus an alias node if library needs one
// (see [CompatibleWith]).
func createContenders(ctx context.Context, commit CommitFunc, lines []string, prefix string, data []byte, library Library) (lineEntry, error) {
	prefixes := []string{prefix}
	if library != "" {
		if _, err := ParseLibrary(string(library)); err != nil {
			return lineEntry{}, fmt.Errorf("%w: %w", client.ErrBadArguments, err)
		}
		if alias := layout.AliasPrefix(string(library), prefix); alias != "" {
			prefixes = append(prefixes, alias)
		}
	}
	parents := client.ContainerParents()
	if library == Kazoo { // each kazoo Lock creates the path only once, and fails if it disappears
		parents = client.Parents()
	}
	perLine := len(prefixes) + 1
	ops := make([]client.Op, 0, perLine*len(lines))
	for _, line := range lines {
		for _, prefix := range prefixes {
			ops = append(ops, client.CreateOp(nodepath.Join(line, prefix), data, client.Ephemeral(), client.Sequential(), parents))
		}
		ops = append(ops, client.GetOp(line))
	}
	results, err := commit(ctx, ops...)
	if err != nil {
		return lineEntry{}, err
	}
	entry := lineEntry{alone: true}
	for i, line := range lines {
		created, parent := results[i*perLine:], results[(i+1)*perLine-1]
		me := newContender(line, created[0])
		if len(prefixes) > 1 {
			me.alias = created[1].Path
		}
		entry.contenders = append(entry.contenders, me)
		entry.ahead = int(parent.Stat.NumChildren) - len(prefixes)
		entry.lineCzxid = parent.Stat.Czxid
		entry.alone = entry.alone && entry.ahead == 0
	}
	return entry, nil
}

// withdraw deletes contenders after a failed wait. If no server is reachable it returns after
// [withdrawGrace], and the nodes are deleted on reconnection or when the session ends.
func withdraw(ctx context.Context, c *client.Client, contenders []contender) {
	runWithGrace(ctx, func(ctx context.Context) error { return withdrawNodes(ctx, c, nodesOf(contenders)) })
}

// A waitRule picks the contender to wait for from those ahead. It returns "" if there is no need to
// wait, and an error if waiting is futile.
type waitRule func(ahead lineSample) (name string, err error)

func waitForPrevious(ahead lineSample) (string, error) { return ahead.last(), nil }

// failIfOccupied is the [waitRule] for non-blocking calls. It fails if any contender is ahead.
func failIfOccupied(ahead lineSample) (string, error) {
	if len(ahead.names) > 0 {
		return "", heldError(ahead.length)
	}
	return "", nil
}

// wait runs [waiter.wait] for callers that do not keep the watch on the contender's node.
func (me contender) wait(ctx context.Context, c *client.Client, rule waitRule) error {
	w := waiter{c: c, me: me}
	defer w.close()
	return w.wait(ctx, rule, w.awaitNode)
}

// peek returns the name that rule picks, or an error if the contender's node is gone. It sets no
// watch, so it also works at a watch limit.
func (me contender) peek(ctx context.Context, c *client.Client, rule waitRule) (string, error) {
	name, ruled := me.find(ctx, c, rule, "")
	stat, _, err := c.Exists(ctx, me.path, local)
	if err == nil && stat.Czxid != me.czxid {
		err = me.lossError(c)
	}
	return name, cmp.Or(err, ruled)
}

// localWatching returns the options for a local read. If wait is true, the read also sets a watch
// and stores it in *w.
func localWatching(w **client.Watch, wait bool) []client.ReadOption {
	if wait {
		return []client.ReadOption{local, client.WithWatch(w)}
	}
	return []client.ReadOption{local}
}

// find returns the name of the contender that rule picks. If rule would wait for guess, find
// returns guess without checking that it exists. The node with the previous sequence number usually
// exists, so guessing it avoids listing the queue.
func (me contender) find(ctx context.Context, c *client.Client, rule waitRule, guess string) (string, error) {
	if guess != "" {
		if name, err := rule(lineSample{names: []string{guess}}); err == nil && name == guess {
			return name, nil
		}
	}
	// A local read suffices. The connected server has applied the creation of this contender, so it
	// lists every predecessor. It may still list predecessors that have left, but the watch that
	// the caller sets on such a node then fires. Likewise, if this contender's node is gone, the
	// watch on it fires.
	ahead, err := sampleLine(ctx, c, me.line, me.name, local)
	if err != nil {
		return "", err
	}
	return rule(ahead)
}

// confirmHold returns a hold for contenders that have reached the head of their queues. If the
// client was disconnected while waiting, its session may have expired. In that case confirmHold
// first checks with the service that the nodes still exist.
func confirmHold(ctx context.Context, c *client.Client, op, path string, contenders []contender) (*Hold, error) {
	for {
		h, err := newHold(ctx, c, op, path, nodesOf(contenders))
		if !errors.Is(err, client.ErrSuspect) {
			return h, err
		}
		for _, me := range contenders {
			stat, there, err := c.Exists(ctx, me.path, local)
			if err != nil {
				return nil, err
			}
			if !there || stat.Czxid != me.czxid {
				return nil, me.lossError(c)
			}
		}
	}
}

func nodesOf(contenders []contender) []node {
	nodes := make([]node, len(contenders))
	for i, me := range contenders {
		nodes[i] = me.node
	}
	return nodes
}
