package gateway_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/decoy"
)

func TestQueueListAsMetrics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		const scraper = "Accept: application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.2,*/*;q=0.1"
		s.expect(t, 201, "POST /v1/queues/q", "")
		s.expect(t, 201, "POST /v1/queues/q?delay=1h", "")
		s.expect(t, 201, "POST /v1/queues/"+url.PathEscape("a\"} 9\\n\u00a0é")+"?delay=1h", "")
		time.Sleep(90 * time.Second) // virtual
		s.run(t, []step{
			{"GET /v1/queues", "", scraper, 200, "# TYPE coxswain_queue_length gauge\n"},
			{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_length{queue="/queues/q"} 2` + "\n"},
			{"GET /v1/queues", "", scraper, 200, `coxswain_queue_items{queue="/queues/q",state="delayed"} 1` + "\n"},
			{"GET /v1/queues", "", scraper, 200, `coxswain_queue_oldest_age_seconds{queue="/queues/q"} 90`},
			{"GET /v1/queues", "", scraper, 200, `coxswain_queue_oldest_age_seconds{queue="/queues/a\"} 9\\n` + "\u00a0é\"} 0\n"},
			{"GET /v1/queues", "", scraper, 200, "\ncoxswain_queues_incomplete 0\n"},
			{"GET /v1/queues", "", "Accept: application/json, text/plain, */*", 200, `{"queues":[`},
			{"GET /v1/queues?format=json", "", scraper, 200, `{"queues":[`},
			{"GET /v1/queues?format=xml", "", "", 400, "want json or prometheus"},
		})
	})
}

func TestQueueMetricsCountFailedItemsInAnyQueue(t *testing.T) {
	withJobs(t, "abc", func(t *testing.T, s *site, session string) {
		for _, policy := range []string{"max_attempts=1&", "max_attempts=1&to=dead&"} {
			s.batch(t, policy, s.batch(t, policy+"take=1", "", session).finish("retry"), session)
		}
		s.expect(t, 201, "POST /v1/queues/dead", "not a failure")
		s.run(t, []step{
			{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_failed_items{queue="/queues/q"} 1` + "\n"},
			{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_failed_items{queue="/queues/dead"} 1` + "\n"},
			{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_items{queue="/queues/dead",state="ready"} 2` + "\n"},
			{"POST /v1/queues/dead/batch?take=1", "", session, 200, `"text":"b"`},
			{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_failed_items{queue="/queues/dead"} 0` + "\n"},
		})
	})
}

func TestQueueMetricsCountFailedItemsBehindBacklog(t *testing.T) {
	if testing.Short() {
		t.Skip("adds 200,000 items")
	}
	withJobs(t, "ab", func(t *testing.T, s *site, session string) {
		for _, policy := range []string{"max_attempts=1&", "max_attempts=1&to=dead&"} {
			s.batch(t, policy, s.batch(t, policy+"take=1", "", session).finish("retry"), session)
		}
		for _, queue := range []string{"q", "dead"} {
			ops := strings.Repeat(`,{"enqueue":{"queue":"`+queue+`","text":"x"}}`, 1000)
			for range 100 {
				s.expect(t, 200, "POST /v1/transactions", `{"then":[`+ops[1:]+`]}`)
			}
		}
		s.run(t, []step{
			{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_failed_items{queue="/queues/q"} 1` + "\n"},
			{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_failed_items{queue="/queues/dead"} 1` + "\n"},
			{"GET /v1/queues?format=prometheus", "", "", 200, "\ncoxswain_queues_incomplete 1\n"},
		})
	})
}

func TestQueueMetricsCountUnsuccessfulAttempts(t *testing.T) {
	withJobs(t, "a", func(t *testing.T, s *site, session string) {
		expect := func(attempts string) {
			t.Helper()
			s.run(t, []step{{"GET /v1/queues?format=prometheus", "", "", 200, `coxswain_queue_attempts_max{queue="/queues/q"} ` + attempts + "\n"}})
		}
		running := s.batch(t, "take=1", "", session)
		expect("0")
		s.batch(t, "", running.finish("retry"), session)
		expect("1")
	})
}

func TestQueueMetricsFollowPermissions(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	s, login := serve(t, c.Cluster, 0), "Authorization: Bearer "+c.Member
	text := s.expect(t, 200, "GET /v1/queues?format=prometheus", "", login).body
	if n := strings.Count(text, "coxswain_queue_length{"); n != 1 || !strings.Contains(text, `length{queue="/namespaces/`+decoy.Inside+`/queues/x"}`) {
		t.Errorf("a member got:\n%s", text)
	}
}
