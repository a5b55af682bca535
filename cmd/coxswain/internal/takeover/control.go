package takeover

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path/filepath"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zookeeper"
	"github.com/coxswain-io/coxswain/internal/migration"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/admin"
	"github.com/coxswain-io/coxswain/server/consensus"
	"github.com/coxswain-io/coxswain/wire"
)

// ControlPath is the prefix of the agent's requests on the admin socket.
const ControlPath = "/migration/"

// view is the migration as one agent sees it.
type view struct {
	migration.State
	DataDir    string // of its ZooKeeper member
	HoldsPorts bool
	Servers    int // in the cluster
}

// Handler serves an [Operator]. It checks no permissions. A nil agent rejects every request.
func (a *Agent) Handler(s *server.Server) http.Handler {
	mux := http.NewServeMux()
	handle := func(method, name string, serve func(context.Context, io.Reader) (any, error)) {
		mux.HandleFunc(method+" "+ControlPath+name, func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithTimeout(r.Context(), commitTimeout)
			defer cancel()
			var result any
			err := a.unavailable()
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
	handle(http.MethodGet, "state", func(context.Context, io.Reader) (any, error) {
		st, err := s.CurrentMigration()
		if err != nil {
			return nil, err
		}
		dir, err := filepath.Abs(a.local.DataDir)
		status := s.Status()
		servers := len(status.Members) + len(status.Joining) + len(status.Observers)
		return view{State: st, Servers: servers, DataDir: dir, HoldsPorts: a.holdsPorts.Load()}, err
	})
	handle(http.MethodPost, "command", func(ctx context.Context, body io.Reader) (any, error) { return commit(ctx, s, body) })
	handle(http.MethodPost, "marker", func(ctx context.Context, _ io.Reader) (any, error) {
		socket, err := a.prober.dial(ctx)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { socket.Close() })
		return zookeeper.Mark(socket)
	})
	return mux
}

func (a *Agent) unavailable() error {
	switch {
	case a == nil:
		return errors.New("this server was not started with --take-over")
	case !a.begun.Load():
		return errors.New("the server is starting, or waiting for a quorum")
	}
	return nil
}

// commit applies an encoded command. The refusal is empty if it succeeded.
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
