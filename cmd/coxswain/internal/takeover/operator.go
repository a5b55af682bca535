package takeover

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/core/migration"
)

// An Operator runs one of the "coxswain zookeeper" commands on the machine of a ZooKeeper member.
type Operator struct {
	Local *zoocfg.Server
	// Reread loads the ZooKeeper configuration again and returns the current equivalent of Local.
	Reread func() (*zoocfg.Server, error)
	Audit  Audit
	// Do sends a request to the local server's admin socket, and fails unless the status is 200.
	Do func(*http.Request) (*http.Response, error)
	// Print shows a line, and Progress a transient status.
	Print, Progress func(string)

	printed string
}

// unavailable is a failure to reach the cluster. Long-running commands retry after it.
type unavailable struct{ error }

func transient(err error) bool {
	return errors.As(err, new(unavailable)) || errors.Is(err, migration.ErrOutdated)
}

// say prints a line, unless it repeats the previous one.
func (o *Operator) say(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); line != o.printed {
		o.printed = line
		o.Print(line)
	}
}

func (o *Operator) sayNext(v *view) {
	o.say("Phase: %s. Next: %s", v.Phase, cmp.Or(v.NextStep(), "nothing; the take-over is complete"))
}

// request sends a request to the local server's admin socket and passes the response body to read.
// It sends a GET if body is nil, and a POST otherwise.
func (o *Operator) request(ctx context.Context, path string, body []byte, read func(io.Reader) error) error {
	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://coxswain"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := o.Do(request)
	if err != nil {
		return unavailable{err}
	}
	defer response.Body.Close()
	if err := read(response.Body); err != nil {
		return unavailable{err}
	}
	return nil
}

func into(result any) func(io.Reader) error {
	return func(r io.Reader) error { return json.NewDecoder(r).Decode(result) }
}

// view returns the current state, after checking that the server belongs to the local member.
func (o *Operator) view(ctx context.Context) (*view, error) {
	v := new(view)
	if err := o.request(ctx, ControlPath+"state", nil, into(v)); err != nil {
		return nil, err
	}
	if z := &v.Local; !sameDir(z.DataDir, o.Local.DataDir) || !sameDir(z.LogDir, o.Local.LogDir) || z.Addr != o.Local.Addr || z.SecureAddr != o.Local.SecureAddr {
		return nil, fmt.Errorf("the server runs beside the ZooKeeper at %s with data in %q and logs in %q; check zoo.cfg and --data-dir",
			cmp.Or(z.Addr, z.SecureAddr), z.DataDir, z.LogDir)
	}
	return v, nil
}

// Settings returns the local server's settings.
func (o *Operator) Settings(ctx context.Context) (*zoocfg.Settings, error) {
	v, err := o.view(ctx)
	if err != nil {
		return nil, err
	}
	return &v.Settings, nil
}

// srvr returns the local ZooKeeper member's response to the four-letter command srvr.
func (o *Operator) srvr(ctx context.Context) (response string, _ error) {
	err := o.request(ctx, ControlPath+"srvr", nil, into(&response))
	return response, err
}

// commit commits c on the condition that the migration state is still that of v, and then updates v
// to match.
func (o *Operator) commit(ctx context.Context, v *view, c migration.Command) error {
	c.ID, c.Version = newID(), v.Version
	var refusal migration.Refusal
	if err := o.request(ctx, ControlPath+"command", c.AppendTo(nil), into(&refusal)); err != nil {
		return err
	}
	if refusal != "" {
		return refusal
	}
	v.State = v.Next(&c, 0)
	return nil
}

// withView calls f with the current migration state. It retries with a fresh state for as long as f
// fails with migration.ErrOutdated.
func (o *Operator) withView(ctx context.Context, f func(*view) error) error {
	for {
		v, err := o.view(ctx)
		if err == nil {
			err = f(v)
		}
		if !errors.Is(err, migration.ErrOutdated) {
			return err
		}
	}
}

// repeat calls step with the current state until step reports done. After it has reached the server
// once, it retries through restarts and elections.
func (o *Operator) repeat(ctx context.Context, step func(*view) (done bool, err error)) error {
	for reached := false; ; {
		done, interval := false, routineEvery
		v, err := o.view(ctx)
		if err == nil {
			reached, interval = true, pollInterval(&v.State)
			done, err = step(v)
		}
		switch {
		case err == nil && done, err != nil && !(reached && transient(err)):
			return err
		case errors.As(err, new(unavailable)) && ctx.Err() == nil:
			o.say("Retrying: %v", err)
			interval = routineEvery
		}
		if err := sleep.For(ctx, interval); err != nil {
			return err
		}
	}
}

// unreachable returns a predicate that matches the ZooKeeper members whose coxswain server does not
// respond, or has never reported on them.
func (o *Operator) unreachable(ctx context.Context) (func(migration.Member) bool, error) {
	var cluster health.Cluster
	err := o.request(ctx, "/cluster", nil, into(&cluster))
	return func(m migration.Member) bool {
		return !slices.ContainsFunc(cluster.Servers, func(s health.Server) bool { return s.ID == m.Server && s.Answers })
	}, err
}

// checkConfig rereads ZooKeeper's configuration and fails if it now rules out the take-over. A
// rolling restart can change the ensemble without leaving a trace in the transaction log.
func (o *Operator) checkConfig(v *view) error {
	local, err := o.Reread()
	if err != nil {
		return err
	}
	return checkConfig(local, &v.State)
}

func count[T any](list []T, match func(T) bool) (n int) {
	for _, v := range list {
		if match(v) {
			n++
		}
	}
	return n
}
