package admin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"

	"github.com/coxswain-io/coxswain/server"
)

// socketName is the socket's name in the data directory.
const socketName = "admin.sock"

// socketPathMax is the maximum length of a unix socket's path, in bytes. It is the lowest limit
// among the supported systems: 104 bytes including the terminating zero. Linux allows 108.
const socketPathMax = 103

// ErrPathTooLong is returned by [ListenSocket] and [SocketPath] if the absolute path of the data directory is too long for a socket in
// it.
var ErrPathTooLong = errors.New("the absolute path of the data directory is too long for a unix socket")

// SocketPath returns the path of the admin socket in a data directory.
func SocketPath(dataDir string) (string, error) {
	path, err := filepath.Abs(filepath.Join(dataDir, socketName))
	if err != nil {
		return "", err
	}
	if len(path) > socketPathMax {
		return path, fmt.Errorf("%s has %d bytes, the limit is %d: %w", path, len(path), socketPathMax, ErrPathTooLong)
	}
	return path, nil
}

// ListenSocket listens on a unix socket in the data directory, which only the server's user can
// open. The caller must have locked the directory, because ListenSocket removes any socket left by
// an earlier process. The server is reported as starting until [Listener.Control] is called.
func ListenSocket(dataDir string) (*Listener, error) {
	path, err := SocketPath(dataDir)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot remove the stale admin socket: %w", err)
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("admin socket: %w", err)
	}
	// Restrict the socket to its owner. Until then, only the umask and the directory's permissions
	// protect it.
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return start(listener), nil
}

// Control makes l, which must come from [ListenSocket], serve [ControlHandler] from now on, and pass
// the requests that match pattern to h. reload handles POST /reload.
func (l *Listener) Control(s *server.Server, reload func() (Reloaded, error), pattern string, h http.Handler) {
	mux := ControlHandler(s)
	mux.HandleFunc("POST /reload", func(w http.ResponseWriter, _ *http.Request) {
		if done, err := reload(); err != nil {
			replyJSON(w, http.StatusConflict, Failure{err.Error()})
		} else {
			replyJSON(w, http.StatusOK, done)
		}
	})
	mux.Handle(pattern, h)
	l.serve.Store(handler{mux})
}

// Reloaded is the result of reloading a server's settings.
type Reloaded struct {
	Changed []string `json:"changed"` // changed settings that have taken effect
	Restart []string `json:"restart"` // changed settings that need a restart
	TLS     bool     `json:"tls"`     // the TLS files were reloaded
}

// Failure is the JSON response to a change that failed or timed out.
type Failure struct {
	Error string `json:"error"`
}

// ControlHandler serves the status and backups of s, and changes to its cluster's membership and
// leader. It checks no permissions, so serve it only on a protected socket. A successful change
// returns the server's new status.
func ControlHandler(s *server.Server) *http.ServeMux {
	mux := condition(s)
	mux.HandleFunc("GET /backup", backupHandler(s))
	mux.HandleFunc("POST /members/add", change(s, "id", s.AddMember))
	mux.HandleFunc("POST /members/add-observer", change(s, "id", s.AddObserver))
	mux.HandleFunc("POST /members/promote", change(s, "id", func(ctx context.Context, id uint64, _ string) error { return s.PromoteObserver(ctx, id) }))
	mux.HandleFunc("POST /members/update", change(s, "id", s.UpdateMember))
	mux.HandleFunc("POST /members/remove", change(s, "id", func(ctx context.Context, id uint64, _ string) error { return s.RemoveMember(ctx, id) }))
	mux.HandleFunc("POST /transfer-leader", change(s, "to", func(ctx context.Context, to uint64, _ string) error { return s.TransferLeader(ctx, to) }))
	mux.HandleFunc("POST /members/level", change(s, "to", func(ctx context.Context, to uint64, _ string) error { return s.RaiseLevel(ctx, to) }))
	mux.HandleFunc("POST /members/level/hold", act(s, func(ctx context.Context, _ *http.Request) error { return s.HoldLevel(ctx) }))
	mux.HandleFunc("GET /members/levels", func(w http.ResponseWriter, r *http.Request) {
		replyJSON(w, http.StatusOK, s.Levels(r.Context()))
	})
	return mux
}

// badRequest is the error for a malformed request.
type badRequest struct{ error }

func number(r *http.Request, name string) (uint64, error) {
	text := r.URL.Query().Get(name)
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n == 0 {
		return 0, badRequest{fmt.Errorf("%s=%q: want a positive number", name, text)}
	}
	return n, nil
}

// change returns a handler that calls do with the numeric query parameter name and the parameter
// addr. It responds with 200 and the server's status on success, 400 for a malformed request, 503
// on a timeout, and 409 if the server refuses.
func change(s *server.Server, name string, do func(ctx context.Context, n uint64, addr string) error) http.HandlerFunc {
	return act(s, func(ctx context.Context, r *http.Request) error {
		n, err := number(r, name)
		if err != nil {
			return err
		}
		return do(ctx, n, r.URL.Query().Get("addr"))
	})
}

// act returns a handler that calls do, and responds with the server's status or the error.
func act(s *server.Server, do func(context.Context, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
		defer cancel()
		err := do(ctx, r)
		var bad badRequest
		switch {
		case err == nil:
			replyJSON(w, http.StatusOK, s.Status())
		case errors.As(err, &bad):
			replyJSON(w, http.StatusBadRequest, Failure{err.Error()})
		case errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled):
			replyJSON(w, http.StatusServiceUnavailable, Failure{err.Error()})
		default:
			replyJSON(w, http.StatusConflict, Failure{err.Error()})
		}
	}
}
