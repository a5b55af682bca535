//go:build engines

package engines

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	defaultNamespace = "/api/v1/namespaces/default"
	configMaps       = defaultNamespace + "/configmaps"

	// churnEvery is the interval of the five requests in churn.run, for ten per second.
	churnEvery = 500 * time.Millisecond

	// lastObject names the ConfigMap whose creation ends the watch.
	lastObject = "last"
)

// A change identifies a write and its watch event.
type change struct {
	name     string
	revision int64 // 0 for a deletion, whose response has none; names are not reused
}

// churn writes ConfigMaps and records the outcomes.
type churn struct {
	api *apiClient

	mu           sync.Mutex
	acknowledged []change
	latencies    map[string][]time.Duration // by request kind, including failed requests
	failures     []string
}

// configMap returns a ConfigMap with 1 KiB of random data.
func configMap(name string) *object {
	return &object{Metadata: metadata{Name: name}, Data: map[string]string{"data": randomBase64(768)}}
}

func permanentName(i int) string { return fmt.Sprint("object-", i) }

// newChurn creates the permanent objects.
func newChurn(t *testing.T, api *apiClient) *churn {
	group, ctx := errgroup.WithContext(t.Context())
	group.SetLimit(16)
	for i := range *objectCount {
		group.Go(func() error {
			_, err := api.do(ctx, http.MethodPost, configMaps, configMap(permanentName(i)))
			return err
		})
	}
	check(t, group.Wait())
	return &churn{api: api, latencies: map[string][]time.Duration{}}
}

// run sends requests until stop is closed, and waits for their responses. It keeps its rate during
// an outage, so that the percentiles include the outage in full.
func (c *churn) run(ctx context.Context, stop <-chan struct{}) {
	var requests sync.WaitGroup
	defer requests.Wait()
	tick := time.Tick(churnEvery)
	for n := 0; ; n++ {
		select {
		case <-stop:
			return
		case <-tick:
		}
		permanent, temporary := permanentName(rand.N(*objectCount)), fmt.Sprint("temporary-", n)
		requests.Go(func() { c.send(ctx, "get", http.MethodGet, configMaps+"/"+permanent, nil) })
		// The API server serves this list after a progress notification from the store.
		requests.Go(func() { c.send(ctx, "list", http.MethodGet, defaultNamespace+"/serviceaccounts", nil) })
		requests.Go(func() { c.write(ctx, http.MethodPut, permanent) })
		requests.Go(func() {
			if c.write(ctx, http.MethodPost, temporary) {
				c.write(ctx, http.MethodDelete, temporary)
			}
		})
	}
}

// write creates, replaces or deletes a ConfigMap, and reports whether that succeeded.
func (c *churn) write(ctx context.Context, method, name string) bool {
	path, in := configMaps+"/"+name, configMap(name)
	switch method {
	case http.MethodPost:
		path = configMaps
	case http.MethodDelete:
		in = nil
	}
	out, ok := c.send(ctx, "write", method, path, in)
	if ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.acknowledged = append(c.acknowledged, change{name, out.Metadata.Revision})
	}
	return ok
}

func (c *churn) send(ctx context.Context, kind, method, path string, in *object) (object, bool) {
	began := time.Now()
	out, err := c.api.do(ctx, method, path, in)
	c.record(kind, began, err)
	return out, err == nil
}

func (c *churn) record(kind string, began time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latencies[kind] = append(c.latencies[kind], time.Since(began).Round(100*time.Microsecond))
	if err != nil {
		c.failures = append(c.failures, fmt.Sprintf("%s %s: %v", began.Format(time.TimeOnly), kind, err))
	}
}

// report logs the outcomes after run has returned. A fault may fail the requests in flight, but
// not one request in twenty.
func (c *churn) report(t *testing.T) {
	for _, failure := range c.failures {
		t.Logf("%s: %s", t.Name(), failure)
	}
	total := 0
	for _, kind := range slices.Sorted(maps.Keys(c.latencies)) {
		sorted := slices.Sorted(slices.Values(c.latencies[kind]))
		n := len(sorted)
		total += n
		t.Logf("%s: %s: %d requests, p50 %v, p99 %v, max %v", t.Name(), kind, n, sorted[n/2], sorted[n*99/100], sorted[n-1])
	}
	t.Logf("%s: %d of %d requests failed", t.Name(), len(c.failures), total)
	if len(c.failures) >= total/20 {
		t.Error("too many requests failed")
	}
}

// An informer keeps a copy of the ConfigMaps' revisions, as a controller does.
type informer struct {
	objects  map[string]int64
	revision int64
	seen     map[change]bool
}

// watch applies events until lastObject exists. It resumes a watch that the API server closes.
// An error event such as 410 Gone is final, because a new list would skip changes.
func (in *informer) watch(ctx context.Context, api *apiClient) error {
	for in.objects[lastObject] == 0 {
		body, err := api.open(ctx, http.MethodGet, fmt.Sprint(configMaps, "?watch=true&resourceVersion=", in.revision), nil)
		if err != nil {
			return err
		}
		for events := json.NewDecoder(body); err == nil && in.objects[lastObject] == 0; {
			err = in.apply(events)
		}
		body.Close()
		if err != io.EOF {
			return err
		}
	}
	return nil
}

func (in *informer) apply(events *json.Decoder) error {
	var event struct {
		Type   string
		Object object
	}
	if err := events.Decode(&event); err != nil {
		return err
	}
	name, revision := event.Object.Metadata.Name, event.Object.Metadata.Revision
	switch _, exists := in.objects[name]; {
	case event.Type == "ERROR":
		return fmt.Errorf("watch failed after revision %d: %s", in.revision, event.Object.Message)
	case revision <= in.revision, exists == (event.Type == "ADDED"):
		return fmt.Errorf("unexpected event after revision %d: %s %s at %d", in.revision, event.Type, name, revision)
	case event.Type == "DELETED":
		delete(in.objects, name)
	default:
		in.objects[name] = revision
	}
	in.revision = revision
	in.seen[change{name, in.objects[name]}] = true
	return nil
}
