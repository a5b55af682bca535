package drills

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

// The tests of cox do not link the etcd port, which alone can create a leased key.
func TestWhyFindsEtcdLockByName(t *testing.T) {
	d := &drill{t: t, dir: t.TempDir()}
	m, etcd := d.newMachine(), ports.One(t)
	p := d.launch("coxswain", "serve", "--client-addr", m.client, "--raft-addr", m.raft, "--etcd-addr", etcd, "--admin-addr", "off")
	d.await(p, "the server is ready", p.ready)
	post := func(path, body string) {
		r, err := http.Post("http://"+etcd+path, "application/json", strings.NewReader(body))
		if err != nil || r.Body.Close() != nil || r.StatusCode != http.StatusOK {
			t.Fatal(path, r, err)
		}
	}
	post("/v3/lease/grant", `{"ID":1,"TTL":600}`)
	for _, name := range []string{"m", "/app/m"} {
		post("/v3/lock/lock", `{"lease":1,"name":"`+base64.StdEncoding.EncodeToString([]byte(name))+`"}`)
		if r := d.finish(d.launch("cox", "-s", m.client, "why", name)); !strings.Contains(r.output, "a lock, held") {
			t.Errorf("why %s: %s", name, r.output)
		}
	}
}
