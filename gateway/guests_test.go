package gateway_test

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

const asGuest = "Coxswain-Guest: true"

func (s *site) admitsGuests(t *testing.T) bool {
	t.Helper()
	return s.expect(t, http.StatusOK, "GET /", "", asGuest).header.Get("Coxswain-Guest") != ""
}

func TestCrowdedServerSendsGuestsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1, servertest.WithNewestLevel(), func(c *server.Config) { c.WatchesMax = 12 })
		s := serve(t, cluster, 0)
		if !s.admitsGuests(t) {
			t.Fatal("an idle server admits no guests")
		}
		guest := s.follow(t, "/v1/watch/guest", asGuest)
		var others []*events
		watch := func(n int) {
			for range n {
				others = append(others, s.follow(t, fmt.Sprint("/v1/watch/", len(others))))
			}
			time.Sleep(time.Second)
		}

		watch(3) // a third of the limit
		if s.admitsGuests(t) {
			t.Error("the server admits guests above a quarter of its limit")
		}
		s.expect(t, http.StatusCreated, "PUT /v1/nodes/guest", "", asGuest)
		guest.want(t, "Created")

		watch(2)
		s.expect(t, http.StatusTooManyRequests, "GET /v1/nodes/guest", "", asGuest)
		s.expect(t, http.StatusOK, "DELETE /v1/nodes/guest", "")
		if e := guest.next(); e != (event{}) {
			t.Errorf("the guest's stream continues with %v", e)
		}

		watch(7) // the whole limit
		s.expect(t, http.StatusCreated, "PUT /v1/nodes/0", "")
		others[0].want(t, "Created")
	})
}

func TestGuestLeavesNoSessionBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1, servertest.WithNewestLevel(), func(c *server.Config) { c.ConnectionsMax = 6 })
		s := serve(t, cluster, 0)
		s.expect(t, http.StatusOK, "GET /v1/whoami", "", asGuest)
		cluster.Client(t)
		cluster.Client(t)
		time.Sleep(time.Second)
		if load := s.server.GuestLoad(); load != 2.0/6 {
			t.Errorf("load = %v, want that of 2 connections", load)
		}
	})
}

func TestGuestStreamsLeaveTheWatchLimitToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1, servertest.WithNewestLevel(), func(c *server.Config) { c.WatchesMax = 12 })
		s, resident := serve(t, cluster, 0), cluster.Client(t)
		for i := range 3 {
			s.follow(t, fmt.Sprint("/v1/watch/", i), asGuest)
		}
		for i := range 12 { // before the guests can leave
			if _, err := resident.AddWatch(t.Context(), fmt.Sprint("/resident", i)); err != nil {
				t.Fatalf("watch %d: %v", i, err)
			}
		}
		time.Sleep(time.Second)
		if _, err := resident.AddWatch(t.Context(), "/excess"); err == nil {
			t.Error("the limit stays raised after the guests have left")
		}
	})
}

func TestCrowdedNamespaceSendsOnlyItsGuestsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, super := t.Context(), filepath.Join(t.TempDir(), "super")
		if err := os.WriteFile(super, []byte("root:secret"), 0o600); err != nil {
			t.Fatal(err)
		}
		cluster := servertest.StartVirtual(t, 1, servertest.WithNewestLevel(), func(c *server.Config) { c.SuperUserFile = super })
		root := cluster.Client(t, func(c *client.Config) { c.User, c.Password = "root", client.NewSecret("secret") })
		s := serve(t, cluster, 0)
		team := func(name string, sessions int) (login string) {
			spec := admin.NamespaceSpec{Namespace: access.Namespace{Name: name, Sessions: 12}}
			setup := cmp.Or(admin.NamespacesOf(root).Create(ctx, spec), admin.UsersOf(root).Put(ctx, name, name))
			token, err := admin.UsersOf(root).NewToken(ctx, name, "t", time.Hour)
			if err := cmp.Or(setup, err); err != nil {
				t.Fatal(err)
			}
			for range sessions {
				cluster.Client(t, func(c *client.Config) { c.Token = token })
			}
			return "Authorization: Bearer " + token.Reveal()
		}
		crowded, halfFull := team("crowded", 9), team("half", 6)
		s.expect(t, http.StatusTooManyRequests, "GET /v1/whoami", "", crowded, asGuest)
		s.expect(t, http.StatusOK, "GET /v1/whoami", "", halfFull, asGuest)
		s.expect(t, http.StatusOK, "GET /v1/whoami", "", crowded)
	})
}
