package gateway_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// awaitBody polls a resource until its body contains want.
func (s *site) awaitBody(t *testing.T, path, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for range client.Until(ctx, time.Tick(5*time.Millisecond)) {
		if strings.Contains(s.ask(t, "GET "+path, "").body, want) {
			return
		}
	}
	t.Fatalf("%s never contained %s", path, want)
}

// start sends a request in the background.
func (s *site) start(t *testing.T, request string, headers ...string) <-chan answer {
	result := make(chan answer, 1)
	go func() {
		defer close(result)
		result <- s.ask(t, request, "", headers...)
	}()
	return result
}

func TestReleaseNamesItsHold(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		session := s.open(t, "?ttl=10m")
		for _, path := range []string{"/v1/locks/a", "/v1/elections/a"} {
			first := "Coxswain-Hold: " + s.expect(t, 200, "POST "+path+"?compatible=kazoo", "", session).field(t, "hold")
			s.expect(t, 200, "PUT /v1/config/c", "1", first)
			s.expect(t, 200, "DELETE "+path, "", session, first)
			second := "Coxswain-Hold: " + s.expect(t, 200, "POST "+path, "", session).field(t, "hold")
			s.expect(t, 412, "DELETE "+path, "", session, first)
			s.expect(t, 200, "DELETE "+path, "", session, second)
		}
		s.run(t, []step{{"GET /v1/session", "", session, 200, `"ephemerals":[]`}})
	})
}

func TestCampaignWithoutWaitDoesNotQueue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		sessions := []string{s.open(t, ""), s.open(t, ""), s.open(t, "")}
		for round := range 5 {
			var pending []<-chan answer
			for _, session := range sessions {
				pending = append(pending, s.start(t, fmt.Sprint("POST /v1/elections/e", round), session))
			}
			statuses := map[int]int{}
			for _, result := range pending {
				statuses[(<-result).status]++
			}
			if !maps.Equal(statuses, map[int]int{200: 1, 409: 2}) {
				t.Errorf("statuses: %v", statuses)
			}
			s.run(t, []step{{fmt.Sprint("GET /v1/children/elections/e", round), "", "", 200, `"num_children":1`}})
		}
	})
}

func TestShortWaitKeepsTicketOfLongerWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		holder, waiter := s.open(t, ""), s.open(t, "")
		s.expect(t, 200, "POST /v1/locks/a", "", holder)
		long := s.start(t, "POST /v1/locks/a?wait=1m", waiter)
		s.awaitBody(t, "/v1/locks/a", "waits_for")
		s.expect(t, 409, "POST /v1/locks/a", "", waiter)
		s.release(t, "/v1/locks/a", holder)
		if a := <-long; a.status != 200 {
			t.Error(a)
		}
	})
}

func TestFrozenClientLosesItsLock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		other := s.open(t, "?ttl=10m")
		s.expect(t, 200, "POST /v1/locks/b", "", other)
		s.expect(t, 400, "POST /v1/sessions?renew=connection", "")
		frozen := s.open(t, "?ttl=3s")
		s.expect(t, 200, "POST /v1/locks/a", "", frozen)
		s.follow(t, "/v1/watch/x", frozen)
		s.expect(t, 410, "POST /v1/locks/b?wait=1m", "", frozen)
		s.expect(t, 200, "POST /v1/locks/a", "", other)
	})
}

// A partitioned server must not confirm anything that it cannot know.
func TestPartitionedServerFailsClosed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		if testing.Short() {
			t.Skip("waits for the gateway's timeouts")
		}
		cluster, sites := upToDate(t, 3)
		s := sites[0]
		holder, waiter := s.open(t, "?ttl=10m"), s.open(t, "?ttl=10m")
		s.expect(t, 200, "POST /v1/locks/a", "", holder)
		streams := []*events{s.follow(t, "/v1/watch/x"), s.follow(t, "/v1/changes?paths=/x"), s.follow(t, "/v1/elections/x?follow=true")}
		wait := s.start(t, "POST /v1/locks/a?wait=5s", waiter)
		s.awaitBody(t, "/v1/locks/a", "waits_for")
		cluster.Partition([]int{0}, []int{1, 2})
		sites[1].awaitBody(t, "/v1/locks/a", "waits_for") // the majority has a leader
		renewal, read := s.start(t, "PUT /v1/session", holder), s.start(t, "GET /v1/nodes/locks?level=session", holder)
		resumed := s.start(t, "GET /v1/watch/x", "Accept: text/event-stream", "Last-Event-ID: 0x5")
		for i, stream := range streams {
			if _, err := io.ReadAll(stream.lines); err != nil {
				t.Errorf("stream %d stayed open: %v", i, err)
			}
		}
		if a, b := <-renewal, <-read; a.status != 503 || b.status != 503 {
			t.Errorf("renewal: %v\nread: %v", a, b)
		}
		if a := <-resumed; a.status != 200 || !strings.HasSuffix(a.body, "retry: 1000\nid: 0x5\n\n") {
			t.Errorf("EventSource: %v", a)
		}
		if a := <-wait; a.status != 504 || a.field(t, "outcome") != "unknown" {
			t.Errorf("wait: %v", a)
		}
	})
}

func TestWaitOutlastsBodyTimeout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		if testing.Short() {
			t.Skip("waits for more than 30 seconds")
		}
		_, sites := upToDate(t, 1)
		s := sites[0]
		s.expect(t, 200, "POST /v1/locks/a", "", s.open(t, "?ttl=10m"))
		s.expect(t, 409, "POST /v1/locks/a?wait=31s", "", s.open(t, "?ttl=10m"))
	})
}
