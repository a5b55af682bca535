package gateway_test

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/decoy"
)

func TestQueueDelayInNamespace(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	s, login := serve(t, c.Cluster, 0), "Authorization: Bearer "+c.Member
	session, in := "Coxswain-Session: "+walkSession(t, s, c.Member), "?namespace="+decoy.Inside
	for _, delay := range []string{"-1s", "5", "", "400000h"} {
		s.expect(t, 400, "POST /v1/queues/q"+in+"&delay="+delay, "", login)
		s.expect(t, 400, "POST /v1/transactions"+in, `{"then":[{"enqueue":{"queue":"q","text":"","delay":"`+delay+`"}}]}`, login)
	}
	add := func() string {
		return s.expect(t, 201, "POST /v1/queues/q"+in+"&delay=1ms", "job", login, "Idempotency-Key: add").field(t, "path")
	}
	added := add()
	if again := add(); again != added {
		t.Errorf("a retry added %s after %s", again, added)
	}
	take := func(attempt int64) string {
		got := s.expect(t, 200, "POST /v1/queues/q/take"+in+"&wait=30s", "", login, session)
		item := got.contender()
		if int64(item.Attempt) != attempt || item.Text != "job" || got.field(t, "id") != added {
			t.Errorf("attempt %d delivered %+v", attempt, item)
		}
		return "Coxswain-Hold: " + item.Hold
	}
	first := take(1)
	for range 2 {
		s.expect(t, 204, "POST /v1/queues/q/release"+in+"&delay=1ms", "", login, first, "Idempotency-Key: retry")
	}
	second := take(2)
	s.expect(t, 412, "POST /v1/queues/q/release"+in+"&delay=1h", "", login, first)
	s.expect(t, 204, "POST /v1/queues/q/release"+in+"&delay=1h", "", login, second)
	s.expect(t, 204, "POST /v1/queues/q/take"+in, "", login, session)
}

// A delayed enqueue is two operations for the cluster, and one for the caller.
func TestTransactionCountsDelayedEnqueueOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		twice := strings.Repeat(`{"enqueue":{"queue":"q","text":"","delay":"1h"}},`, 2)
		sites[0].run(t, []step{
			{"POST /v1/transactions", `{"then":[` + twice + `{"incr":{"path":"/n","by":7}}]}`, "Idempotency-Key: k", 200, `"sum":7`},
			{"POST /v1/transactions", `{"then":[` + twice + `{"create":{"path":"/n"}}]}`, "", 409, `"operation":2`},
			{"POST /v1/transactions", `{"if":[{"absent":{"path":"/n"}}],"else":[` + twice + `{"create":{"path":"/n"}}]}`, "", 409, `"operation":2`},
			{"GET /v1/queues/q", "", "", 200, `"length":2`},
		})
	})
}

func TestReleaseRefundsOrMovesAnItem(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	s, login := serve(t, c.Cluster, 0), "Authorization: Bearer "+c.Member
	session, in := "Coxswain-Session: "+walkSession(t, s, c.Member), "?namespace="+decoy.Inside
	id := s.expect(t, 201, "POST /v1/queues/q"+in+"&priority=7", "job", login).field(t, "path")
	take := func(queue, id string) string {
		got := s.expect(t, 200, "POST /v1/queues/"+queue+"/take"+in, "", login, session)
		item := got.contender()
		if item.Attempt != 1 || item.Text != "job" || got.field(t, "id") != id {
			t.Errorf("%s delivered %+v", queue, item)
		}
		return "Coxswain-Hold: " + item.Hold
	}
	release, first := "POST /v1/queues/q/release"+in, take("q", id)
	for _, query := range []string{"&refund=maybe", "&refund&to=f", "&to=f&delay=1s", "&to=", "&to=q", "&to=q/items/x", "&to=a//b"} {
		s.expect(t, 400, release+query, "", login, first)
	}
	for range 2 {
		s.expect(t, 204, release+"&refund", "", login, first, "Idempotency-Key: refund")
	}
	s.expect(t, 204, release+"&refund", "", login, take("q", id))
	last := take("q", id)
	s.expect(t, 412, release+"&refund", "", login, first)
	moved := s.expect(t, 200, release+"&to=failed", "", login, last, "Idempotency-Key: move").field(t, "path")
	s.expect(t, 204, release+"&to=failed", "", login, last, "Idempotency-Key: move")
	s.expect(t, 412, release+"&to=failed", "", login, last)
	if !strings.HasPrefix(moved, "/queues/failed/items/007-") {
		t.Errorf("the item was moved to %s", moved)
	}
	s.expect(t, 400, "POST /v1/queues/failed/requeue"+in, `{"id":"`+id+`"}`, login) // it has moved, but not failed
	s.expect(t, 200, "POST /v1/queues/failed/fail"+in+"&to=q", "misplaced", login, take("failed", id))
	s.expect(t, 204, "POST /v1/queues/q/requeue"+in, `{"id":"`+id+`"}`, login)
	s.expect(t, 200, "POST /v1/queues/failed/release"+in+"&to=q", "", login, take("failed", id))
	s.expect(t, 200, "POST /v1/queues/q/fail"+in+"&to=failed", "bad", login, take("q", id))
	take("failed", id)
	for _, queue := range []string{"q", "failed"} {
		s.expect(t, 204, "POST /v1/queues/"+queue+"/take"+in, "", login, session)
	}
}

// A request that changes nothing still writes, to use up its idempotency key.
func TestKeyedNoOpNeedsOnlyPartOfANamespace(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	s, login := serve(t, c.Cluster, 0), "Authorization: Bearer "+c.Narrow
	session, in := "Coxswain-Session: "+walkSession(t, s, c.Narrow), "?namespace="+decoy.Inside
	for range 2 {
		s.expect(t, 204, "POST /v1/queues/%2Fconfig%2Fq/take"+in, "", login, session, "Idempotency-Key: take")
		s.expect(t, 404, "POST /v1/queues/%2Fconfig%2Fq/cancel"+in, `{"id":"500-0000000001"}`, login, "Idempotency-Key: cancel")
		s.expect(t, 404, "DELETE /v1/locks/%2Fconfig%2Fl"+in, "", login, session, "Idempotency-Key: unlock")
	}
}
