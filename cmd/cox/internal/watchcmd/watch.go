package watchcmd

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchset"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// persistPause is the delay between the attempts of [persist]. Without it the loop would spin,
// because reads fail immediately while the session is being replaced.
const persistPause = 200 * time.Millisecond

var initialOption = parse.Flag("", "initial", "report existing nodes as Created events first")

func WatchVerb() *command.Verb {
	return &command.Verb{
		Name: "watch", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1, Program: true,
		Options: []parse.Option{
			parse.Flag("r", "recursive", "watch the whole subtree"),
			initialOption, sinceOption, valuesOption,
			parse.Flag("", "before", "include the data before each change"),
			parse.Flag("", "times", "include the time at which a node was created or set"),
			parse.Setting("", "count", "NUMBER", "exit after this many events"),
			bulk.SkipUnreadableOption,
		},
		TimeoutPerRequest: true, Group: "Watches",
		Summary: "print changes to a node, or run a program on each",
		Details: `Reports when the node is created, set or deleted, and when a child is created or deleted
(ChildrenChanged). With -r, reports when any node in the subtree is created, set or deleted. The
watch misses no changes across reconnects and new sessions. If the history it needs has been
compacted, it prints a Gap and you should reread the data. Use --since to resume after an earlier
run's last event.

--before includes the previous data; on a terminal, so does --values. Servers retain previous data
for about ten minutes, after which only the new data is shown. Deletions have no recorded time.

With a PROGRAM, cox prints nothing and runs it once per event, in order. The program receives the
node's current data on standard input, also after a Gap, and these variables: COXSWAIN_EVENT (Created,
Deleted, DataChanged, ChildrenChanged, Gap), COXSWAIN_HAS_DATA (false if the node is absent or
unreadable), COXSWAIN_PATH, COXSWAIN_ZXID, COXSWAIN_DATA_LENGTH, COXSWAIN_VERSION, COXSWAIN_FROM (for
a Gap) and COXSWAIN_SERVERS. Failures are reported and the watch continues. On Ctrl-C, cox exits with
status 0, or 1 if any run failed. With --initial, the program first runs on the current data; with -r,
it does so again after each Gap.

  watch -r --values /app
  watch -r --since 0 --times /app     find the zxid for a time
  cox watch --since 0x1f --json -r /app
  cox watch --initial /app/config -- \
      sh -c '$COXSWAIN_HAS_DATA && cat > app.yaml && ./reload.sh'`,
		Run: runWatch,
	}
}

func runWatch(c *command.Call) error {
	count, err := c.Number("count", math.MaxInt, math.MaxInt)
	if err != nil {
		return err
	}
	var program *run.EventProgram // nil to print events instead
	if c.Program != nil {
		program = &run.EventProgram{Program: c.NewProgram()}
		if err := program.Find(); err != nil {
			return err
		}
	}
	if c.Has(initialOption.Long) && c.Has(sinceOption.Long) {
		return c.Misuse("--initial cannot be used with --since")
	}
	options, err := watchOptions(c, c.Has("recursive"), c.Has(valuesOption.Long) || c.Has("before") || program != nil)
	if err != nil {
		return err
	}
	if c.Has("times") {
		options = append(options, client.WithNodeStat())
	}
	c.RenewSession()
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	var begin client.Zxid
	if c.Has(initialOption.Long) {
		if _, _, err := cl.Exists(ctx, c.Args[0], client.WithZxid(&begin)); err != nil {
			return err
		}
		options = append(options, client.Since(begin))
	}
	w, err := cl.AddWatch(ctx, c.Args[0], options...)
	if err != nil {
		return err
	}
	defer w.Close()
	noteBlindSpots(c, ctx, cl, c.Args[0], !c.Has("recursive") && program == nil && !c.Out.JSON)
	earlier := earlierData{call: c, client: cl}
	if begin > 0 {
		count, err = handlePresent(c, cl, begin, program, &earlier, count)
	}
	if err == nil {
		err = handleEvents(c, cl, w, program, &earlier, count)
	}
	if errors.Is(err, context.Canceled) {
		err = nil // Ctrl-C is not an error
	}
	if program == nil || err != nil {
		return err
	}
	return program.Err()
}

// noteBlindSpots warns if a watch on path will miss changes that the user may expect, either
// because the user may not read the node or because the watch is not recursive.
func noteBlindSpots(c *command.Call, ctx context.Context, cl *client.Client, path string, suggestRecursive bool) {
	stat, _, err := cl.Exists(ctx, path, client.AtLevel(client.Session))
	if hint := c.NamespaceHint(err); hint != "" {
		c.Out.Note("you may not read %s; %s", parse.Quote(path), hint)
	} else if suggestRecursive && stat.NumChildren > 0 {
		c.Out.Note("changes to the data of children are not reported; watch -r includes them")
	}
}

// handlePresent handles the nodes that existed at zxid z as Created events, at most count of them.
// It returns the remaining count.
func handlePresent(c *command.Call, cl *client.Client, z client.Zxid, program *run.EventProgram, earlier *earlierData, count int) (int, error) {
	err := listPresent(c, cl, z, func(e client.Entry) error {
		if count == 0 {
			return bulk.ErrStopped
		}
		count--
		return handleEvent(c, createdEvent(e, z), program, earlier)
	})
	return count, err
}

func createdEvent(e client.Entry, z client.Zxid) client.Event {
	return client.Event{Type: client.EventCreated, Path: e.Path, Zxid: z, Data: e.Data, Stat: e.Stat}
}

// listPresent calls handle for the watched nodes that existed at zxid z.
func listPresent(c *command.Call, cl *client.Client, z client.Zxid, handle func(client.Entry) error) (err error) {
	if c.Has("recursive") {
		var complete bool
		_, complete, err = bulk.CheckedSubtree(c, c.Args[0], handle, client.AsOf(z), client.WithData())
		if err == nil && !complete && !c.Has(bulk.SkipUnreadableOption.Long) {
			err = bulk.UnreadableBelow(c.Args[0])
		}
	} else {
		var node client.Entry
		if node, err = bulk.NodeAsOf(c, cl, c.Args[0], z); err == nil {
			err = handle(node)
		}
	}
	if errors.Is(err, bulk.ErrStopped) || errors.Is(err, client.ErrNoNode) {
		return nil
	}
	return err
}

// handleEvents prints up to count events, or runs the program for each. Ctrl-C stops it without an
// error.
func handleEvents(c *command.Call, cl *client.Client, w *client.PersistentWatch, program *run.EventProgram, earlier *earlierData, count int) error {
	status := c.Report(cl, "the watch")
	for count > 0 {
		select {
		case <-c.Ctx.Done():
			return nil
		case <-status.Changed():
		case e, ok := <-w.C():
			if !ok {
				return w.Err()
			}
			if err := handleEvent(c, e, program, earlier); err != nil {
				return err
			}
			count--
			if e.Type == client.EventGap && program != nil && c.Has(initialOption.Long) && c.Has("recursive") {
				handle := oncePerNode(func(node client.Entry) error { return handleEvent(c, createdEvent(node, e.Zxid), program, earlier) })
				err := persist(c.Ctx, func() error { return listPresent(c, cl, e.Zxid, handle) })
				if errors.Is(err, client.ErrCompacted) {
					c.Out.Note("the subtree changed too quickly to be read again after the gap")
				} else if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// runEventProgram runs the program for e. If e carries no data but its node may exist, it fetches
// the data first.
func runEventProgram(c *command.Call, program *run.EventProgram, e client.Event, earlier *earlierData) error {
	c.Watches().Flush()
	hasData := e.Type != client.EventDeleted
	switch {
	case e.Type == client.EventChildrenChanged && earlier.latest != nil:
		// A change to the children leaves the data as it was, so reuse that of the previous event.
		// Reading the node for each event would be too slow.
		e.Data, e.Stat = earlier.latest.Data, earlier.latest.Stat
	case e.Type == client.EventChildrenChanged || e.Type == client.EventGap:
		err := persist(c.Ctx, func() error { return readInto(c, earlier.client, &e) })
		if err != nil && !errors.Is(err, client.ErrNoNode) && !errors.Is(err, client.ErrNoAuth) {
			return err
		}
		hasData = err == nil
	}
	earlier.latest = nil
	if hasData {
		earlier.latest = &e
	}
	return program.Run(c.Ctx, e, hasData)
}

// readInto fills in e's data and stat as of e.Zxid.
func readInto(c *command.Call, cl *client.Client, e *client.Event) error {
	node, err := bulk.NodeAsOf(c, cl, e.Path, e.Zxid)
	e.Data, e.Stat = node.Data, node.Stat
	// If the history at e.Zxid has been discarded, use the current data instead. The events that
	// led to it will follow.
	if errors.Is(err, client.ErrCompacted) {
		ctx, cancel := c.RequestContext()
		defer cancel()
		var now client.Node
		now, err = cl.Get(ctx, e.Path)
		e.Data, e.Stat = now.Data, now.Stat
	}
	return err
}

// persist retries read while it fails because of an outage or an expired session, both of which the
// watch itself survives.
func persist(ctx context.Context, read func() error) error {
	for {
		err := read()
		if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, client.ErrSessionExpired) {
			return cmp.Or(ctx.Err(), err)
		}
		if err := sleep.For(ctx, persistPause); err != nil {
			return err
		}
	}
}

// oncePerNode wraps handle so that it skips nodes that it has already seen. This allows a failed
// listing to be retried from the start.
func oncePerNode(handle func(client.Entry) error) func(client.Entry) error {
	handled := map[string]bool{}
	return func(e client.Entry) error {
		if handled[e.Path] {
			return nil
		}
		handled[e.Path] = true
		return handle(e)
	}
}

func handleEvent(c *command.Call, e client.Event, program *run.EventProgram, earlier *earlierData) error {
	if program != nil {
		return runEventProgram(c, program, e, earlier)
	}
	r := watchset.NewEventRecord(e, c.Has(valuesOption.Long))
	r.OmitPrefix()
	if c.Has("times") {
		r.AddTime()
	}
	if c.Has("before") || c.Has(valuesOption.Long) && c.Out.Terminal && !c.Out.JSON {
		if data, ok := earlier.before(e); ok {
			r.AddBefore(data)
		}
	}
	return c.Print(r)
}

// earlierData looks up the data that a node had before an event.
type earlierData struct {
	call   *command.Call
	client *client.Client

	// latest is the last event passed to the user's program, or nil if that had no data. A
	// ChildrenChanged event reuses its data. Only a watch on a single node reports ChildrenChanged,
	// so both events concern the same node.
	latest *client.Event

	zxid client.Zxid // the transaction of the latest event
	// data holds, by path, what transaction zxid has written so far. One transaction may change a
	// node several times.
	data map[string][]byte
}

// before returns the data that e's node had before e. It must be called for every event, in order.
// ok is false if the node did not exist or that history is no longer available.
func (d *earlierData) before(e client.Event) (data []byte, ok bool) {
	if e.Zxid != d.zxid {
		d.zxid, d.data = e.Zxid, map[string][]byte{}
	}
	if e.Type == client.EventDataChanged || e.Type == client.EventDeleted {
		data, ok = d.data[e.Path]
		if !ok {
			data, ok = d.read(e.Path, e.Zxid-1)
		}
	}
	if e.Type == client.EventCreated || e.Type == client.EventDataChanged {
		d.data[e.Path] = e.Data
	}
	return data, ok
}

// read returns the data that the node at path had right after transaction z, and whether it could
// be read.
func (d *earlierData) read(path string, z client.Zxid) ([]byte, bool) {
	node, err := bulk.NodeAsOf(d.call, d.client, path, z, client.AtLevel(client.Session))
	return node.Data, err == nil // on failure, the event is printed without the data
}
