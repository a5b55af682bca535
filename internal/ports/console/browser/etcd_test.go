package browser

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/keyspace"
)

func callEtcd(t *testing.T, method, body string) {
	t.Helper()
	r, err := http.Post(etcd+"/v3/"+method, "application/json", strings.NewReader(body))
	must(t, err)
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", method, r.Status)
	}
}

// Not parallel: a deadlock changes the overview.
func TestEtcdDeadlockIsFound(t *testing.T) {
	for _, lease := range []int{0xa1, 0xb2} {
		callEtcd(t, "lease/grant", fmt.Sprintf(`{"ID":%d,"TTL":600}`, lease))
		defer callEtcd(t, "lease/revoke", fmt.Sprintf(`{"ID":%d}`, lease))
	}
	for _, c := range []struct {
		lock  string
		lease int
	}{{"/jobs/x", 0xa1}, {"/jobs/y", 0xb2}, {"/jobs/x", 0xb2}, {"/jobs/y", 0xa1}} {
		key := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%s/%x", c.lock, c.lease))
		callEtcd(t, "kv/put", fmt.Sprintf(`{"key":%q,"lease":%d}`, key, c.lease))
	}
	defer takeTurns(t, "/jobs/busy", 0xa1, 0xb2)()
	p := open(t, "#/locks")
	p.shows("Deadlock", "etcd lease 00000000000000a1 waits for /jobs/y")
	p.click("/jobs/y (in /etcd)")
	p.shows("revoke one of these leases")
	p.until(`document.querySelector("tr.holds")?.innerText.includes("/jobs/y/b2")`)
	p.fits("etcd")
}

// takeTurns passes an etcd lock between leases until stop is called.
func takeTurns(t *testing.T, lock string, leases ...int) (stop func()) {
	done := make(chan struct{})
	var turns sync.WaitGroup
	turns.Go(func() {
		for i := 0; ; i++ {
			lease := leases[i%len(leases)]
			key := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%s/%x", lock, lease))
			callEtcd(t, "kv/deleterange", fmt.Sprintf(`{"key":%q}`, key))
			callEtcd(t, "kv/put", fmt.Sprintf(`{"key":%q,"lease":%d}`, key, lease))
			select {
			case <-done:
				return
			case <-time.After(300 * time.Millisecond):
			}
		}
	})
	return func() {
		close(done)
		turns.Wait()
	}
}

func TestEtcdKeyIsCreatedAndLeaseIsNotDeleted(t *testing.T) {
	t.Parallel()
	callEtcd(t, "lease/grant", `{"ID":4660,"TTL":600}`)
	callEtcd(t, "kv/put", `{"key":"bGVhc2Vk","lease":4660}`)
	p := open(t, "#/nodes/etcd/keys")
	p.click("New key")
	p.fill("dialog input", "/new/a b~")
	p.fill("dialog textarea", "typed")
	p.click("Create")
	p.shows("etcd keys and leases cannot have children")
	p.offers("Edit", "Delete", "Change")
	wantData(t, connect(t, "other"), "/etcd/keys/"+keyspace.Name("/new/a b~"), "typed")
	p.visit("#/nodes/etcd/leases/0000000000001234")
	p.shows("this would also delete the lease's keys")
	p.offers("Edit", "Change")
}
