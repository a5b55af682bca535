//go:build interop && unix

package clients_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/clients"
)

var (
	bundlesSeed  = flag.Uint64("bundles.seed", 0, "seed of TestInteropBundledCallsAreLinearizable; 0 picks one")
	bundlesCalls = flag.Int("bundles.calls", 80, "calls of each caller in that test")
)

const bundleCallers, bundleKeys = 48, 12

// A bundleCall is planned by the test, and completed by testdata/bundles.py or bundles.mjs.
type bundleCall struct {
	Op       string `json:"op"` // get, put, conflict (a put with a wrong version) or enqueue
	Path     string `json:"path"`
	Value    string `json:"value"`     // unique for a write; what a get returned
	CancelUS int    `json:"cancel_us"` // when the caller gives up; -1 for never

	Outcome    string `json:"outcome"` // ok, cancelled, or the name of an error
	Begin, End int64  // on the machine's monotonic clock
}

func planBundleCalls(random *rand.Rand, program string) [][]bundleCall {
	plan := make([][]bundleCall, bundleCallers)
	for caller := range plan {
		for i := range *bundlesCalls {
			call := bundleCall{Op: "get", Path: fmt.Sprint("/keys/", random.IntN(bundleKeys)), CancelUS: -1}
			switch n := random.IntN(100); {
			case n < 3:
				call.Path = "/absent"
			case n < 6:
				call.Op = "conflict"
			case n < 25:
				call.Op, call.Path = "enqueue", "/queues/jobs"
			case n < 50:
				call.Op = "put"
			}
			if call.Op != "get" {
				call.Value = fmt.Sprintf("%s %d %d ", program, caller, i)
			}
			if call.Op == "put" && random.IntN(200) == 0 {
				call.Value += strings.Repeat("x", 20_000)
			}
			if random.IntN(100) == 0 {
				call.CancelUS = random.IntN(2) * random.IntN(20_000)
			}
			plan[caller] = append(plan[caller], call)
		}
	}
	return plan
}

// A cuttingProxy cuts the connections of some bundles and shared transactions, before or after the server has run them.
type cuttingProxy struct {
	http.Handler
	bundles, cuts atomic.Int64

	mu     sync.Mutex
	random *rand.Rand
}

func (p *cuttingProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	fate := p.random.IntN(40)
	p.mu.Unlock()
	if r.URL.Path == "/v1/bundles" || r.URL.Path == "/v1/transactions" {
		p.bundles.Add(1)
		if fate == 1 {
			p.Handler.ServeHTTP(httptest.NewRecorder(), r)
		}
		if fate <= 1 {
			p.cuts.Add(1)
			panic(http.ErrAbortHandler)
		}
	}
	p.Handler.ServeHTTP(w, r)
}

// Each program uses another server. The cluster's own events say which writes were applied.
func TestInteropBundledCallsAreLinearizable(t *testing.T) {
	dir, random := buildWorkers(t), seeded(t, *bundlesSeed)
	copyScript(t, dir, "bundles.py")
	copyScript(t, dir, "bundles.mjs")
	s := startTeam(t, dir)
	s.limitWrites(0)
	for key := range bundleKeys {
		_, err := s.c.Multi(s.ctx, client.CreateOp(fmt.Sprint("/keys/", key), nil, client.Parents()))
		check(t, err)
	}
	events, err := s.c.AddWatch(s.ctx, "/", client.Recursive(), client.WithNodeData())
	check(t, err)

	var mu sync.Mutex
	var calls []bundleCall
	var running sync.WaitGroup
	programs := map[string][]string{
		"asyncio": {clients.Python(t), "bundles.py", "asyncio"}, "blocking": {clients.Python(t), "bundles.py"}, "typescript": {"node", "bundles.mjs"},
	}
	for i, program := range []string{"asyncio", "blocking", "typescript"} {
		forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.cluster.http[i]})
		forward.Transport, forward.ErrorLog = &http.Transport{MaxIdleConnsPerHost: 100}, log.New(io.Discard, "", 0)
		proxy := &cuttingProxy{Handler: forward, random: rand.New(rand.NewPCG(random.Uint64(), 0))}
		server := httptest.NewServer(proxy)
		defer server.Close()
		plan, err := json.Marshal(planBundleCalls(random, program))
		check(t, err)
		cmd := exec.CommandContext(s.ctx, programs[program][0], programs[program][1:]...)
		cmd.Dir, cmd.Stdin, cmd.Stderr = dir, bytes.NewReader(plan), t.Output()
		cmd.Env = append(append(os.Environ(), s.env...), "COXSWAIN_HTTP_SERVERS="+server.URL)
		running.Go(func() {
			var done []bundleCall
			if output, err := cmd.Output(); err != nil || json.Unmarshal(output, &done) != nil || proxy.bundles.Load() == 0 {
				t.Errorf("%s: %v, after %d bundles", program, err, proxy.bundles.Load())
			}
			t.Logf("%s: %d calls, %d bundles, %d cut", program, len(done), proxy.bundles.Load(), proxy.cuts.Load())
			mu.Lock()
			defer mu.Unlock()
			calls = append(calls, done...)
		})
	}
	defer running.Wait()
	go func() {
		running.Wait()
		if _, err := s.c.Multi(s.ctx, client.CreateOp("/end", nil)); err != nil {
			events.Close()
		}
	}()

	orders := map[string]int{"": 0} // by value: its position among all writes
	throttledFrom, lifted := bundleCallers**bundlesCalls/3, false
	for e := range events.C() {
		if e.Path == "/end" {
			break
		} else if len(e.Data) == 0 {
			continue
		} else if orders[string(e.Data)] != 0 {
			t.Errorf("%.40q was applied twice", e.Data)
		}
		orders[string(e.Data)] = len(orders)
		if n := len(orders); n == throttledFrom {
			s.limitWrites(20)
		} else if n >= throttledFrom+200 && n%20 == 0 && !lifted && s.hasThrottled() {
			s.limitWrites(0)
			lifted = true
		}
	}
	check(t, events.Err())
	running.Wait()
	if !s.hasThrottled() {
		t.Error("no write was throttled")
	}
	checkBundleCalls(t, calls, orders)
}

func checkBundleCalls(t *testing.T, calls []bundleCall, orders map[string]int) {
	outcomes, histories := map[string]int{}, map[string][]porcupine.Operation{}
	for _, call := range calls {
		outcomes[call.Outcome]++
		order, applied := orders[call.Value]
		want := "ok"
		if call.Op == "conflict" {
			want = "Conflict"
		} else if call.Path == "/absent" {
			want = "NoNode"
		}
		cancelled := call.Outcome == "cancelled" && call.CancelUS >= 0
		if !cancelled && call.Outcome != want || call.Outcome == "ok" && !applied || call.Op == "conflict" && applied {
			t.Errorf("%s %s %.40q: outcome %s, applied %t", call.Op, call.Path, call.Value, call.Outcome, applied)
		}
		if cancelled {
			call.End = math.MaxInt64
		}
		if call.Op == "put" && applied || call.Op == "get" && call.Outcome == "ok" {
			histories[call.Path] = append(histories[call.Path], porcupine.Operation{Input: call.Op, Output: order, Call: call.Begin, Return: call.End})
		}
	}
	t.Logf("outcomes: %v", outcomes)
	register := porcupine.Model{
		Init: func() any { return 0 },
		Step: func(state, op, order any) (bool, any) {
			return op == "get" && order == state || op == "put" && order.(int) > state.(int), order
		},
	}
	for path, history := range histories {
		if !porcupine.CheckOperations(register, history) {
			t.Errorf("the %d calls on %s are not linearizable", len(history), path)
		}
	}
}
