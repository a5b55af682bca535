package gateway_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

func TestLimiterGrantsDeniesAndWaits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		const take = "POST /v1/limiters/l?rate=0.1&burst=2"
		began := time.Now()
		sites[0].run(t, []step{
			{take + "&take=2", "", "", 200, `{"granted":true}`},
			{take, "", "", 200, `{"granted":false,"retry_ms":`},
			{take + "&wait=5s", "", "", 200, `{"granted":false,"retry_ms":`},
			{take + "&take=2&wait=1m", "", "", 200, `{"granted":true}`},
			{take + "&take=3", "", "", 400, "the burst is 2"},
			{"POST /v1/limiters/l?burst=1", "", "", 400, "rate"},
			{"POST /v1/limiters/l?rate=NaN&burst=1", "", "", 400, "invalid limit"},
			{"POST /v1/limiters/l?rate=1", "", "", 400, "burst"},
			{"PUT /v1/limiters/l?rate=0&burst=1", "", "", 400, "invalid limit"},
			{"PUT /v1/limiters/l?rate=100&burst=5", "", "", 204, ""},
			{take + "&wait=1s", "", "", 200, `{"granted":true}`},
		})
		if took := time.Since(began).Truncate(time.Second); took != 20*time.Second {
			t.Errorf("the requests took %v", took)
		}
	})
}

func TestLimiterKeepsItsRateForManyCallers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		var granted atomic.Int32
		var callers sync.WaitGroup
		end := time.Now().Add(5 * time.Second)
		for range 30 {
			callers.Go(func() {
				for time.Now().Before(end) {
					a := sites[0].ask(t, "POST /v1/limiters/l?rate=20&burst=5&wait=10s", "")
					if !strings.Contains(a.body, "true") {
						t.Errorf("got %v", a)
						return
					} else if time.Now().Before(end) {
						granted.Add(1)
					}
				}
			})
		}
		callers.Wait()
		if n := granted.Load(); n < 100 || n > 105 {
			t.Errorf("%d of 105 tokens were granted", n)
		}
	})
}

// Python and TypeScript rely on this when other callers keep overtaking them.
func TestLimiterServesAWaitOfElevenBacklogs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		const take = "POST /v1/limiters/l?rate=1&burst=1&wait="
		var served atomic.Bool
		var rivals sync.WaitGroup
		for range 50 {
			rivals.Go(func() {
				for !served.Load() {
					sites[0].ask(t, take+"1h", "")
				}
			})
		}
		time.Sleep(time.Minute) // virtual
		var denied struct {
			RetryMS int `json:"retry_ms"`
		}
		if err := json.Unmarshal([]byte(sites[0].ask(t, take+"20s", "").body), &denied); err != nil || denied.RetryMS < 20_000 {
			t.Errorf("the backlog is %d ms: %v", denied.RetryMS, err)
		}
		if a := sites[0].ask(t, fmt.Sprint(take, 11*denied.RetryMS, "ms"), ""); !strings.Contains(a.body, "true") {
			t.Errorf("got %v", a)
		}
		served.Store(true)
		rivals.Wait()
	})
}
