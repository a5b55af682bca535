package holdcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

const (
	// explainMax bounds looking up who holds a resource after a wait times out. It is long enough
	// for a busy server, because the user needs that information in the error message.
	explainMax = 2 * time.Second

	// reportWaitAfter is how long a command waits for a lock or similar resource before it prints
	// who holds it and that --wait limits the wait.
	reportWaitAfter = time.Second

	// StatusMax is the largest exit status that -E accepts.
	StatusMax = 255
)

// Options of the verbs that acquire something.
var (
	TryOption      = parse.Flag("", "try", "do not wait; exit 1 if another session holds it, or 2 if that cannot be determined")
	WaitOption     = parse.Setting("", "wait", "DURATION", "maximum time to wait before exiting with status 1")
	conflictOption = parse.Setting("E", "conflict", "STATUS", "exit status to use instead of 1 if another session holds it")
	leaseOption    = parse.Flag("", "lease", "return once acquired and hold it for the rest of the session")
	labelOption    = parse.Setting("l", "label", "TEXT", "label to show in the output of why")

	compatibleOption = parse.Setting("", "compatible", "LIBRARY", "interoperate with a ZooKeeper library: "+strings.Join(layout.Libraries, ", "))
)

// parseLibrary returns the value of --compatible, or "" if it is not set.
func parseLibrary(c *command.Call) (recipes.Library, error) {
	if !c.Has(compatibleOption.Long) {
		return "", nil
	}
	library, err := recipes.ParseLibrary(c.Values[compatibleOption.Long])
	if err != nil {
		return "", c.Misuse("--compatible: %v", err)
	}
	return library, nil
}

// An acquisition describes what a lock, semaphore or elect command wants to acquire, and how.
type acquisition struct {
	path    string
	acquire func(ctx context.Context, cl *client.Client, try bool) (*recipes.Hold, error)
	// resume recovers a hold that the session already has. It is nil for semaphores, where one
	// session can have several holds.
	resume func(ctx context.Context, cl *client.Client, node string) (*recipes.Hold, error)

	done  string // word printed on success, such as "Locked"
	value string // an election candidate's value
	term  bool   // the fencing token is an election term

	shared bool // acquire as a reader
	take   int  // semaphore permits to take
}

// acquire waits until the session holds the lock, permits or leadership that a describes. It keeps
// holding while the user's program runs or, without a program, until Ctrl-C. With --lease it
// returns as soon as it has acquired, and the session keeps holding.
func acquire(c *command.Call, a acquisition) error {
	status, err := c.Number(conflictOption.Long, StatusMax, command.ExitFailed)
	if err != nil {
		return err
	}
	lease := c.Has(leaseOption.Long)
	if lease && c.Program != nil {
		return c.Misuse("--lease cannot be used with a program")
	}
	if lease && c.Single() && !c.SharesSession() {
		return c.Misuse("--lease needs a session that outlives the command; use cox --session-file FILE (help session)")
	}
	ctx, cancel, err := WaitContext(c)
	if err != nil {
		return err
	}
	defer cancel()
	c.SetAsks(c.Has(TryOption.Long) && !c.Has(conflictOption.Long))
	cl, program, err := Holder(c, ctx)
	if err != nil {
		return err
	}
	own, err := leased(c, cl, a, status)
	if err != nil {
		return err
	}
	if own != nil && lease && a.resume == nil {
		return c.Print(&HeldRecord{a.path, own.Path, uint64(own.Stat.Czxid), a.value, a.done})
	}
	var h *recipes.Hold
	resumed := own != nil && a.resume != nil
	if resumed {
		h, err = resumeClaim(c, ctx, cl, a, own)
	} else {
		stop := reportWait(c, cl, a.path)
		h, err = a.acquire(ctx, cl, c.Has(TryOption.Long))
		stop()
	}
	if err != nil {
		return explainRefusal(c, cl, a.path, status, err)
	}
	c.SetAsks(false)
	variables := HoldVariables(h)
	if a.term {
		variables = append(variables, "COXSWAIN_TERM="+strconv.FormatUint(uint64(h.Fence()), 10))
	}
	record := &HeldRecord{a.path, h.Path(), uint64(h.Fence()), a.value, a.done}
	if lease {
		c.AddLease(h)
		return c.Print(record)
	}
	holding := c.RunSession(cl).Hold(a.path, h)
	if resumed {
		holding.Keep()
	}
	return Hold(c, holding, program, variables, record)
}

// HoldVariables returns the environment variables that describe h to the user's program.
func HoldVariables(h *recipes.Hold) []string {
	return []string{"COXSWAIN_FENCE=" + strconv.FormatUint(uint64(h.Fence()), 10), "COXSWAIN_LOCK=" + h.Path()}
}

// leased returns the claim on a.path that an earlier --lease command acquired in this session, or
// nil. If the new request could never succeed because it conflicts with the session's own claims,
// leased returns an error instead. For a semaphore, status is the exit status of that error.
func leased(c *command.Call, cl *client.Client, a acquisition, status int) (*recipes.Claim, error) {
	if len(c.Leases()) == 0 && !c.SharesSession() {
		return nil, nil // without leases or a shared session, earlier commands hold nothing
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	tickets, err := recipes.Tickets(ctx, cl, a.path)
	if err != nil || len(tickets) == 0 {
		return nil, err
	}
	e, err := recipes.Explain(ctx, cl, a.path)
	if err != nil {
		return nil, err
	}
	// Remove any node that an earlier command left in the queue of waiters when it was interrupted.
	for _, t := range tickets {
		if slices.ContainsFunc(e.Waiters(), func(w recipes.Claim) bool { return w.Path == t.Path() }) {
			if err := t.Release(ctx, cl.Multi); err != nil {
				return nil, err
			}
		}
	}
	permits := 0
	for _, h := range ownClaims(e, cl.Session().ID) {
		switch {
		case e.Purpose == recipes.PurposeSemaphore:
			permits += h.Permits
		case h.Shared != a.shared:
			return nil, fmt.Errorf("this session already holds the lock in the other mode; run unlock %s first", parse.Quote(a.path))
		case a.term && string(h.Data) != a.value:
			return nil, fmt.Errorf("this session leads with the value %q: run unlock %s to resign", h.Data, parse.Quote(a.path))
		default:
			return &h, nil
		}
	}
	if permits > 0 && permits+a.take > e.Permits {
		return nil, &run.HeldError{Path: a.path, Text: heldBySession, Exit: status}
	}
	return nil, nil
}

// ownClaims returns the claims that session holds on a lock, election or semaphore.
func ownClaims(e recipes.Explanation, session client.SessionID) (own []recipes.Claim) {
	if e.Purpose != recipes.PurposeLock && e.Purpose != recipes.PurposeElection && e.Purpose != recipes.PurposeSemaphore {
		return nil
	}
	return slices.DeleteFunc(e.Holders(), func(h recipes.Claim) bool { return h.Session.ID != session })
}

// resumeClaim returns the Hold for a claim that this session already has. It reuses the Hold of an
// earlier command if possible, because each Hold keeps watching the claim's node until the node is
// deleted.
func resumeClaim(c *command.Call, ctx context.Context, cl *client.Client, a acquisition, claim *recipes.Claim) (*recipes.Hold, error) {
	for _, h := range c.Leases() {
		if h.Fence() == claim.Stat.Czxid && h.Context().Err() == nil {
			return h, nil
		}
	}
	h, err := a.resume(ctx, cl, claim.Path)
	if err == nil {
		c.AddLease(h)
	}
	return h, err
}

// HeldRecord is printed once the resource is acquired, if there is no program to run.
type HeldRecord struct {
	Path  string `json:"path"`            // the path of the lock, semaphore or election
	Node  string `json:"node"`            // the path of the holder's node
	Fence uint64 `json:"fence"`           // the fencing token
	Value string `json:"value,omitempty"` // the leader's value, in an election

	done string
}

func (r *HeldRecord) PrintText(o *render.Output) {
	o.Printf("%s %s: fence %d, node %s\n", r.done, r.Path, r.Fence, r.Node)
}

// WaitContext returns the context for waiting on other sessions, which is limited by --wait.
func WaitContext(c *command.Call) (context.Context, context.CancelFunc, error) {
	d, ok, err := c.Duration(WaitOption.Long)
	switch {
	case err != nil:
		return nil, nil, err
	case !ok:
		ctx, cancel := context.WithCancel(c.Ctx)
		return ctx, cancel, nil
	case c.Has(TryOption.Long):
		return nil, nil, c.Misuse("--try cannot be used with --wait")
	}
	ctx, cancel := context.WithTimeoutCause(c.Ctx, d, run.ErrWaitTimeout)
	return ctx, cancel, nil
}

// heldBySession is the HeldError text for a request that conflicts with a lock or permits that the
// same session already holds.
const heldBySession = "held by this session itself, until unlock"

// explainRefusal converts a conflict or wait timeout into an error that names the current holders.
// It returns other errors unchanged.
func explainRefusal(c *command.Call, cl *client.Client, path string, status int, err error) error {
	timedOut := errors.Is(err, run.ErrWaitTimeout)
	if !timedOut && !errors.Is(err, recipes.ErrHeld) {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Ctx, explainMax)
	defer cancel()
	e, explainErr := recipes.Explain(ctx, cl, path)
	holders := render.Holders(e, cl.Session().ID)
	switch {
	case holders == "" && len(ownClaims(e, cl.Session().ID)) > 0:
		return &run.HeldError{Path: path, Text: heldBySession, Exit: status}
	case !timedOut:
		return &run.HeldError{Path: path, Text: recipes.ErrHeld.Error(), Holders: holders, Exit: status}
	case errors.Is(explainErr, client.ErrNoAuth):
		return &run.WaitTimeoutError{Path: path, Reason: "no permission to see who holds it", Exit: status}
	case explainErr != nil:
		c.MarkUnanswered()
		return &run.WaitTimeoutError{Path: path, Reason: "could not determine the holder", Exit: status}
	case holders != "":
		return &run.HeldError{Path: path, Text: "still held by another", Holders: holders, Exit: status}
	case e.Purpose == recipes.PurposeLock && e.Left > 0:
		return &run.HeldError{Path: path, Text: "kept by its lock-delay", Exit: status}
	}
	return &run.WaitTimeoutError{Path: path, Reason: "nobody holds it now", Exit: status}
}

// reportWait prints notes if a wait lasts longer than reportWaitAfter. On a terminal it names the
// holders. If the user set --timeout, it explains that --wait limits the wait. Call stop when the
// wait ends.
func reportWait(c *command.Call, cl *client.Client, path string) (stop func()) {
	unlimited := c.Limited && !c.Has(WaitOption.Long)
	if !c.Out.Interactive && !unlimited {
		return func() {}
	}
	ctx, cancel := context.WithCancel(c.Ctx)
	var reporting sync.WaitGroup
	reporting.Go(func() {
		if sleep.For(ctx, reportWaitAfter) != nil {
			return
		}
		if unlimited {
			c.Out.Note("waiting for %s: --timeout limits only each request; to limit the wait, add --wait %v", path, c.Timeout)
		}
		if !c.Out.Interactive {
			return
		}
		e, err := recipes.Explain(ctx, cl, path)
		if holders := render.Holders(e, cl.Session().ID); err == nil && holders != "" {
			c.Out.Note("waiting for %s: held by %s", path, holders)
		}
	})
	return func() {
		cancel()
		reporting.Wait()
	}
}
