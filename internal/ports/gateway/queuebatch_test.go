package gateway_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

type batchAnswer struct {
	Finished []struct {
		State    string
		Warnings []string
	}
	Items []struct {
		Path, ID, Text, Hold, Origin string
		Attempt                      int
		Suspect, Exhausted           bool
		Errors                       []struct{ Error string }
	}
	Problem *struct{ Status int }
}

func (a batchAnswer) states() string {
	var states []string
	for _, f := range a.Finished {
		states = append(states, f.State)
	}
	return strings.Join(states, " ")
}

func (a batchAnswer) texts() (texts string) {
	for _, item := range a.Items {
		texts += item.Text
	}
	return texts
}

// finish returns a request body that applies one action to each of a's items.
func (a batchAnswer) finish(actions ...string) string {
	var entries []string
	for i, action := range actions {
		entry := fmt.Sprintf(`{"hold":%q,"action":%q`, a.Items[i].Hold, action)
		if action == "retry" && !a.Items[i].Exhausted {
			entry += `,"error":"<b>bad</b>"`
		}
		entries = append(entries, entry+"}")
	}
	return `{"finish":[` + strings.Join(entries, ",") + "]}"
}

func (s *site) batch(t *testing.T, query, body string, headers ...string) (a batchAnswer) {
	t.Helper()
	if err := json.Unmarshal([]byte(s.expect(t, 200, "POST /v1/queues/q/batch?"+query, body, headers...).body), &a); err != nil {
		t.Fatal(err)
	}
	return a
}

// withJobs runs f on a server whose queue q has a job for each letter.
func withJobs(t *testing.T, letters string, f func(t *testing.T, s *site, session string)) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		for _, letter := range letters {
			sites[0].expect(t, 201, "POST /v1/queues/q", string(letter))
		}
		f(t, sites[0], sites[0].open(t, "?ttl=10m"))
	})
}

func TestBatchFinishesEachItemAndCanBeRepeated(t *testing.T) {
	withJobs(t, "abcdefgh", func(t *testing.T, s *site, session string) {
		first := s.batch(t, "take=6", "", session, "Idempotency-Key: 1")
		if again := s.batch(t, "take=0", "", session, "Idempotency-Key: 1"); first.texts() != "abcdef" || again.texts() != "abcdef" {
			t.Fatalf("claimed %q, and %q in the repeat", first.texts(), again.texts())
		}
		s.expect(t, 200, "DELETE /v1/nodes"+first.Items[1].Path+"?recursive=true", "")
		body := first.finish("ack", "ack", "retry", "refund", "release", "ack")
		for _, want := range []string{"done lost delayed ready ready done", strings.TrimSpace(strings.Repeat("repeated ", 6))} {
			if got := s.batch(t, "take=1&retry_delay=2s", body, session, "Idempotency-Key: 2"); got.states() != want || got.texts() != "g" {
				t.Errorf("got %q and claimed %q; want %q", got.states(), got.texts(), want)
			}
		}
		rest := s.batch(t, "take=9", "", session)
		if rest.texts() != "ehd" || rest.Items[0].Attempt != 2 || rest.Items[2].Attempt != 1 {
			t.Errorf("then claimed %+v", rest.Items)
		}
		retried := s.batch(t, "take=9&wait=1m", "", session)
		if job := retried.Items[0]; job.ID != first.Items[2].ID || job.Origin != "/queues/q" || len(job.Errors) != 1 || job.Errors[0].Error != "<b>bad</b>" {
			t.Errorf("the retried job is %+v", job)
		}
		s.batch(t, "", retried.finish("ack"), session)
		if tree := s.ask(t, "GET /v1/tree/queues/q?data=true", "").body; strings.Contains(tree, "bad") {
			t.Errorf("a finished job has left its error: %s", tree)
		}
	})
}

func TestBatchThatClaimedNothingStaysEmpty(t *testing.T) {
	withJobs(t, "", func(t *testing.T, s *site, session string) {
		s.batch(t, "take=1&wait=1s", "", session, "Idempotency-Key: 1")
		s.expect(t, 201, "POST /v1/queues/q", "a")
		if late := s.batch(t, "take=1", "", session, "Idempotency-Key: 1"); late.texts() != "" {
			t.Errorf("a delayed duplicate has claimed %q", late.texts())
		}
	})
}

func TestBatchIsolatesSuspectsAndFailsExhaustedItems(t *testing.T) {
	withJobs(t, "abc", func(t *testing.T, s *site, session string) {
		const policy = "max_attempts=2&"
		s.batch(t, "", s.batch(t, "take=2", "", session).finish("release", "release"), session)
		suspect := s.batch(t, policy+"take=3", "", session)
		if suspect.texts() != "a" || !suspect.Items[0].Suspect {
			t.Fatalf("claimed %+v", suspect.Items)
		}
		s.batch(t, "", suspect.finish("release"), session)
		exhausted := s.batch(t, policy+"take=3", "", session)
		if exhausted.texts() != "a" || !exhausted.Items[0].Exhausted || exhausted.Items[0].Suspect {
			t.Fatalf("then claimed %+v", exhausted.Items)
		}
		if got := s.batch(t, policy, exhausted.finish("retry"), session); got.states() != "failed" {
			t.Errorf("the job is %s", got.states())
		}
		s.run(t, []step{
			{"GET /v1/queues/q/items?state=failed", "", "", 200, `"attempts":2`},
			{"GET /v1/queues/q/items?state=failed", "", "", 200, "the worker crashed"},
			{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_items{queue="/queues/q",state="failed"} 1`},
			{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_items{queue="/queues/q",state="blocked"} 0`},
			{"GET /v1/queues/q", "", "", 200, `"length":2`},
		})
	})
}

func TestBatchReportsRejectionsPerItem(t *testing.T) {
	withJobs(t, "abcd", func(t *testing.T, s *site, session string) {
		const readOnly = `{"acl":["world:anyone:r"]}`
		taken := s.batch(t, "take=3", "", session)
		next := s.items(t, "GET /v1/queues/q/items?state=ready").Items[0]
		s.expect(t, 201, "PUT /v1/nodes/forbidden", "")
		for _, path := range []string{"/forbidden", taken.Items[0].Path, "/queues/q/items/" + next.Name} {
			s.expect(t, 200, "PUT /v1/acl"+path, readOnly)
		}
		got := s.batch(t, "take=3&max_attempts=1&to=/forbidden", taken.finish("ack", "ack", "retry"), session, "Idempotency-Key: 1")
		if got.states() != "held done delayed" || got.Problem == nil || got.Problem.Status != 403 ||
			!slices.ContainsFunc(got.Finished[2].Warnings, func(w string) bool { return strings.HasPrefix(w, "cannot move job to the failed queue /forbidden") }) {
			t.Errorf("got %+v", got)
		}
		if got := s.batch(t, "", taken.finish("release"), session); got.states() != "ready" {
			t.Errorf("the release of a forbidden job: %+v", got)
		}
		s.expect(t, 403, "POST /v1/queues/q/batch?take=1", "", session)
	})
}

func TestBatchFinishesItemsWhenNoClaimFits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 1)
		s, session := sites[0], sites[0].open(t, "?ttl=10m")
		s.expect(t, 200, "POST /v1/transactions", `{"then":[`+strings.Repeat(`{"enqueue":{"queue":"q"}},`, 299)+`{"enqueue":{"queue":"q"}}]}`)
		if err := admin.ChangeQuota(t.Context(), cluster.Client(t), "/queues", func(q *access.Quota) { q.Nodes.Hard = 1 }); err != nil {
			t.Fatal(err)
		}
		taken := s.batch(t, "take=128", "", session)
		s.batch(t, "take=128", "", session) // uses up the headroom
		got := s.batch(t, "take=8&max_attempts=1", taken.finish("retry"), session, "Idempotency-Key: 1")
		if got.states() != "failed" || len(got.Finished[0].Warnings) != 1 || got.Problem == nil || got.Problem.Status != 507 {
			t.Errorf("got %+v", got)
		}
	})
}

func TestBatchRefundsManyItemsAtOnce(t *testing.T) {
	withJobs(t, strings.Repeat("a", 300), func(t *testing.T, s *site, session string) {
		for _, c := range [][2]string{{"refund", "ready"}, {"ack", "done"}} {
			var all batchAnswer
			for range 3 {
				all.Items = append(all.Items, s.batch(t, "take=1000", "", session).Items...)
			}
			got := s.batch(t, "", all.finish(slices.Repeat([]string{c[0]}, len(all.Items))...), session)
			if strings.Count(got.states(), c[1]) != 300 || all.Items[299].Attempt != 1 {
				t.Errorf("%s: %s", c[0], got.states())
			}
		}
	})
}

func TestBatchRejectsBadRequests(t *testing.T) {
	withJobs(t, "a", func(t *testing.T, s *site, session string) {
		taken := s.batch(t, "take=1", "", session)
		entry := strings.TrimSuffix(strings.TrimPrefix(taken.finish("ack"), `{"finish":[`), "]}")
		for _, query := range []string{"wait=1s", "take=-1", "max_attempts=x", "retry_delay=1h&max_retry_delay=1s", "to=q", "to=a//b"} {
			s.expect(t, 400, "POST /v1/queues/q/batch?"+query, taken.finish("ack"), session)
		}
		for _, entries := range []string{
			entry + "," + entry, `{"hold":"","action":"ack"}`, `{"hold":"/locks/l/lock-0000000001@0x1","action":"ack"}`,
			strings.Replace(entry, `"ack"`, `"nack"`, 1), strings.Replace(entry, `"ack"`, `"ack","error":""`, 1),
		} {
			s.expect(t, 400, "POST /v1/queues/q/batch", `{"finish":[`+entries+"]}", session)
		}
		s.run(t, []step{{"GET /v1/queues/q/items", "", "", 200, `"claimed":1`}})
	})
}

func TestFailPostponeAndRequeue(t *testing.T) {
	withJobs(t, "a", func(t *testing.T, s *site, session string) {
		var id string
		take := func(attempt int) string {
			job := s.batch(t, "take=1&wait=1m", "", session).Items[0]
			if job.Attempt != attempt || id != "" && job.ID != id {
				t.Errorf("attempt %d of %s delivered %+v", attempt, id, job)
			}
			id = job.ID
			return "Coxswain-Hold: " + job.Hold
		}
		s.expect(t, 204, "POST /v1/queues/q/release?refund&delay=1s", "", take(1))
		s.run(t, []step{{"POST /v1/queues/q/fail?max_attempts=0", "first", take(1), 200, `"delayed"`}})
		hold := take(2)
		for _, want := range []string{"failed", "repeated"} {
			if got := s.expect(t, 200, "POST /v1/queues/q/fail", "second", hold, "Idempotency-Key: fail").field(t, "state"); got != want {
				t.Errorf("the job is %s, want %s", got, want)
			}
		}
		body := `{"id":"` + id + `"}`
		s.run(t, []step{
			{"POST /v1/queues/q/fail", "third", hold, 412, ""},
			{"GET /v1/queues/q/items?state=dead", "", "", 400, "want one of"},
			{"POST /v1/queues/q/requeue", body, "Idempotency-Key: requeue", 204, ""},
			{"POST /v1/queues/q/requeue", body, "Idempotency-Key: requeue", 204, ""},
			{"POST /v1/queues/q/requeue", body, "", 400, "has not failed"},
		})
		s.run(t, []step{
			{"POST /v1/queues/q/fail?to=f", "", take(1), 200, `"failed"`},
			{"GET /v1/queues/f/items", "", "", 200, `"origin":"/queues/q","from":"/queues/q","errors":[{"attempt":1,`},
			{"GET /v1/queues/f/items", "", "", 200, `"error":"second"}]`},
			{"GET /v1/queues/f/items?state=failed", "", "", 200, `"from":"/queues/q"`},
			{"POST /v1/queues/f/requeue", body, "", 204, ""},
			{"POST /v1/queues/f/requeue", body, "", 404, ""},
		})
		take(1)
	})
}

func TestKeysPausesAndSchedules(t *testing.T) {
	withJobs(t, "", func(t *testing.T, s *site, session string) {
		id := s.expect(t, 201, "POST /v1/queues/q?key=k&keep=1h", "a").field(t, "path")
		s.run(t, []step{
			{"POST /v1/queues/q?key=k&delay=1s", "b", "", 200, `{"path":"` + id + `","existed":true}`},
			{"POST /v1/transactions", `{"then":[{"enqueue":{"queue":"q","key":"k"}},{"incr":{"path":"/n"}}]}`, "", 200, `{"path":"` + id + `","existed":true}`},
			{"POST /v1/queues/q?key=", "", "", 400, "empty"},
			{"POST /v1/queues/q?keep=1s", "", "", 400, "keep"},
			{"POST /v1/queues/q?key=x&keep=0s", "", "", 400, "keep"},
			{"PUT /v1/queues/q/pause", "", "Idempotency-Key: pause", 204, ""},
			{"GET /v1/queues/q", "", "", 200, `"length":1,"paused":true`},
			{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_paused{queue="/queues/q"} 1`},
			{"POST /v1/queues/q/take", "", session, 204, ""},
			{"DELETE /v1/queues/q/pause", "", "", 204, ""},
			{"PUT /v1/queues/q/pause", "", "Idempotency-Key: pause", 204, ""}, // a delayed duplicate
			{"POST /v1/queues/q/take", "", session, 200, `"text":"a"`},
			{"PUT /v1/queues/q/schedules/s?cron=daily", "", "", 400, "invalid cron expression"},
			{"PUT /v1/queues/q/schedules/s?cron=*+*+*+*+*+*&priority=1", "tick", "Idempotency-Key: schedule", 204, ""},
			{"POST /v1/queues/q/take?wait=1m", "", session, 200, `"due_ms":`},
		})
		time.Sleep(70 * time.Second) // virtual
		s.run(t, []step{
			{"GET /v1/queues/q/schedules", "", "", 200, `"overdue":true`},
			{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_schedule_overdue_seconds{queue="/queues/q",schedule="s"} 69`},
			{"DELETE /v1/queues/q/schedules/s", "", "", 204, ""},
			{"GET /v1/queues/q/schedules", "", "", 200, `{"schedules":[]}`},
		})
	})
}

func TestRefundedItemAlwaysGoesBehindTheOthers(t *testing.T) {
	withJobs(t, "", func(t *testing.T, s *site, session string) {
		for _, batched := range []bool{false, true} {
			s.expect(t, 201, "POST /v1/queues/q", "a")
			for refunds := range 14 {
				want := 1
				if batched { // as a worker that stops
					want = max(1, refunds-9)
				}
				taken := s.batch(t, "take=1", "", session)
				if taken.texts() != "a" || taken.Items[0].Attempt != want {
					t.Fatalf("after %d refunds, got %+v, want attempt %d", refunds, taken.Items, want)
				}
				s.expect(t, 201, "POST /v1/queues/q", "b")
				if batched {
					s.batch(t, "", taken.finish("refund"), session)
				} else {
					s.expect(t, 204, "POST /v1/queues/q/release?refund", "", "Coxswain-Hold: "+taken.Items[0].Hold)
				}
				next := s.batch(t, "take=1", "", session)
				if next.texts() != "b" {
					t.Fatalf("refund %d left the item in front", refunds+1)
				}
				s.batch(t, "", next.finish("ack"), session)
			}
			s.batch(t, "", s.batch(t, "take=1", "", session).finish("ack"), session)
		}
	})
}

func TestBusyBatchesSkipReadsButRunSchedules(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 1)
		s := sites[0]
		session := s.open(t, "?ttl=10m")
		lookups := func() string {
			var metrics strings.Builder
			cluster.Server(0).WriteMetrics(&metrics)
			return regexp.MustCompile(`(?m)^coxswain_requests_total.*"exists".*$`).FindString(metrics.String())
		}
		s.expect(t, 201, "POST /v1/queues/q", "a")
		taken, skipped := s.batch(t, "take=1", "", session), 0
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) // virtual; the next run is a second away
		s.expect(t, 204, "PUT /v1/queues/q/schedules/s?priority=0&cron=*+*+*+*+*+*", "scheduled")
		for end := time.Now().Add(3 * time.Second); taken.texts() != "scheduled"; {
			if time.Now().After(end) {
				t.Fatal("the schedule did not run")
			}
			s.expect(t, 201, "POST /v1/queues/q", "a")
			time.Sleep(10 * time.Millisecond) // virtual
			before := lookups()
			taken = s.batch(t, "take=1", taken.finish("ack"), session)
			if before != "" && lookups() == before {
				skipped++
			}
		}
		if skipped == 0 {
			t.Error("every batch looked for tickets")
		}
	})
}
