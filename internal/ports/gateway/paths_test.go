package gateway_test

import "testing"

func TestNameWithLeadingSlashIsAPath(t *testing.T) {
	t.Parallel()
	_, sites := upToDate(t, 1)
	s := sites[0]
	session := s.open(t, "?ttl=10m")
	s.run(t, []step{
		{"POST /v1/locks/%2Fapp%2Flock", "", session, 200, `"hold":"/app/lock/`},
		{"DELETE /v1/locks/%2Fapp%2Flock", "", session + "\nIdempotency-Key: k", 200, `"lock":"/app/lock"`},
		{"POST /v1/elections/%2Fapp%2Fleader", "", session, 200, `"hold":"/app/leader/`},
		{"POST /v1/semaphores/%2Fapp%2Fpool?permits=2", "", session, 200, `"hold":"/app/pool/`},
		{"POST /v1/queues/%2Fapp%2Fjobs", "a", "", 201, `"/app/jobs/items/`},
		{"POST /v1/transactions", `{"then":[{"enqueue":{"queue":"/app/jobs","text":"b"}}]}`, "", 200, `"/app/jobs/items/`},
		{"GET /v1/queues/%2Fapp%2Fjobs", "", "", 200, `"length":2`},
		{"PUT /v1/config/%2Fapp%2Flimits", "1", "", 200, `"path":"/app/limits"`},
		{"POST /v1/locks/%2F", "", session, 400, ""},
		{"POST /v1/locks/%2Fapp%2F..%2Flock", "", session, 400, ""},
	})
}
