package takeover

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path/filepath"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/ports/admin"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/wire"
)

// ControlPath is the URL path prefix under which the agent serves requests on the admin socket.
const ControlPath = "/migration/"

// A view is the migration state together with what one agent knows about its local ZooKeeper
// member.
type view struct {
	migration.State
	Local      zoocfg.Server // with absolute paths
	MyID       string        // content of the myid file, or the error from reading it
	HoldsPorts bool
	Servers    int // number of servers in the cluster
	Settings   zoocfg.Settings
}

// Handler returns the HTTP handler that serves an [Operator]'s requests. It checks no permissions.
// If a is nil, the handler rejects every request.
func (a *Agent) Handler(s *server.Server) http.Handler {
	mux := http.NewServeMux()
	handle := func(method, name string, serve func(context.Context, io.Reader) (any, error)) {
		mux.HandleFunc(method+" "+ControlPath+name, func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithTimeout(r.Context(), commitTimeout)
			defer cancel()
			var result any
			err := a.unavailable(s)
			if err == nil {
				result, err = serve(ctx, http.MaxBytesReader(w, r.Body, consensus.CommandBytesMax))
			}
			if err != nil {
				w.WriteHeader(http.StatusServiceUnavailable)
				result = admin.Failure{Error: err.Error()}
			}
			_ = json.NewEncoder(w).Encode(result) // fails only if the client has disconnected
		})
	}
	handle(http.MethodGet, "state", func(ctx context.Context, _ io.Reader) (any, error) { return a.view(ctx, s) })
	handle(http.MethodPost, "command", func(ctx context.Context, body io.Reader) (any, error) { return commit(ctx, s, body) })
	handle(http.MethodPost, "quota", func(ctx context.Context, body io.Reader) (any, error) { return nil, addQuota(ctx, s, body) })
	handle(http.MethodPost, "marker", func(ctx context.Context, _ io.Reader) (any, error) { return a.prober.mark(ctx) })
	handle(http.MethodGet, "srvr", func(ctx context.Context, _ io.Reader) (any, error) { return a.prober.word(ctx, "srvr") })
	return mux
}

func (a *Agent) unavailable(s *server.Server) error {
	switch {
	case a == nil:
		return errors.New("this server was not started with --take-over")
	case a.state(s).Phase == migration.None:
		return errors.New("the server is starting, or waiting for a quorum")
	}
	return nil
}

func (a *Agent) view(ctx context.Context, s *server.Server) (v view, err error) {
	if v.State, err = s.CurrentMigration(ctx); err != nil {
		return v, err
	}
	status := s.Status()
	v.Local, v.HoldsPorts, v.Servers = *a.local, a.holdsPorts.Load(), len(status.Members)+len(status.Joining)+len(status.Observers)
	v.Settings = *a.settings
	if myid, err := zoocfg.ReadMyID(a.local.DataDir); err != nil {
		v.MyID = err.Error()
	} else {
		v.MyID = myid.String()
	}
	if v.Local.DataDir, err = filepath.Abs(a.local.DataDir); err == nil {
		v.Local.LogDir, err = filepath.Abs(a.local.LogDir)
	}
	return v, err
}

// commit decodes a migration command from body and commits it to the cluster. If the state machine
// rejects the command, commit returns the reason as a Refusal and a nil error.
func commit(ctx context.Context, s *server.Server, body io.Reader) (migration.Refusal, error) {
	encoded, err := io.ReadAll(body)
	if err != nil {
		return "", err
	}
	d := wire.NewDecoder(encoded)
	c := migration.DecodeCommand(&d)
	if err := d.End(); err != nil {
		return "", err
	}
	err = s.Migrate(ctx, c)
	if refusal, ok := errors.AsType[migration.Refusal](err); ok {
		return refusal, nil
	}
	return "", err
}
