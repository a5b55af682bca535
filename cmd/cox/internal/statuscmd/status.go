package statuscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

func StatusVerb() *command.Verb {
	return &command.Verb{
		Name:    "status",
		Options: []parse.Option{parse.Flag("", "timing", "show memory, fsync times and round trips (default on a terminal)")},
		Group:   "Session",
		Summary: "show cluster health and the state of each server",
		Details: `Lists each problem with its duration and a suggested fix. Needs one reachable server, not a quorum.
cox status exits with status 1 if there are problems.

  status
  status --json`,
		Run: runStatus,
	}
}

// statusRetry is the delay between the status command's attempts to connect when
// --waitforconnection is set.
const statusRetry = 200 * time.Millisecond

func runStatus(c *command.Call) error {
	cluster, err := client.Health(c.Ctx, c.Endpoint().Config())
	for c.Endpoint().Patient && onlyRefused(err) && sleep.For(c.Ctx, statusRetry) == nil {
		cluster, err = client.Health(c.Ctx, c.Endpoint().Config())
	}
	if err != nil {
		if errors.Is(err, client.ErrAuthFailed) {
			return err
		}
		return &endpoint.OpenError{Cause: err, Reached: !onlyRefused(err), Ended: context.Cause(c.Ctx)}
	}
	if len(cluster.Problems) > 0 {
		c.SetStatus(command.ExitFailed)
	}
	return c.Print(&clusterAnswer{cluster, c.Has("timing")})
}

// onlyRefused reports whether err is a dial error in which no server accepted a connection.
func onlyRefused(err error) bool {
	dial, ok := errors.AsType[*client.DialError](err)
	return ok && !slices.ContainsFunc(dial.Attempts, func(a client.Attempt) bool { return !endpoint.IsDialError(a.Err) })
}

type clusterAnswer struct {
	*health.Cluster
	timing bool
}

// PrintText implements [render.Answer].
func (a *clusterAnswer) PrintText(o *render.Output) {
	now := time.Now()
	open := slices.IndexFunc(a.Servers, func(s health.Server) bool { return s.Report != nil && s.Report.OpenToAll != "" })
	switch {
	case len(a.Problems) > 0:
	case a.Migration != nil && !a.Migration.Serving:
		o.Printf("The cluster does not serve clients in this migration phase.\n")
	case slices.ContainsFunc(a.Notices, func(p health.Problem) bool {
		return p.Code == health.QuotaReached || p.Code == health.AllowanceExceeded
	}):
		o.Printf("The servers are healthy, but some clients have reached a limit.\n")
	case slices.ContainsFunc(a.Notices, needsRenewal):
		o.Printf("The servers are healthy, but some clients need new credentials.\n")
	case open >= 0:
		o.Printf("The servers are healthy, but the cluster does not require logins.\n")
	default:
		o.Printf("All is well.\n")
	}
	for _, p := range slices.Concat(a.Problems, a.Notices) {
		o.PrintSentence("%s, for %s", p.Attributed(), health.Lasted(now.Sub(p.Since)))
		o.PrintSentence("    %s", p.Do)
	}
	if open >= 0 {
		o.PrintSentence("server %d: %s", a.Servers[open].ID, a.Servers[open].Report.OpenToAll)
	}
	if a.Raise != nil {
		o.PrintSentence("%s", a.Raise)
	}
	if m := a.Migration; m != nil {
		o.PrintSentence("ZooKeeper migration: %s", m.String())
		if m.Next != "" {
			o.PrintSentence("    next: %s", m.Next)
		}
	}
	o.Printf("\n")
	rows := [][]string{{"server", "role", "state", "behind", "free disk", "sessions", "release", "raft address"}}
	for i := range a.Servers {
		s := &a.Servers[i]
		row := []string{strconv.FormatUint(s.ID, 10), s.Role, serverState(s), "", "", "", cmp.Or(s.Release, "?"), s.RaftAddr}
		if r := s.Report; r != nil {
			row[3], row[4], row[5] = strconv.FormatUint(s.Behind, 10), render.BinaryBytes(r.FreeDisk), strconv.Itoa(r.Sessions)
		}
		rows = append(rows, row)
	}
	o.PrintTable("", rows)
	if !a.timing && !o.Terminal {
		return // scripts expect the output to end with the table
	}
	o.Printf("\n")
	for _, s := range a.Servers {
		// Show memory only on a terminal, because scripts expect one line per server here.
		if o.Terminal && s.Report != nil && s.Report.DataBytes > 0 {
			o.PrintSentence("server %d: %s", s.ID, memoryText(s.Report))
		}
	}
	for _, s := range a.Servers {
		if s.Report != nil && s.Report.Timing != nil {
			o.PrintSentence("server %d: %s", s.ID, s.Report.Timing.String())
		}
	}
}

func needsRenewal(p health.Problem) bool {
	return p.Code == health.TokenExpires || p.Code == health.ClientCertificateExpires
}

func memoryText(r *health.Report) string {
	limit := "no limit"
	if r.MemoryLimit > 0 {
		limit = "limit " + render.BinaryBytes(r.MemoryLimit)
	}
	return fmt.Sprintf("memory for nodes %s, for clients %s, %s", render.BinaryBytes(uint64(r.DataBytes)), render.BinaryBytes(uint64(r.ClientBytes)), limit)
}

func serverState(s *health.Server) string {
	switch {
	case !s.Answers:
		return "does not answer"
	case s.Starting:
		return "not ready"
	case s.Report == nil:
		return "answers" // but sent no report
	case !s.Report.Ready:
		return "not ready"
	}
	return "ready"
}
