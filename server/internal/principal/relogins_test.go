package principal

import (
	"testing"

	"github.com/coxswain-io/coxswain/session"
)

func TestNoticePrecedesExpiry(t *testing.T) {
	for aware, want := range map[bool]session.Mono{true: 2000, false: 4000} {
		p := relogin{aware: aware}
		for attempt := range session.Attempt(2) { // each attachment gets its own notice
			var expiries []session.Mono
			for now := session.Mono(0); now < 6000; now += 100 {
				if p.giveNotice(session.Info{TimeoutMS: 6000, Attempt: attempt + 1}, 100) {
					expiries = append(expiries, now)
				}
			}
			if len(expiries) != 1 || expiries[0] != want {
				t.Errorf("aware %v, attempt %d: expired at %v, want once at %d", aware, attempt+1, expiries, want)
			}
		}
	}
}
