package command

import (
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
)

// The prompt names a server and the path that all others are relative to, also with -r, which needs no session.
func TestPrompt(t *testing.T) {
	s := &shell{Endpoint: endpoint.Endpoint{Servers: []string{"a:1", "b:1"}, Root: "/app"}}
	if got := s.prompt(); got != "cox (not connected)> " {
		t.Errorf("without a session: %q", got)
	}
	s.stale = true
	if got := s.prompt(); got != "cox a:1/app> " {
		t.Errorf("with -r: %q", got)
	}
}
