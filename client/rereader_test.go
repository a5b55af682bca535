package client

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRereaderDoesNotWaitForAStalledFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stall = 10 * time.Second
		reads := 0
		r := newRereader(0, nil, func() (int, bool) {
			reads++
			time.Sleep(stall) // virtual
			return reads, true
		})
		for _, step := range []struct {
			name string
			get  func() int
			want int
			wait time.Duration
		}{
			{"the first connection", r.value, 1, stall},
			{"a reconnection", r.value, 1, rereadWait},
			{"another during the same read", r.value, 1, 0},
			{"a rejected login", func() int { return r.within(rereadWaitMax) }, 2, stall - rereadWait},
		} {
			began := time.Now()
			if got := step.get(); got != step.want || time.Since(began) != step.wait {
				t.Errorf("%s got read %d after %v, want %d after %v", step.name, got, time.Since(began), step.want, step.wait)
			}
		}
	})
}

func TestRejectedSecretFallsBackWithoutWaitingForItsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next, recovered := NewSecret("next"), make(chan struct{})
		defer close(recovered)
		c := &core{logins: logins{sent: next, accepted: NewSecret("accepted")}}
		c.cfg.secret = newRereader(next, nil, func() (Secret, bool) {
			<-recovered
			return next, true
		})
		c.cfg.secret.used.Store(true)
		began := time.Now()
		c.loginFailed(ErrAuthFailed)
		if waited := time.Since(began); waited > rereadWait {
			t.Errorf("waited %v although the accepted secret remains", waited)
		}
	})
}
