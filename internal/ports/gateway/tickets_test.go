package gateway_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/decoy"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

// contender is the body of a 200 or 202 for a ticket, or a claimed item.
type contender struct {
	Ticket, Hold, Text string
	Attempt            int
}

func (a answer) contender() (c contender) {
	_ = json.Unmarshal([]byte(a.body), &c) // empty for a 204
	return c
}

func TestTicketKeepsItsPlaceAcrossServers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 3)
		session := sites[0].open(t, "?ttl=10m&renew=requests")
		for _, path := range []string{"/v1/locks/a?", "/v1/elections/a?compatible=kazoo&", "/v1/semaphores/a?permits=1&"} {
			resource, _, _ := strings.Cut(path, "?")
			var queue []contender
			for i, status := range []int{200, 202, 202} {
				queue = append(queue, sites[i].expect(t, status, "POST "+path+"ticket=new&wait=1s", "", session).contender())
			}
			if queue[1].Hold != "" {
				t.Errorf("a waiter got a hold: %+v", queue[1])
			}
			sites[0].expect(t, 400, "PUT /v1/nodes/guarded", "", "Coxswain-Hold: "+queue[1].Ticket)
			sites[0].expect(t, 404, "DELETE "+resource+"?ticket="+queue[0].Ticket, "", sites[0].open(t, ""))
			for i := range 2 {
				sites[i].ask(t, "DELETE "+resource+"?ticket="+queue[i].Ticket, "", session)
				sites[i].expect(t, 404, "DELETE "+resource+"?ticket="+queue[i].Ticket, "", session)
				sites[i].expect(t, 409, "POST "+resource+"?ticket="+queue[i].Ticket, "", session)
				if i == 0 {
					sites[1].expect(t, 202, "POST "+resource+"?ticket="+queue[2].Ticket, "", session)
				}
				queue[i+1] = sites[2].expect(t, 200, "POST "+resource+"?ticket="+queue[i+1].Ticket, "", session).contender()
			}
			sites[0].ask(t, "DELETE "+resource+"?ticket="+queue[2].Ticket, "", session)
		}
		sites[0].run(t, []step{{"GET /v1/session", "", session, 200, `"ephemerals":[]`}})
	})
}

func TestTicketsShareRecipesWithGo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 1)
		s, c := sites[0], cluster.Client(t)
		session := s.open(t, "?ttl=10m")
		reader, err := recipes.NewRWLock(c, "/locks/a").Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer reader.Release(t.Context())
		permit, err := recipes.NewSemaphore(c, "/semaphores/a", 3).Acquire(t.Context(), 2)
		if err != nil {
			t.Fatal(err)
		}
		defer permit.Release(t.Context())
		s.run(t, []step{
			{"POST /v1/locks/a?shared=true", "", session, 400, "requires ?ticket=new"},
			{"POST /v1/locks/a?shared=true&ticket=new", "", session, 200, `"hold":"/locks/a/read-`},
			{"POST /v1/locks/a?ticket=new", "", session, 202, "lock-"},
			{"POST /v1/locks/a?shared=true&ticket=new", "", session, 202, "read-"},
			{"POST /v1/locks/a?ticket=../b/lock-0000000000@0x5", "", session, 400, "not a ticket"},
			{"POST /v1/locks/a?ticket=", "", session, 400, "ticket: want"},
			{"POST /v1/semaphores/a?permits=4", "", session, 409, "3 permits are set, not 4"},
			{"POST /v1/semaphores/a?take=4", "", session, 400, "the total is 3"},
			{"POST /v1/semaphores/b", "", session, 409, `"code":"Permits"`},
			{"POST /v1/semaphores/a", "", session, 200, `"hold":"/semaphores/a/permits/`}, // the rejected requests left
			{"POST /v1/semaphores/a", "", session, 202, "queue/wait-"},
		})
	})
}

// A repeater numbers its requests and sends each several times, to random servers, and later again.
type repeater struct {
	t        *testing.T
	sites    []*site
	random   *rand.Rand
	headers  []string
	sequence int
	delayed  sync.WaitGroup
}

func (r *repeater) send(request, body string, headers ...string) (last answer) {
	r.sequence++
	request, headers = fmt.Sprintf("%s&sequence=%d", request, r.sequence), append(headers, r.headers...)
	if late, delay := r.sites[r.random.IntN(len(r.sites))], time.Duration(r.random.IntN(50))*time.Millisecond; r.random.IntN(3) == 0 {
		r.delayed.Add(1)
		time.AfterFunc(delay, func() {
			defer r.delayed.Done()
			late.ask(r.t, request, body, headers...)
		})
	}
	for copies := 1 + r.random.IntN(2); copies > 0 || last.status >= 500 || strings.Contains(last.body, "SessionMoved"); copies-- {
		last = r.sites[r.random.IntN(len(r.sites))].ask(r.t, request, body, headers...)
	}
	return last
}

// repeat runs work in four sessions, which must end up without ephemeral nodes.
func repeat(t *testing.T, sites []*site, work func(r *repeater, session string)) {
	var workers sync.WaitGroup
	for i := range 4 {
		workers.Go(func() {
			session := sites[0].open(t, "?ttl=10m&renew=requests")
			r := &repeater{t: t, sites: sites, random: rand.New(rand.NewPCG(1, uint64(i))), headers: []string{session, "Idempotency-Key: " + session}}
			work(r, session)
			r.delayed.Wait()
			sites[0].run(t, []step{{"GET /v1/session", "", session, 200, `"ephemerals":[]`}})
		})
	}
	workers.Wait()
}

func TestRepeatedRequestsGrantOnce(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 3)
		for path, limit := range map[string]int32{"/v1/locks/a?": 1, "/v1/semaphores/a?permits=2&": 2} {
			var holders atomic.Int32
			repeat(t, sites, func(r *repeater, session string) {
				resource, _, _ := strings.Cut(path, "?")
				for range 8 {
					a := r.send("POST "+path+"ticket=new&wait=20ms", "")
					for a.status == 202 {
						a = r.send("POST "+path+"wait=20ms&ticket="+a.contender().Ticket, "")
					}
					if n := holders.Add(1); a.status != 200 || n > limit {
						t.Errorf("%s: %d holders after %v", path, n, a)
					}
					r.send("PUT /v1/nodes/work?parents", "", "Coxswain-Hold: "+a.contender().Hold)
					holders.Add(-1)
					for released := (answer{status: 409}); released.status == 409; {
						released = sites[0].ask(t, "DELETE "+resource+"?ticket="+a.contender().Ticket, "", session)
					}
				}
			})
		}
	})
}

func TestRepeatedRequestsProcessEachItemOnce(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 3)
		repeat(t, sites, func(r *repeater, _ string) {
			for range 6 {
				r.send("POST /v1/queues/jobs?priority=7", "first")
			}
			for a := (answer{}); a.status != 204; {
				if a = r.send("POST /v1/queues/jobs/take?wait=200ms", ""); a.status == 204 {
					break
				}
				item, next := a.contender(), ""
				if item.Text == "first" {
					next = `,{"enqueue":{"queue":"jobs","text":"second"}}`
				}
				if done := r.send("POST /v1/queues/jobs/ack?", `{"then":[{"incr":{"path":"/done"}}`+next+`]}`, "Coxswain-Hold: "+item.Hold); item.Attempt != 1 || done.status != 200 {
					t.Fatalf("%v, then %v", a, done)
				}
			}
		})
		sites[0].run(t, []step{{"GET /v1/nodes/done", "", "", 200, "48"}, {"GET /v1/queues/jobs", "", "", 200, `"length":0`}})
	})
}

func TestQueueInNamespace(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	s, login := serve(t, c.Cluster, 0), "Authorization: Bearer "+c.Member
	session, in := "Coxswain-Session: "+walkSession(t, s, c.Member), "?namespace="+decoy.Inside
	s.expect(t, 400, "POST /v1/queues/q"+in+"&priority=1000", "", login)
	s.expect(t, 201, "POST /v1/queues/q"+in, "job", login)
	first := "Coxswain-Hold: " + s.expect(t, 200, "POST /v1/queues/q/take"+in, "", login, session).contender().Hold
	s.expect(t, 204, "POST /v1/queues/q/take"+in, "", login, session)
	s.expect(t, 400, "POST /v1/queues/q/ack"+in, "", login)
	s.expect(t, 400, "POST /v1/queues/other/ack"+in, "", login, first)
	s.expect(t, 204, "POST /v1/queues/q/release"+in, "", login, first)
	second := s.expect(t, 200, "POST /v1/queues/q/take"+in, "", login, session).contender()
	if second.Attempt != 2 || second.Text != "job" {
		t.Errorf("redelivered %+v", second)
	}
	s.expect(t, 412, "POST /v1/queues/q/ack"+in, "", login, first)
	s.expect(t, 409, "POST /v1/queues/q/ack"+in, `{"then":[{"create":{"path":"/data"}}]}`, login, "Coxswain-Hold: "+second.Hold)
	s.expect(t, 200, "POST /v1/queues/q/ack"+in, "", login, "Coxswain-Hold: "+second.Hold)
	permit := s.expect(t, 200, "POST /v1/semaphores/s"+in+"&permits=1", "", login, session).contender()
	s.expect(t, 204, "DELETE /v1/semaphores/s"+in+"&ticket="+permit.Ticket, "", login, session)
}

func TestRenewalReportsLostHolds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 2)
		s := sites[0]
		session := s.open(t, "?ttl=10m&renew=requests")
		leader := s.expect(t, 200, "POST /v1/elections/e", "", session).field(t, "hold")
		lock := s.expect(t, 200, "POST /v1/locks/l", "", session).field(t, "hold")
		holds, lost := fmt.Sprintf(`{"holds":[%q,%q]}`, lock, leader), fmt.Sprintf(`"lost":[%q]`, leader)
		s.run(t, []step{
			{"PUT /v1/session?wait=1s", holds, session, 200, `"lost":[]`},
			{"PUT /v1/session", `{"holds":[""]}`, session, 400, "is not a hold"},
			{"PUT /v1/session?sequence=1", "", session, 400, "requires the header"},
		})
		began := time.Now()
		var others sync.WaitGroup
		defer others.Wait()
		others.Go(func() {
			sites[1].expect(t, 200, "PUT /v1/session?wait=1s", holds, session) // takes the session meanwhile
			sites[1].expect(t, 204, "PUT /v1/elections/e", "a new value is no loss", session)
			sites[1].expect(t, 200, "DELETE /v1/nodes/elections/e?recursive", "")
		})
		s.run(t, []step{{"PUT /v1/session?wait=30s", holds, session, 200, lost}, {"PUT /v1/session", holds, session, 200, lost}})
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("the loss was reported after %v", took)
		}
	})
}

func TestReplayOfALostPermitReportsTheLoss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s, key := sites[0], "Idempotency-Key: k"
		session := s.open(t, "?ttl=10m")
		permit := s.expect(t, 200, "POST /v1/semaphores/a?permits=1&ticket=new", "", session, key).contender()
		s.expect(t, 204, "DELETE /v1/semaphores/a?ticket="+permit.Ticket, "", session)
		s.expect(t, 409, "POST /v1/semaphores/a?permits=1&ticket=new", "", session, key)
	})
}
