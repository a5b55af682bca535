package simulation

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/coxswain-io/coxswain/client"
)

// A watchCase is what happens to a watched node, and the events that its one-shot watches must get
// if their server skips the changes with a snapshot (W-13). 0 stands for no event.
type watchCase struct {
	exists         bool
	changes        string
	data, children client.EventType
}

var watchCases = []watchCase{
	{true, "", 0, 0},
	{true, "set", client.EventDataChanged, 0},
	{true, "delete", client.EventDeleted, client.EventDeleted},
	{true, "delete create", client.EventDataChanged, client.EventChildrenChanged},
	{true, "adopt", 0, client.EventChildrenChanged},
	{true, "adopt disown", 0, client.EventChildrenChanged},
	{false, "", 0, 0},
	{false, "create", client.EventCreated, 0},
	{false, "create set", client.EventCreated, 0},
}

// A watchedNode is a watchCase in progress. It has a child watch only if it existed.
type watchedNode struct {
	watchCase
	path                  string
	dataWatch, childWatch *client.Watch
}

type watchedNodes []*watchedNode

// setWatches creates root, and begins each of watchCases below it.
func setWatches(ctx context.Context, c *client.Client, root string) (nodes watchedNodes, err error) {
	_, _, err = c.Create(ctx, root, nil)
	for i, wc := range watchCases {
		n := &watchedNode{watchCase: wc, path: fmt.Sprint(root, "/", i)}
		if n.exists {
			_, _, createErr := c.Create(ctx, n.path, nil)
			_, _, listErr := c.Children(ctx, n.path, client.WithWatch(&n.childWatch))
			err = errors.Join(err, createErr, listErr)
		}
		_, _, readErr := c.Exists(ctx, n.path, client.WithWatch(&n.dataWatch))
		err = errors.Join(err, readErr)
		nodes = append(nodes, n)
	}
	return nodes, err
}

// change makes the changes of all cases.
func (nodes watchedNodes) change(ctx context.Context, c *client.Client) (err error) {
	for _, n := range nodes {
		for change := range strings.FieldsSeq(n.changes) {
			switch change {
			case "create":
				_, _, err = c.Create(ctx, n.path, nil)
			case "set":
				_, err = c.Set(ctx, n.path, nil)
			case "delete":
				err = c.Delete(ctx, n.path)
			case "adopt":
				_, _, err = c.Create(ctx, n.path+"/child", nil)
			case "disown":
				err = c.Delete(ctx, n.path+"/child")
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// check compares the events that have been delivered with the cases, and returns their number.
func (nodes watchedNodes) check(w *world) (fired int) {
	expect := func(n *watchedNode, kind string, watch *client.Watch, want client.EventType) {
		var got client.Event
		select {
		case got = <-watch.C():
			fired++
		default:
		}
		sawDeletion := got.Type == client.EventDeleted && strings.HasPrefix(n.changes, "delete") // without a snapshot
		if got.Type != want && !sawDeletion {
			w.fail("P6: after %q, the %s watch on %s has the event %v, want %v", n.changes, kind, n.path, got.Type, want)
		}
	}
	for _, n := range nodes {
		expect(n, "data", n.dataWatch, n.data)
		if n.exists {
			expect(n, "child", n.childWatch, n.children)
		}
	}
	return fired
}
