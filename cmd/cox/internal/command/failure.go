package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/recipes"
)

// Exit statuses. A command that runs a program exits with the program's status instead; see package
// run.
const (
	ExitDone   = 0
	ExitFailed = 1
	ExitUsage  = 2 // invalid command line

	// exitNoAnswer is the status for an error in a command that uses status 1 for a negative
	// result, as grep, diff and test do.
	exitNoAnswer = 2
)

// heldName is the failure name for a resource that another session holds.
const heldName = "Held"

// describe converts a command's error into a printable failure.
func (s *shell) describe(err error) render.Failure {
	var (
		usage     *parse.UsageError
		none      *noSessionError
		open      *endpoint.OpenError
		operation *parse.OperationError
		held      *run.HeldError
		late      *run.WaitTimeoutError
		start     *run.StartError
		permits   *recipes.PermitsError
		lost      *run.LostError
		rejected  *client.Error
		waited    *client.WaitError
	)
	f := render.Failure{Name: "Failed", Message: err.Error(), Exit: ExitFailed}
	switch {
	case errors.As(err, &usage):
		f.Name, f.Message, f.Exit = "Usage", usage.Error(), ExitUsage
	case errors.As(err, &none):
		f.Hint = "cox session create opens one"
	case errors.As(err, &open):
		return s.describeOpenError(open)
	case errors.As(err, &operation):
		f = s.describeServerError(operation.Cause)
		f.Message = operation.Operation + ": " + f.Message + "; nothing was done"
	case errors.As(err, &held):
		f.Name, f.Path, f.Message, f.Exit = heldName, held.Path, held.Error(), held.Exit
		if held.Holders != "" {
			f.Hint = "why " + parse.Quote(held.Path) + " also lists the waiters"
		}
	case errors.As(err, &late):
		f.Name, f.Path, f.Message, f.Exit = "Timeout", late.Path, late.Error(), late.Exit
	case errors.As(err, &start):
		f.Message, f.Exit = start.Error(), start.Status()
	case errors.As(err, &permits):
		f.Hint = "change the number of permits with cox semaphore --set"
	case errors.As(err, &lost):
		f.Name, f.Path, f.Message = "Lost", lost.Path, lost.Error()
	case errors.Is(err, recipes.ErrLost):
		f.Name = "Lost"
	case errors.As(err, &rejected):
		return s.describeServerError(withRecipePath(rejected, err))
	case errors.As(err, &waited):
		return s.describeWaitError(waited)
	case errors.Is(err, client.ErrAuthFailed):
		return s.describeFailedLogin(err)
	case errors.Is(err, client.ErrSessionExpired):
		// Watches and the session report expiry without a *client.Error, so build one to get the
		// usual description.
		return s.describeServerError(&client.Error{Code: client.ErrSessionExpired.(client.Code)})
	case errors.Is(err, errClosed), errors.Is(err, client.ErrClosed):
		f.Name = "Closed"
	case errors.Is(err, context.Canceled):
		return s.describeInterruption()
	case errors.Is(err, context.DeadlineExceeded):
		f.Name, f.Message = "Timeout", "timed out (raise --timeout to wait longer)"
	}
	return f
}

// withRecipePath returns rejected with its path replaced by that of the lock, queue or counter that
// err is about, if the request failed because the subtree is read-only. The server reports the
// first internal node that the recipe tried, which means little to the user.
func withRecipePath(rejected *client.Error, err error) *client.Error {
	recipe, ok := errors.AsType[*recipes.Error](err)
	if !ok || rejected.Reason != client.ReasonReadOnly || !nodepath.Within(rejected.Path, recipe.Path) {
		return rejected
	}
	renamed := *rejected
	renamed.Path = recipe.Path
	return &renamed
}

func (s *shell) describeInterruption() render.Failure {
	return render.Failure{Name: "Interrupted", Message: "interrupted", Exit: s.interruptedStatus()}
}

// withoutPath is the set of client calls that take no path.
var withoutPath = map[string]bool{
	"kill session": true, "sessions": true, "sync": true, "multi": true, "transaction": true, "close": true,
	"rotate token": true,
}

// describeServerError describes a rejection by the server, or by the client's own validation.
func (s *shell) describeServerError(e *client.Error) render.Failure {
	f := render.Failure{Code: int32(e.Code), Name: e.Code.Name(), Path: e.Path, Exit: ExitFailed}
	kind := e.Code.Error() + ": "
	switch {
	case errors.Is(e, client.ErrAuthFailed):
		return s.describeFailedLogin(e)
	case errors.Is(e, client.ErrSessionExpired):
		f.Message = "session expired: its ephemeral nodes and watches are gone"
		if client.Unknown(e) {
			f.Message += "; it is unknown whether this write was applied"
		}
		if s.mode != oneShot {
			f.Hint = "connect opens a new session"
		}
		return f
	case errors.Is(e, client.ErrBadVersion):
		f.Message = fmt.Sprintf("%s%s has version %d, expected %d", kind, e.Path, e.Actual, e.Expected)
		return f
	case errors.Is(e, client.ErrUnimplemented):
		f.Message = e.Error()
		return f
	case e.Path == "" && errors.Is(e, client.ErrNoSpace):
		f.Message = kind + "the cluster rejects writes that add data"
	case e.Path == "" && withoutPath[e.Op]:
		f.Message = e.Error()
		return f
	case e.Path == "":
		f.Message = kind + `""`
	default:
		f.Message = kind + e.Path
	}
	switch {
	case e.Reason == client.ReasonReadOnly && errors.Is(e, client.ErrNotReached):
		f.Hint = "cox --stale reads this cluster's outdated copy"
	case e.Reason == client.ReasonReadOnly:
		// No hint is needed, because e.Detail already says what to do.
	case errors.Is(e, client.ErrBadArguments):
		f.Exit = ExitUsage
	case errors.Is(e, client.ErrNoNode) && e.Path == "/":
		f.Hint = "/ is " + s.Root + ", the chroot in the server address; create it with create -p /"
	case e.Reason == client.ReasonNoUser:
		f.Hint = "user list shows the users. The super user is not among them: to change it, edit each server's --super-user-file"
	case errors.Is(e, client.ErrNoNode) && e.Op == "set" && !access.Reserved(e.Path):
		f.Hint = "use create or put for a new node"
	case errors.Is(e, client.ErrNoAuth) && access.Reserved(e.Path):
		f.Hint = "this requires the admin role or the user in the server's --super-user-file; " + s.howToLogIn()
	case errors.Is(e, client.ErrNoAuth):
		f.Hint = s.describeIdentity() + "acl check all " + parse.Quote(e.Path) + " shows why"
	case errors.Is(e, client.ErrNotEmpty) && e.Op == "delete namespace":
		f.Hint = "user role changes a user's roles; export and deleteall save and delete nodes"
	case errors.Is(e, client.ErrNotEmpty):
		f.Hint = "use deleteall to delete a subtree"
	case errors.Is(e, client.ErrNoSpace):
		f.Hint = "a server is low on disk space or memory; see its log or /readyz. Deletes still work"
	case errors.Is(e, client.ErrCompacted):
		f.Hint = "that history has been compacted; retry without --as-of to read the current state"
	case errors.Is(e, client.ErrNotReached):
		f.Hint = "that transaction belongs to another cluster, or this cluster has lost data"
	}
	if e.Detail != "" {
		f.Message += " (" + e.Detail + ")"
	}
	return f
}

// describeIdentity returns a hint prefix such as "you are alice; ", or "" if the servers do not
// respond in time.
func (s *shell) describeIdentity() string {
	if s.client == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), identityMax)
	defer cancel()
	switch who, err := s.client.WhoAmI(ctx); {
	case err != nil:
		return ""
	case who.User == "":
		return "you are not logged in; "
	default:
		return "you are " + who.User + "; "
	}
}
