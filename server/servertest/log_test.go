package servertest_test

import (
	"bytes"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// lines is a log in memory.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// A cluster that starts as it should, elects a leader and then another one warns of nothing.
func TestAHealthyStartWarnsOfNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		warnings := new(lines)
		log := zerolog.New(warnings).Level(zerolog.WarnLevel)
		c := servertest.StartVirtual(t, 3, servertest.WithNewestLevel(), func(cfg *server.Config) { cfg.Log = &log })
		c.Drain(c.Leader())
		if got := warnings.String(); got != "" {
			t.Errorf("the log has\n%s", got)
		}
	})
}
