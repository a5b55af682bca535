package servertest_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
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
		c := servertest.StartVirtual(t, 3, func(cfg *server.Config) { cfg.Log = &log })
		c.Drain(c.Leader())
		if got := warnings.String(); got != "" {
			t.Errorf("the log has\n%s", got)
		}
	})
}

func TestSessionExpiryIsCountedAndLogged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		out := new(lines)
		log := zerolog.New(out)
		c := servertest.StartVirtual(t, 1, func(cfg *server.Config) { cfg.Log = &log })
		expect := func(counted, logged int) {
			t.Helper()
			var metrics strings.Builder
			c.Server(0).WriteMetrics(&metrics)
			if !strings.Contains(metrics.String(), fmt.Sprintf("coxswain_sessions_expired_total %d\n", counted)) {
				t.Errorf("want %d expired sessions in\n%s", counted, &metrics)
			}
			if strings.Count(out.String(), "session expired;") != logged {
				t.Errorf("want %d expired sessions in\n%s", logged, out)
			}
		}
		expire := func(paths ...string) client.SessionID {
			owner := c.Client(t)
			for _, path := range paths {
				created(t, owner, path, "", client.Ephemeral())
			}
			id := owner.Session().ID
			c.ExpireSession(id)
			return id
		}
		closing := c.Client(t)
		created(t, closing, "/closed", "", client.Ephemeral())
		if err := closing.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		expire()
		expect(1, 0)

		id := expire("/a", "/b")
		expect(2, 1)
		if want := fmt.Sprintf(`"session":"%v","nodes":2,"first_path":"/a","zxid":"0x`, id); !strings.Contains(out.String(), want) {
			t.Errorf("want %s in\n%s", want, out)
		}

		c.Kill(0)
		c.Run(0)
		c.WaitReady(0)
		expect(0, 1)

		for range 25 {
			expire("/a")
		}
		expect(25, 1+20)
	})
}

func TestBackupWithoutQuorumSuggestsExport(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := servertest.StartVirtual(t, 3)
		c.Kill(1)
		c.Kill(2)
		if err := c.Server(0).Backup(t.Context(), io.Discard); err == nil || !strings.Contains(err.Error(), "cox -r export /") {
			t.Errorf("got %v", err)
		}
	})
}
