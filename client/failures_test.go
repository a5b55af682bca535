package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client/internal/conn"
	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/network/addr"
	"github.com/coxswain-io/coxswain/wire"
)

// A condition is how one server treats a client.
type condition string

const (
	serving            condition = "serving"
	refusing           condition = "refusing"
	silent             condition = "silent"
	frozen             condition = "frozen" // accepts connections, but does not respond
	atLimit            condition = "at its limit"
	badAddress         condition = "bad address"
	otherVersion       condition = "other version"
	otherCluster       condition = "other cluster"
	certificateExpired condition = "certificate expired"
)

var dialErrors = map[condition]error{
	refusing:           errRefused,
	silent:             context.DeadlineExceeded,
	atLimit:            &machine.Rejection{Code: wire.CodeTooMany},
	badAddress:         &addr.Error{Problem: "invalid port"},
	otherVersion:       &machine.Rejection{Code: wire.CodeVersionMismatch},
	certificateExpired: conn.ErrCertificateExpired,
}

// A mix holds the conditions of the servers in mixAddrs.
type mix []condition

var mixAddrs = []string{"a:1", "b:1", "c:1"}

// forEachMix runs f in a bubble for every choice of three conditions, each in a random order.
func forEachMix(t *testing.T, all []condition, f func(*testing.T, mix)) {
	chance := rand.New(rand.NewPCG(1, 1))
	for i := range all {
		for j := range i + 1 {
			for k := range j + 1 {
				m := mix{all[i], all[j], all[k]}
				chance.Shuffle(len(m), func(a, b int) { m[a], m[b] = m[b], m[a] })
				t.Run(fmt.Sprint(m), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t, m) }) })
			}
		}
	}
}

func (m mix) count(conditions ...condition) (n int) {
	for _, c := range m {
		if slices.Contains(conditions, c) {
			n++
		}
	}
	return n
}

func (m mix) impose(s *service) {
	of := func(server string) condition { return m[slices.Index(mixAddrs, server)] }
	s.script(func() {
		s.onDial = func(server string) error { return dialErrors[of(server)] }
		s.onHello = func(server string, _ *wire.Hello) answer {
			if of(server) == frozen {
				return ignore
			}
			return proceed
		}
		s.others = map[string]wire.Cluster{}
		for _, server := range mixAddrs {
			if of(server) == otherCluster {
				s.others[server] = wire.Cluster{2}
			}
		}
	})
}

func TestDialGivesUpOnlyIfNoServerCanRecover(t *testing.T) {
	forEachMix(t, []condition{serving, refusing, silent, frozen, atLimit, badAddress, otherVersion}, func(t *testing.T, m mix) {
		s := newService(mixAddrs...)
		m.impose(s)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		c, err := Dial(ctx, s.config())
		if err == nil {
			defer c.Close(ctx)
		}
		if connected := err == nil; connected != (m.count(serving) > 0) {
			t.Fatalf("Dial returned %v", err)
		}
		hopeless := m.count(badAddress, otherVersion) == len(m)
		if gaveUp := err != nil && ctx.Err() == nil; gaveUp != hopeless {
			t.Errorf("gave up before its deadline: %t; %v", gaveUp, err)
		}
	})
}

func TestSessionEndsOnlyIfNoServerCanHoldIt(t *testing.T) {
	const timeout = 10 * time.Second
	all := []condition{serving, refusing, silent, frozen, atLimit, badAddress, otherVersion, otherCluster, certificateExpired}
	forEachMix(t, all, func(t *testing.T, m mix) {
		var want error
		var notBefore time.Duration
		switch {
		case m.count(serving) > 0:
		case m.count(otherCluster) == len(m):
			want = ErrSessionExpired
		case m.count(otherCluster) > 0 && m.count(atLimit, otherVersion) == 0:
			want, notBefore = ErrSessionExpired, timeout/2 // the others may be in the session's cluster
		case m.count(certificateExpired) > len(m)/2:
			want, notBefore = ErrAuthFailed, 2*timeout+expiryMargin
		}

		s := newService(mixAddrs...)
		s.cluster = wire.Cluster{1}
		c := connectWith(t, s, func(cfg *Config) { cfg.SessionTimeout = timeout })
		id := c.Session().ID
		m.impose(s)
		s.cut()
		if notBefore > 0 {
			time.Sleep(notBefore - time.Millisecond)
			if state, _ := c.State(); state.Final() {
				t.Fatalf("ended within %v: %v", notBefore, c.Err())
			}
		}
		// The client decides only between attempts, and one at a frozen server takes up to half a
		// timeout. That can delay both the start and the end of the longest wait, 2*timeout+expiryMargin.
		const roundMax = timeout/2 + 2*conn.BackoffMax
		time.Sleep(2*timeout + expiryMargin + 2*roundMax - notBefore)
		state, _ := c.State()
		if want != nil {
			if !state.Final() || !errors.Is(c.Err(), want) {
				t.Errorf("the state is %v with error %v, want %v", state, c.Err(), want)
			}
			return
		}
		if state.Final() || (state == Connected) != (m.count(serving) > 0) {
			t.Fatalf("the state is %v: %v", state, c.Err())
		}
		mix{serving, serving, serving}.impose(s)
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		if _, err := c.Get(ctx, "/"); err != nil || c.Session().ID != id {
			t.Errorf("session %v became %v after the outage: %v", id, c.Session().ID, err)
		}
	})
}
