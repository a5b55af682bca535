package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
)

// Errors that are hard to cause with a real server are built as the client documents them.
func TestDescribe(t *testing.T) {
	expired := client.ErrSessionExpired.(client.Code)
	timeout := context.DeadlineExceeded
	down := &client.DialError{Attempts: []client.Attempt{{Server: "a:1", Addr: "10.0.0.1:1", Err: errors.New("connection refused")}}}
	tests := []struct {
		err        error
		name       string
		want, hint string
	}{
		{&client.Error{Code: expired, Op: "get", Path: "/a"}, "SessionExpired",
			"session expired: its ephemeral nodes and watches are gone", "connect opens a new session"},
		{fmt.Errorf("the watch: %w", client.ErrSessionExpired), "SessionExpired",
			"session expired: its ephemeral nodes and watches are gone", "connect opens a new session"},
		{&client.Error{Code: client.ErrNoQuorum.(client.Code), Op: "get", Path: "/a", Detail: "wait"}, "NoQuorum", "no quorum: /a (wait)", ""},
		{&client.WaitError{Op: "get", Path: "/a", Cause: timeout, State: client.Connected}, "Timeout", "timed out waiting for a:1", "raise --timeout"},
		{&client.WaitError{Op: "get", Path: "/a", Cause: timeout, State: client.Suspended, Last: down}, "Timeout",
			"timed out: the session is suspended, a:1: connection refused", "majority"},
		{&client.WaitError{Op: "get", Path: "/a", Cause: context.Canceled, State: client.Connected}, "Interrupted", "interrupted", ""},
		{&endpoint.OpenError{Cause: down, Reached: true}, "Unreachable", "no usable server: a:1: connection refused", ""},
		{&endpoint.OpenError{Cause: &client.DialError{Attempts: []client.Attempt{{Server: "db:1", Err: &net.DNSError{Err: "no such host", Name: "db"}}}}},
			"Unreachable", "no server reachable: db:1: the name cannot be resolved (no such host)", "COXSWAIN_SERVERS"},
		{&endpoint.OpenError{Cause: timeout}, "Unreachable", "no server reachable: a:1: timed out", "COXSWAIN_SERVERS"},
		{&client.Error{Code: client.ErrNoSpace.(client.Code), Op: "multi"}, "NoSpace",
			"no space: the cluster rejects writes that add data", "low on disk space or memory"},
		{client.ErrClosed, "Closed", "client closed", ""},
		{errors.New("disk on fire"), "Failed", "disk on fire", ""},
	}
	for _, tt := range tests {
		s := &shell{mode: interactive, Endpoint: endpoint.Endpoint{Servers: []string{"a:1"}}}
		s.Connected("a:1")
		f := s.describe(tt.err)
		if f.Name != tt.name || f.Message != tt.want || !strings.Contains(f.Hint, tt.hint) || f.Exit != ExitFailed {
			t.Errorf("%v:\ngot  %+v\nwant %s: %s", tt.err, f, tt.name, tt.want)
		}
	}
}
