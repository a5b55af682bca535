package gateway_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func withSmallMemory(c *server.Config) {
	c.MemoryLimit, c.ReadHeap = overload.MemoryLimitMin, func() overload.Heap { return overload.Heap{} }
}

// fillMemory takes all the memory that the server admits at a priority.
func (s *site) fillMemory(t *testing.T, priority budget.Priority) {
	conn, err := s.server.ConnectAdministrator()
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	time.Sleep(time.Second) // virtual; closed connections return their memory
	for step := overload.MemoryLimitMin; step >= budget.Quantum; {
		if conn.(inprocess.Peer).NewHolder(nil).Charge(step, priority) != nil {
			step /= 2
		}
	}
}

func TestFullServerKeepsHoldsAndStreams(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1, withSmallMemory), 0)
		session := s.open(t, "?ttl=10m")
		var holds []string
		for i := range 30 {
			holds = append(holds, s.ask(t, fmt.Sprint("POST /v1/locks/", i), "", session).field(t, "hold"))
		}
		renewal, _ := json.Marshal(map[string]any{"holds": holds})
		service := s.follow(t, "/v1/services/web?follow=true")
		service.next()

		s.fillMemory(t, budget.Connect)
		s.run(t, []step{
			{"GET /v1/watch/a", "", "", 429, "--memory-limit"},
			{"PUT /v1/session?wait=1s", string(renewal), session, 200, `"lost":[]`},
			{"PUT /v1/services/web/a", `{"address":"192.0.2.1:80","metadata":{"pad":"` + strings.Repeat("x", 20_000) + `"}}`, session, 201, ""},
		})
		service.want(t, "192.0.2.1")
		s.follow(t, "/v1/watch/a", "Last-Event-ID: 0x1")
		s.follow(t, "/v1/watch/a?since=0x1")
	})
}

func TestFullServerAdmitsLockWaits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1, withSmallMemory), 0)
		holder, waiter := s.open(t, "?ttl=5s"), s.open(t, "?ttl=10m")
		s.ask(t, "POST /v1/locks/a", "", holder).field(t, "hold")
		s.fillMemory(t, budget.Connect)
		s.run(t, []step{{"POST /v1/locks/a?wait=30s", "", waiter, 200, `"hold"`}})
	})
}

func TestFullServerAdmitsNewClientsThatDelete(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1, withSmallMemory), 0)
		s.fillMemory(t, budget.Resume)
		s.run(t, []step{{"PUT /v1/nodes/a", "x", "", 429, "--memory-limit"}, {"DELETE /v1/nodes/a", "", "", 404, ""}})
	})
}

// A stream that fails over also needs a connection for its caller, and a watch.
func TestFullServerResumesStreamsOfNewCallers(t *testing.T) {
	for name, filled := range map[string]budget.Priority{"watch": budget.Ordinary, "connection": budget.Connect} {
		bubble.Run(t, name, func(t *testing.T) {
			s := serve(t, servertest.StartVirtual(t, 1, withSmallMemory), 0)
			s.fillMemory(t, filled)
			for i := range 5 { // more than the watches that a connection's own charge covers
				s.follow(t, fmt.Sprintf("/v1/watch/%02000d", i), "Last-Event-ID: 0x1")
			}
			s.expect(t, 429, "GET /v1/watch/new", "")
		})
	}
}
