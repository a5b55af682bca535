package gateway_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/decoy"
)

// A walkStep is a request for an OpenAPI operation, and a part of its response in the namespace.
// The steps depend on their predecessors.
type walkStep struct {
	operation, request, body string
	status                   int
	want                     string
	onPath                   bool // without the namespace, a member must get a hint
}

var walk = []walkStep{
	{"getNode", "GET /v1/nodes/data", "", 200, "inside", true},
	{"listChildren", "GET /v1/children/data", "", 200, "inside", true},
	{"listTree", "GET /v1/tree/data", "", 200, `"/data/inside"`, true},
	{"getACL", "GET /v1/acl/data/inside", "", 200, "", true},
	{"getPermissions", "GET /v1/may/data", "", 200, "cdrwa", false},
	{"explain", "GET /v1/explain/locks/x", "", 200, "inside", true},
	{"getLock", "GET /v1/locks/x", "", 200, "inside", true},
	{"getSemaphore", "GET /v1/semaphores/x", "", 200, "", true},
	{"getQueue", "GET /v1/queues/x", "", 200, "", true},
	{"getLeader", "GET /v1/elections/x", "", 200, "inside", true},
	{"listServices", "GET /v1/services?instances", "", 200, "inside", true},
	{"getService", "GET /v1/services/x", "", 200, "inside", true},
	{"listPrometheusTargets", "GET /v1/prometheus/targets", "", 200, "inside", true},
	{"getConfig", "GET /v1/config/x", "", 200, "inside", true},
	{"listNamespaces", "GET /v1/namespaces", "", 200, "inside", false},
	{"getUsage", "GET /v1/usage", "", 200, `"path":"/"`, false},
	{"getIdentity", "GET /v1/whoami", "", 200, `"roles":["admin"]`, false},
	{"listSessions", "GET /v1/sessions", "", 200, "inside", false},
	{"getSession", "GET /v1/sessions/$INSIDE", "", 200, `"/groups/x/inside"`, false},
	{"getSession", "GET /v1/sessions/$OUTSIDE", "", 404, "not in namespace", false},

	{"watch", "GET /v1/watch/data?recursive&since=1", "", 200, `"/data/inside"`, true},
	{"watchChanges", "GET /v1/changes?paths=/data/inside&since=1", "", 200, `"/data/inside"`, true},
	{"getLeader", "GET /v1/elections/x?follow", "", 200, "inside", true},
	{"getService", "GET /v1/services/x?follow", "", 200, "inside", true},
	{"getConfig", "GET /v1/config/x?follow", "", 200, "inside", true},

	{"createNode", "POST /v1/nodes/new", "1", 201, `"/new"`, true},
	{"putNode", "PUT /v1/nodes/data", "inside", 200, "", true},
	{"setACL", "PUT /v1/acl/new", `{"acl":["world:anyone:r"]}`, 200, "", true},
	{"transact", "POST /v1/transactions", `{"if":[{"check":{"path":"/new"}}],"then":[{"create":{"path":"/t"}}]}`, 200, `"/t"`, true},
	{"deleteNode", "DELETE /v1/nodes/new", "", 200, "", true},
	{"setConfig", "PUT /v1/config/x", "2", 200, "", true},
	{"rollBackConfig", "POST /v1/config/x?rollback=1", "", 200, "", true},
	{"acquireLock", "POST /v1/locks/y", "", 200, `"/locks/y"`, true},
	{"getOwnSession", "GET /v1/session", "", 200, `["/locks/y/`, false},
	{"releaseLock", "DELETE /v1/locks/y", "", 200, "", true},
	{"acquirePermits", "POST /v1/semaphores/y?permits=1", "", 200, `"/semaphores/y/`, true},
	{"putItem", "POST /v1/queues/y", "inside", 201, `"/queues/y/`, true},
	{"listQueues", "GET /v1/queues", "", 200, `"/queues/x"`, false},
	{"listItems", "GET /v1/queues/x/items", "", 200, "inside", true},
	{"listRoots", "GET /v1/roots", "", 200, `["/"]`, false},
	{"takeItem", "POST /v1/queues/y/take", "", 200, "inside", true},
	{"putItem", "POST /v1/queues/y?key=k", "inside", 201, `"/queues/y/`, true},
	{"exchangeItems", "POST /v1/queues/y/batch?take=2", "", 200, `"origin":"/queues/y"`, true},
	{"pauseQueue", "PUT /v1/queues/y/pause", "", 204, "", true},
	{"resumeQueue", "DELETE /v1/queues/y/pause", "", 204, "", true},
	{"putSchedule", "PUT /v1/queues/y/schedules/inside?cron=@yearly", "", 204, "", true},
	{"listSchedules", "GET /v1/queues/y/schedules", "", 200, "schedules", true},
	{"deleteSchedule", "DELETE /v1/queues/y/schedules/inside", "", 204, "", true},
	{"takeTokens", "POST /v1/limiters/y?rate=1&burst=1", "", 200, "true", true},
	{"setLimit", "PUT /v1/limiters/y?rate=1&burst=1", "", 204, "", true},
	{"joinPartitions", "POST /v1/partitions/y/join", `{"member":"a","partitions":["p"]}`, 200, `"/partitions/y/members/a@`, true},
	{"awaitAssignment", "POST /v1/partitions/y/assignment", `{"member":"a","partitions":["p"]}`, 200, `["/partitions/y/locks/p-p"]`, true},
	{"leavePartitions", "DELETE /v1/partitions/y/join?ticket=member@0x1", "", 404, "no such member", true},
	{"campaign", "POST /v1/elections/y", "", 200, "", true},
	{"proclaim", "PUT /v1/elections/y", "v", 204, "", true},
	{"resign", "DELETE /v1/elections/y", "", 200, "", true},
	{"registerInstance", "PUT /v1/services/y/a", `{"address":"10.0.0.2:80"}`, 201, "", true},
	{"reportHealth", "PUT /v1/services/y/a/health", `{"health":"critical"}`, 200, "", true},
	{"deregisterInstance", "DELETE /v1/services/y/a", "", 204, "", true},
	{"killSession", "DELETE /v1/sessions/$OUTSIDE", "", 404, "not in namespace", false},
	{"killSession", "DELETE /v1/sessions/$INSIDE", "", 204, "", false},
}

// notInWalk concern only the caller's own session or token, or the servers. The last three need
// a hold, and are in TestQueueInNamespace.
var notInWalk = []string{
	"getIndex", "getOpenAPI", "getCluster", "openSession", "renewSession", "closeSession", "rotateToken",
	"makeItemDue", "cancelItem", // in TestQueueIsOperatedInNamespace
	"failItem", "requeueItem", // in TestReleaseRefundsOrMovesAnItem
	"getJob", "abortJob", "reportProgress", // in TestJobIsAbortedInNamespace
	"sendBundle", // in TestBundleStaysInItsNamespace
	"ackItem", "releaseItem", "releasePermits",
}

// send returns the status and the body, which for a stream ends at step.want or a decoy.
func (step walkStep) send(t *testing.T, s *site, c *decoy.Cluster, query, token, session string) (int, string) {
	t.Helper()
	request := strings.NewReplacer("$INSIDE", c.InsideSession.String(), "$OUTSIDE", c.OutsideSession.String()).Replace(step.request)
	method, path, _ := strings.Cut(request, " ")
	if !strings.Contains(path, "?") {
		path += "?"
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, s.url+path+"&"+query, strings.NewReader(step.body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	if session != "" {
		r.Header.Set("Coxswain-Session", session)
	}
	if step.operation == "releaseLock" || step.operation == "resign" { // in place of the hold
		r.Header.Set("Idempotency-Key", rand.Text())
	}
	response, err := (&http.Client{Transport: s.transport}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var body strings.Builder
	stream := response.Header.Get("Content-Type") == "text/event-stream"
	for err == nil && (!stream || !strings.Contains(body.String(), step.want) && !strings.Contains(body.String(), decoy.Outside)) {
		_, err = io.CopyN(&body, response.Body, 1)
	}
	return response.StatusCode, body.String()
}

func walkSession(t *testing.T, s *site, token string) string {
	return s.expect(t, 201, "POST /v1/sessions?ttl=10m", "", "Authorization: Bearer "+token).field(t, "session")
}

func TestEveryRouteHonoursOrRejectsNamespace(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	s := serve(t, c.Cluster, 0)
	var described struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	if err := json.Unmarshal([]byte(s.expect(t, 200, "GET /v1/openapi.json", "").body), &described); err != nil || len(described.Paths) == 0 {
		t.Fatal("no routes:", err)
	}
	for path, methods := range described.Paths {
		for method, o := range methods {
			if !slices.Contains(notInWalk, o.OperationID) && !slices.ContainsFunc(walk, func(s walkStep) bool { return s.operation == o.OperationID }) {
				t.Errorf("the namespace walk has no step for %s %s (%s)", method, path, o.OperationID)
			}
		}
	}
	session := walkSession(t, s, c.Administrator)
	for _, step := range walk {
		status, body := step.send(t, s, c, "namespace="+decoy.Inside, c.Administrator, session)
		if c.Check(t, step.request, body); status != step.status || !strings.Contains(body, step.want) {
			t.Errorf("%s: got %d %s, want %d with %s", step.request, status, body, step.status, step.want)
		}
	}
}

func TestEveryRouteHintsAtOmittedNamespace(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	s := serve(t, c.Cluster, 0)
	session := walkSession(t, s, c.Member)
	absent := strings.NewReplacer("/data", "/absent", "/x", "/absent") // must not look like an empty result
	for _, step := range walk {
		for _, step.request = range slices.Compact([]string{step.request, absent.Replace(step.request)}) {
			if step.want = "data:"; !step.onPath {
				continue
			}
			if status, body := step.send(t, s, c, "", c.Member, session); status < 400 || !strings.Contains(body, "?namespace=inside selects") {
				t.Errorf("%s gave no hint: %d %s", step.request, status, body)
			}
		}
	}
}

func TestEveryReadWorksWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 2)
	s := serve(t, c.Cluster, 0)
	c.LoseQuorum()
	for _, step := range walk {
		stream := strings.Contains(step.request, "since=") || strings.Contains(step.request, "follow")
		if !strings.HasPrefix(step.request, "GET") || stream || step.operation == "getOwnSession" {
			continue
		}
		if status, body := step.send(t, s, c, "level=stale&namespace="+decoy.Inside, c.Administrator, ""); status != step.status || !strings.Contains(body, step.want) {
			t.Fatalf("%s: got %d %s, want %d with %s", step.request, status, body, step.status, step.want)
		}
	}
}

func TestNarrowRoleSelectsNamespace(t *testing.T) {
	t.Parallel()
	c := decoy.Start(t, 1)
	narrow := "Authorization: Bearer " + c.Narrow
	serve(t, c.Cluster, 0).run(t, []step{
		{"GET /v1/config/x?namespace=inside", "", narrow, 200, "inside"},
		{"GET /v1/nodes/data?namespace=inside", "", narrow, 403, ""},
		{"GET /v1/namespaces?namespace=inside", "", narrow, 403, ""},
		{"GET /v1/config/x?namespace=decoy", "", narrow, 403, "role decoy"},
		{"GET /v1/config/absent", "", narrow, 403, "?namespace=inside"},
		{"GET /v1/whoami", "", narrow, 200, `"roles":["narrow"],"namespaces":["inside"]`},
		{"POST /v1/sessions?name=" + strings.Repeat("n", 129), "", narrow, 400, "128 bytes"},
	})
}
