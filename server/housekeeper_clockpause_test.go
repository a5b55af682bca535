package server

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/wire"
)

// TestNoSessionExpiresWhileItsServerIsBusyWithOthers: a server starts anew and takes five times as long as the sessions' timeout to
// attach them all. None expires before it is its turn.
func TestNoSessionExpiresWhileItsServerIsBusyWithOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const sessions, perLook, lookMS, timeoutMS = 300, 15, 500, 2_000
		dir, clock := t.TempDir(), newHandClock()
		manual := func(c *Config) { c.Clock = clock }
		first := startIn(t, dir, manual)
		var opened []wire.Welcome
		for range sessions {
			p := connect(t, first)
			opened = append(opened, p.hello(wire.Hello{TimeoutMS: timeoutMS, Attempt: 1}))
			p.socket.Close()
		}
		if err := first.Close(); err != nil {
			t.Fatal(err)
		}
		second := startIn(t, dir, manual)
		for i, w := range opened {
			if i%perLook == 0 {
				clock.pass(lookMS * time.Millisecond)
			}
			p := connect(t, second)
			if w := p.hello(wire.Hello{SessionID: w.SessionID, Password: w.Password, Attempt: 2}); w.Code != wire.CodeOK {
				t.Fatalf("session %d of %d, %d ms after the start: %s: %s", i+1, sessions, i/perLook*lookMS, w.Code.Name(), w.Detail)
			}
			p.socket.Close()
		}
	})
}
