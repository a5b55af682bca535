package client

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

// Addresses are given to other clusters, and names lead to wrong ones. In these tests a session was opened at one of two servers, and the
// other address, or both, belong to another cluster then.

var own, another, successor = wire.Cluster{1}, wire.Cluster{2}, wire.Cluster{0: 1, 15: 9}

// moved opens a session in a cluster and cuts it off. Then the addresses for which elsewhere is true belong to cluster next, and the others
// do not answer.
func moved(t *testing.T, cluster, next wire.Cluster, elsewhere func(addr, attached string) bool) (*service, *Client) {
	t.Helper()
	s := newService("one:1", "two:1")
	s.script(func() { s.cluster = cluster })
	c := connect(t, s)
	s.script(func() {
		attached := s.dialed[len(s.dialed)-1]
		s.others = map[string]wire.Cluster{}
		for _, addr := range []string{"one:1", "two:1"} {
			if elsewhere(addr, attached) {
				s.others[addr] = next
			}
		}
		s.onDial = func(addr string) error {
			if _, answers := s.others[addr]; !answers {
				return errRefused
			}
			return nil
		}
	})
	s.cut()
	return s, c
}

func notAttached(addr, attached string) bool { return addr != attached }
func all(string, string) bool                { return true }

func TestASessionOutlivesAServerOfAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := moved(t, own, another, notAttached)
		id := c.Session().ID
		pass(5 * time.Second)
		if state, _ := c.State(); state != Suspended || !strings.Contains(c.Err().Error(), "another cluster") {
			t.Errorf("%v: %v", state, c.Err())
		}
		s.script(func() { s.onDial = nil })
		if _, _, err := c.Create(t.Context(), "/a", nil); err != nil || c.Session().ID != id {
			t.Errorf("session %v goes on as %v: %v", id, c.Session().ID, err)
		}
		if err := c.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestASessionEndsWithTheCauseIfOnlyAnotherClusterIsLeft(t *testing.T) {
	for name, test := range map[string]struct {
		elsewhere func(addr, attached string) bool
		from, to  time.Duration
	}{
		"at once if all addresses lead there": {all, 0, time.Second},
		// The timeout of 10 s counts from the last heartbeat, which may be a third of it ago.
		"after its timeout if its own servers may still return": {notAttached, 6 * time.Second, 13 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, c := moved(t, own, another, test.elsewhere)
				began := time.Now()
				_, err := c.Get(t.Context(), "/a")
				if !errors.Is(err, ErrSessionExpired) || !strings.Contains(err.Error(), "belongs to cluster 02") || !strings.Contains(err.Error(), "the session to cluster 01") {
					t.Errorf("got %v", err)
				}
				if took := time.Since(began); took < test.from || took > test.to {
					t.Errorf("it took %v", took)
				}
				if state, _ := c.State(); state != Expired {
					t.Errorf("the session is %v", state)
				}
			})
		})
	}
}

// A cluster that was restored or recovered knows that the sessions of the one before it have ended.
func TestASuccessorEndsTheSessionAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, c := moved(t, own, successor, notAttached)
		began := time.Now()
		if _, err := c.Get(t.Context(), "/a"); !errors.Is(err, ErrSessionExpired) || time.Since(began) > time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func byDefault(cfg *Config) { cfg.DisableRenewal = false }

func TestDefaultRenewalStaysInItsCluster(t *testing.T) {
	for name, test := range map[string]struct {
		next     wire.Cluster
		renewing bool // the cluster changes only after the session has expired
	}{
		"another":                  {another, false},
		"successor":                {successor, false},
		"another while renewing":   {another, true},
		"successor while renewing": {successor, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newService("one:1")
				s.script(func() { s.cluster = own })
				c := connectWith(t, s, byDefault)
				replace := func() { s.others = map[string]wire.Cluster{"one:1": test.next} }
				dials := 0
				s.script(func() {
					s.onDial = func(string) error {
						dials++
						if dials > 1 || !test.renewing {
							replace()
						}
						return nil
					}
				})
				expireNow(s, c)
				pass(time.Minute)
				if state, _ := c.State(); state != Expired || !errors.Is(c.Err(), ErrSessionExpired) {
					t.Errorf("the client is %v: %v", state, c.Err())
				}
			})
		})
	}
}
