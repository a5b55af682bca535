package servertest_test

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/wire"
)

func TestLoginOnLaggingServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := withUsers(t, 3, map[string]string{"old": "admin"})
		if err := errors.Join(admin.Require(t.Context(), root, true), root.Close(t.Context())); err != nil {
			t.Fatal(err)
		}
		behind := others(cluster, cluster.Leader())[0]
		old := cluster.Client(t, as("old"), on(cluster, others(cluster, behind)...))
		cluster.Agree()
		cluster.Partition([]int{behind}, others(cluster, behind))
		fresh, err := admin.UsersOf(old).NewToken(t.Context(), "old", "fresh", time.Hour)
		if err := errors.Join(err, admin.UsersOf(old).DeleteToken(t.Context(), "old", "t")); err != nil {
			t.Fatal(err)
		}
		s, from := cluster.Server(behind), &net.TCPAddr{IP: net.IPv6loopback}
		verdicts := map[string]error{"old:token": wire.CodeAuthFailed, fresh.Reveal(): nil}
		for token := range verdicts {
			if err := s.CheckLogin(from, nil, "old", token); !errors.Is(err, wire.CodeNoQuorum) {
				t.Errorf("while partitioned: %v, want NoQuorum", err)
			}
		}
		cluster.Heal()
		for token, want := range verdicts {
			if err := untilDecided(func() error { return s.CheckLogin(from, nil, "old", token) }); !errors.Is(err, want) {
				t.Errorf("after healing: %v, want %v", err, want)
			}
		}
	})
}

// untilDecided repeats a login for up to a minute while it fails with NoQuorum.
func untilDecided(login func() error) error {
	for deadline := time.Now().Add(time.Minute); ; {
		if err := login(); !errors.Is(err, wire.CodeNoQuorum) || time.Now().After(deadline) {
			return err
		}
	}
}

func TestStaleLoginAfterRestartWithoutQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var config *server.Config
		cluster, root := withUsers(t, 2, map[string]string{"reader": "admin"}, func(c *server.Config) { config = c })
		if err := errors.Join(admin.Require(t.Context(), root, true), root.Close(t.Context())); err != nil {
			t.Fatal(err)
		}
		cluster.Stop(0)
		cluster.Stop(1)
		s, err := server.Start(*config)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		from := &net.TCPAddr{IP: net.IPv6loopback}
		if s.CheckStaleLogin(from, nil, "", "") == nil {
			t.Error("an anonymous client was accepted")
		}
		if err := untilDecided(func() error { return s.CheckStaleLogin(from, nil, "reader", "reader:token") }); err != nil {
			t.Error(err)
		}
	})
}
