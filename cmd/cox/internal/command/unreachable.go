package command

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// describeWaitError describes a request that timed out or was interrupted before its response
// arrived.
func (s *shell) describeWaitError(e *client.WaitError) render.Failure {
	f := render.Failure{Name: "Timeout", Exit: ExitFailed, TimedOut: true}
	switch {
	case errors.Is(e.Cause, context.Canceled):
		f = s.describeInterruption()
	case e.State == client.Connected:
		f.Message = "timed out waiting for " + s.Server()
		f.Hint = "the server is reachable; check that the cluster has a quorum, or raise --timeout"
	default:
		f.Message = "timed out: the session is " + e.State.String()
		if reasons := describeAttempts(e.Last); reasons != "" {
			f.Message += ", " + reasons
		}
		f.Hint = "check that a majority of servers is running, or raise --timeout"
	}
	f.Path = e.Path
	if !client.NotApplied(e) {
		f.Message += "; the write may still be applied while the session is open"
	}
	return f
}

// describeOpenError describes a failure to open a session, with a hint about the likely cause.
func (s *shell) describeOpenError(e *endpoint.OpenError) render.Failure {
	if errors.Is(e.Ended, context.Canceled) {
		return s.describeInterruption()
	}
	if errors.Is(e.Cause, client.ErrAuthFailed) {
		return s.describeFailedLogin(e.Cause)
	}
	// The session stored in --session-file has expired.
	if errors.Is(e.Cause, client.ErrSessionExpired) {
		f := s.describeServerError(&client.Error{Code: client.ErrSessionExpired.(client.Code)})
		f.Hint = "cox session create opens another"
		return f
	}
	reasons := describeAttempts(e.Cause)
	if reasons == "" && e.Ended == nil && !errors.Is(e.Cause, context.DeadlineExceeded) {
		// No server was contacted, so the configuration is invalid.
		return render.Failure{Name: "Usage", Message: e.Cause.Error(), Exit: ExitUsage}
	}
	timedOut := reasons == "" || anyTimeout(e.Cause)
	if reasons == "" {
		reasons = strings.Join(s.Servers, ", ") + ": timed out"
	}
	f := render.Failure{Name: "Unreachable", Message: "no usable server: " + reasons, Exit: ExitFailed, TimedOut: timedOut}
	switch {
	case !e.Reached:
		f.Message = "no server reachable: " + reasons
		f.Hint = "is coxswain serve running there? -s HOST:PORT,… or COXSWAIN_SERVERS selects other servers"
	case errors.Is(e.Cause, client.ErrTooMany):
		f.Hint = "cox sessions --level stale needs no session, and shows who has them"
	case errors.Is(e.Cause, client.ErrNoQuorum) || onlyTimeouts(e.Cause):
		f.Name, f.Message = "NoQuorum", "no quorum: a server accepts connections but cannot open a session: "+reasons
		f.Hint = "check that a majority of servers is running and connected; reads with --level stale work without a quorum"
	}
	return f
}

// describeFailedLogin describes an authentication failure, at login or after a revocation.
func (s *shell) describeFailedLogin(err error) render.Failure {
	f := render.Failure{Code: int32(client.ErrAuthFailed.(client.Code)), Name: "AuthFailed", Message: err.Error(), Exit: ExitFailed}
	if s.Login.User == "" && s.Login.Token.IsZero() {
		f.Hint = s.howToLogIn()
	} else if s.Login.Doubt != "" {
		f.Hint = "check " + s.Login.PasswordFile + ": " + s.Login.Doubt
	}
	return f
}

func (s *shell) howToLogIn() string {
	if s.mode == interactive {
		return "login NAME opens a session as a user"
	}
	return "cox --user NAME … logs in"
}

// onlyTimeouts reports whether every server that accepted a connection then timed out, as servers
// without a quorum do.
func onlyTimeouts(err error) bool {
	dial, ok := errors.AsType[*client.DialError](err)
	if !ok {
		return errors.Is(err, context.DeadlineExceeded)
	}
	return !slices.ContainsFunc(dial.Attempts, func(a client.Attempt) bool {
		return !endpoint.IsDialError(a.Err) && !isTimeout(a.Err)
	})
}

// anyTimeout reports whether any connection attempt in err timed out.
func anyTimeout(err error) bool {
	dial, ok := errors.AsType[*client.DialError](err)
	return ok && slices.ContainsFunc(dial.Attempts, func(a client.Attempt) bool { return isTimeout(a.Err) })
}

func isTimeout(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout()
}

// describeAttempts lists the addresses that were tried, each with its error. It returns "" if err has none.
func describeAttempts(err error) string {
	dial, ok := errors.AsType[*client.DialError](err)
	if !ok {
		return ""
	}
	var all []string
	for _, a := range dial.Attempts {
		all = append(all, a.Server+": "+describeDialError(a.Err))
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), "; ")
}

// describeDialError describes err without the address, which the caller prints before it.
func describeDialError(err error) string {
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return "the name cannot be resolved (" + dns.Err + ")"
	}
	if isTimeout(err) {
		return "timed out"
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Err != nil {
		return strings.TrimPrefix(op.Err.Error(), "connect: ")
	}
	return err.Error()
}
