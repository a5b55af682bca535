//go:build interop && unix

package clients_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/recipes"
)

// A partner is the API that the webhook examples call. It rejects invalid events until it is fixed,
// and a flaky event once.
type partner struct {
	mu       sync.Mutex
	fixed    bool
	calls    map[string]int // by idempotency key
	accepted map[string]int
}

func (p *partner) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var event struct{ ID string }
	err := json.NewDecoder(r.Body).Decode(&event)
	key := r.Header.Get("Idempotency-Key")
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls[key]++
	switch {
	case err != nil, event.ID == "invalid" && !p.fixed:
		http.Error(w, "unknown currency", http.StatusUnprocessableEntity)
	case event.ID == "flaky" && p.calls[key] == 1:
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		p.accepted[key]++
	}
}

// TestInteropWebhookExamples runs the Python and the Node example as replicas of one service, and
// sends each event to both.
func TestInteropWebhookExamples(t *testing.T) {
	s := startJobService(t, buildWorkers(t))
	p := &partner{calls: map[string]int{}, accepted: map[string]int{}}
	api := httptest.NewServer(p)
	t.Cleanup(api.Close)
	addrs, err := ports.Free(2)
	check(t, err)
	var replicas []*workerProcess
	for i, command := range [][2]string{{clients.Python(t), "python/webhooks.py"}, {"node", "node/webhooks.mjs"}} {
		env := []string{"PORT=" + strings.TrimPrefix(addrs[i], "127.0.0.1:"), "PARTNER_URL=" + api.URL, "NIGHTLY=* * * * * *"}
		replicas = append(replicas, s.startProgram(env, command[0], s.example(command[1])))
	}
	send := func(addr, event string) (id []byte) {
		s.await("a replica", func() bool {
			response, err := http.Post("http://"+addr, "application/json", strings.NewReader(fmt.Sprintf(`{"id":%q}`, event)))
			if err != nil {
				return false
			}
			defer response.Body.Close()
			id, err = io.ReadAll(response.Body)
			return err == nil && response.StatusCode == http.StatusOK
		})
		return id
	}
	ids := map[string]string{}
	for _, event := range append(numbered("good", 8), "flaky", "invalid") {
		first, second := send(addrs[0], event), send(addrs[1], event)
		if !bytes.Equal(first, second) {
			t.Errorf("event %s became the jobs %s and %s", event, first, second)
		}
		ids[event] = string(first)
	}

	hooks := recipes.NewQueue(s.c, "/queues/hooks")
	s.await("the failed job", func() bool {
		for _, err := range hooks.Failed(s.ctx) {
			check(t, err)
			return true
		}
		return false
	})
	failures, err := hooks.Failures(s.ctx, ids["invalid"])
	if check(t, err); len(failures) != 1 || !strings.Contains(failures[0].Error, "422: unknown currency") {
		t.Errorf("the failed job has the errors %v", failures)
	}
	p.mu.Lock()
	p.fixed = true
	p.mu.Unlock()
	check(t, hooks.Requeue(s.ctx, ids["invalid"]))
	s.await("all events and a scheduled run", func() bool {
		done, _ := s.c.Get(s.ctx, "/done/hook")
		_, ran, _ := s.c.Exists(s.ctx, "/done/nightly")
		return ran && string(done.Data) == fmt.Sprint(len(ids))
	})
	for _, w := range replicas {
		s.stop(w)
	}
	api.Close()
	for event, id := range ids {
		if p.accepted[id] != 1 {
			t.Errorf("the partner accepted event %s %d times under its job's ID", event, p.accepted[id])
		}
	}
}
