package gateway_test

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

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
		if load := s.server.HTTPLoad("", 0); load != 2.0/6 {
			t.Errorf("load = %v, want that of 2 connections", load)
		}
	})
}
