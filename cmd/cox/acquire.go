package main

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
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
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

	// statusMax is the largest exit status that -E accepts.
	statusMax = 255
)

// Options of the verbs that acquire something.
var (
	tryOption      = parse.Flag("", "try", "do not wait; exit 1 if another session holds it, or 2 if that cannot be determined")
	waitOption     = parse.Setting("", "wait", "DURATION", "maximum time to wait before exiting with status 1")
	conflictOption = parse.Setting("E", "conflict", "STATUS", "exit status to use instead of 1 if another session holds it")
	leaseOption    = parse.Flag("", "lease", "return once acquired and hold it for the rest of the session")
	labelOption    = parse.Setting("l", "label", "TEXT", "label to show in the output of why")

	compatibleOption = parse.Setting("", "compatible", "LIBRARY", "interoperate with a ZooKeeper library: "+strings.Join(layout.Libraries, ", "))
)

// library returns the value of --compatible, or "" if it is not set.
func (c *call) library() (recipes.Library, error) {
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
func (c *call) acquire(a acquisition) error {
	status, err := c.Number(conflictOption.Long, statusMax, exitFailed)
	if err != nil {
		return err
	}
	lease := c.Has(leaseOption.Long)
	if lease && c.Program != nil {
		return c.Misuse("--lease cannot be used with a program")
	}
	if lease && c.single() && !c.sharesSession() {
		return c.Misuse("--lease needs a session that outlives the command; use cox --session-file FILE (help session)")
	}
	ctx, cancel, err := c.waitContext()
	if err != nil {
		return err
	}
	defer cancel()
	c.setAsks(c.Has(tryOption.Long) && !c.Has(conflictOption.Long))
	cl, program, err := c.holder(ctx)
	if err != nil {
		return err
	}
	own, err := c.leased(cl, a, status)
	if err != nil {
		return err
	}
	if own != nil && lease && a.resume == nil {
		return c.print(&heldRecord{a.path, own.Path, uint64(own.Stat.Czxid), a.value, a.done})
	}
	var h *recipes.Hold
	resumed := own != nil && a.resume != nil
	if resumed {
		h, err = c.resume(ctx, cl, a, own)
	} else {
		stop := c.reportWait(cl, a.path)
		h, err = a.acquire(ctx, cl, c.Has(tryOption.Long))
		stop()
	}
	if err != nil {
		return c.explainRefusal(cl, a.path, status, err)
	}
	c.setAsks(false)
	variables := holdVariables(h)
	if a.term {
		variables = append(variables, "COXSWAIN_TERM="+strconv.FormatUint(uint64(h.Fence()), 10))
	}
	record := &heldRecord{a.path, h.Path(), uint64(h.Fence()), a.value, a.done}
	if lease {
		c.addLease(h)
		return c.print(record)
	}
	holding := c.session(cl).Hold(a.path, h)
	if resumed {
		holding.Keep()
	}
	return c.hold(holding, program, variables, record)
}

// holdVariables returns the environment variables that describe h to the user's program.
func holdVariables(h *recipes.Hold) []string {
	return []string{"COXSWAIN_FENCE=" + strconv.FormatUint(uint64(h.Fence()), 10), "COXSWAIN_LOCK=" + h.Path()}
}

// leased returns the claim on a.path that an earlier --lease command acquired in this session, or
// nil. If the new request could never succeed because it conflicts with the session's own claims,
// leased returns an error instead. For a semaphore, status is the exit status of that error.
func (c *call) leased(cl *client.Client, a acquisition, status int) (*recipes.Claim, error) {
	if len(c.leases()) == 0 && !c.sharesSession() {
		return nil, nil // without leases or a shared session, earlier commands hold nothing
	}
	ctx, cancel := c.requestContext()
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
		return nil, &heldError{a.path, heldBySession, "", status}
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

// resume returns the Hold for a claim that this session already has. It reuses the Hold of an
// earlier command if possible, because each Hold keeps watching the claim's node until the node is
// deleted.
func (c *call) resume(ctx context.Context, cl *client.Client, a acquisition, claim *recipes.Claim) (*recipes.Hold, error) {
	for _, h := range c.leases() {
		if h.Fence() == claim.Stat.Czxid && h.Context().Err() == nil {
			return h, nil
		}
	}
	h, err := a.resume(ctx, cl, claim.Path)
	if err == nil {
		c.addLease(h)
	}
	return h, err
}

// heldRecord is printed once the resource is acquired, if there is no program to run.
type heldRecord struct {
	Path  string `json:"path"`            // the path of the lock, semaphore or election
	Node  string `json:"node"`            // the path of the holder's node
	Fence uint64 `json:"fence"`           // the fencing token
	Value string `json:"value,omitempty"` // the leader's value, in an election

	done string
}

func (r *heldRecord) PrintText(o *render.Output) {
	o.Printf("%s %s: fence %d, node %s\n", r.done, r.Path, r.Fence, r.Node)
}

// waitContext returns the context for waiting on other sessions, which is limited by --wait.
func (c *call) waitContext() (context.Context, context.CancelFunc, error) {
	d, ok, err := c.Duration(waitOption.Long)
	switch {
	case err != nil:
		return nil, nil, err
	case !ok:
		ctx, cancel := context.WithCancel(c.ctx)
		return ctx, cancel, nil
	case c.Has(tryOption.Long):
		return nil, nil, c.Misuse("--try cannot be used with --wait")
	}
	ctx, cancel := context.WithTimeoutCause(c.ctx, d, errWaitTimeout)
	return ctx, cancel, nil
}

// heldBySession is the heldError text for a request that conflicts with a lock or permits that the
// same session already holds.
const heldBySession = "held by this session itself, until unlock"

// explainRefusal converts a conflict or wait timeout into an error that names the current holders.
// It returns other errors unchanged.
func (c *call) explainRefusal(cl *client.Client, path string, status int, err error) error {
	timedOut := errors.Is(err, errWaitTimeout)
	if !timedOut && !errors.Is(err, recipes.ErrHeld) {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, explainMax)
	defer cancel()
	e, explainErr := recipes.Explain(ctx, cl, path)
	holders := render.Holders(e, cl.Session().ID)
	switch {
	case holders == "" && len(ownClaims(e, cl.Session().ID)) > 0:
		return &heldError{path, heldBySession, "", status}
	case !timedOut:
		return &heldError{path, recipes.ErrHeld.Error(), holders, status}
	case errors.Is(explainErr, client.ErrNoAuth):
		return &waitTimeoutError{path, "no permission to see who holds it", status}
	case explainErr != nil:
		c.markUnanswered()
		return &waitTimeoutError{path, "could not determine the holder", status}
	case holders != "":
		return &heldError{path, "still held by another", holders, status}
	case e.Purpose == recipes.PurposeLock && e.Left > 0:
		return &heldError{path, "kept by its lock-delay", "", status}
	}
	return &waitTimeoutError{path, "nobody holds it now", status}
}

// reportWait prints notes if a wait lasts longer than reportWaitAfter. On a terminal it names the
// holders. If the user set --timeout, it explains that --wait limits the wait. Call stop when the
// wait ends.
func (c *call) reportWait(cl *client.Client, path string) (stop func()) {
	unlimited := c.limited && !c.Has(waitOption.Long)
	if !c.out.Interactive && !unlimited {
		return func() {}
	}
	ctx, cancel := context.WithCancel(c.ctx)
	var reporting sync.WaitGroup
	reporting.Go(func() {
		if sleep.For(ctx, reportWaitAfter) != nil {
			return
		}
		if unlimited {
			c.out.Note("waiting for %s: --timeout limits only each request; to limit the wait, add --wait %v", path, c.timeout)
		}
		if !c.out.Interactive {
			return
		}
		e, err := recipes.Explain(ctx, cl, path)
		if holders := render.Holders(e, cl.Session().ID); err == nil && holders != "" {
			c.out.Note("waiting for %s: held by %s", path, holders)
		}
	})
	return func() {
		cancel()
		reporting.Wait()
	}
}
