package server

import (
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

func TestAServerThatIsBehindGetsNoVote(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		s.problems.Begin(health.Problem{Code: health.MemberBehind, Server: 2, Since: time.Now(), What: "server 2 is behind by 7 entries", Do: "wait"})
		if err := s.PromoteObserver(t.Context(), 2); err == nil || !strings.Contains(err.Error(), "server 2 cannot be promoted yet: server 2 is behind by 7 entries") {
			t.Errorf("got %v", err)
		}
	})
}
