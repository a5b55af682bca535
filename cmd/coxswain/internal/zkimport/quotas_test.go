package zkimport

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/zookeeperserver"
)

func TestQuotasAreSkippedOrReported(t *testing.T) {
	for skip, want := range map[string]string{
		"/other":                "/app/a /app /zookeeper/quota/zero/zookeeper_limits",
		"/zookeeper":            "/app/a /app /zookeeper/quota/zero/zookeeper_limits",
		"/app/a":                "/app /zookeeper/quota/zero/zookeeper_limits",
		"/zookeeper/quota/zero": "/app/a /app",
		"/zookeeper/quota":      "",
	} {
		c := copyOf()
		c.quotaNodes = map[string][]byte{
			"/zookeeper/quota/app":                    nil,
			"/zookeeper/quota/app/zookeeper_limits":   []byte("count=5,bytes=-1"),
			"/zookeeper/quota/app/zookeeper_stats":    []byte("count=1,bytes=0"),
			"/zookeeper/quota/app/a/zookeeper_limits": []byte("count=-1,bytes=-1=;byteHardLimit=7;countHardLimit=-1"),
			"/zookeeper/quota/none/zookeeper_limits":  []byte("count=-1,bytes=-1"),
			"/zookeeper/quota/zero/zookeeper_limits":  []byte("count=0,bytes=-1"),
		}
		c.Skip(skip)
		var paths []string
		quotas, _ := c.Quotas()
		for _, q := range quotas {
			paths = append(paths, q.Path)
		}
		problems, _ := c.Problems(10)
		for _, p := range problems {
			paths = append(paths, p.Path)
		}
		if got := strings.Join(paths, " "); got != want {
			t.Errorf("skipping %s: got %q, want %q", skip, got, want)
		}
	}
}

func TestExceededHardLimitIsReported(t *testing.T) {
	for limit, want := range map[string]int{"2": 1, "3": 0, "-1": 0} {
		c := copyOf("/app", "/app/a", "/app/a/b", "/other")
		c.quotaNodes = map[string][]byte{"/zookeeper/quota/app/zookeeper_limits": []byte("count=1,bytes=-1=;byteHardLimit=-1;countHardLimit=" + limit)}
		if problems, count := c.Problems(10); count != want {
			t.Errorf("limit %s: got %v", limit, problems)
		}
	}
}

func TestQuotasOfRunningServer(t *testing.T) {
	addr := zookeeperserver.Start(t)
	const limits = "/zookeeper/quota/app/zookeeper_limits"
	p := newProgram(t, addr)
	for _, path := range []string{"/app", "/app/a", "/app/b", "/zookeeper/quota/app"} {
		p.create(path, "", 0)
	}
	p.create(limits, "count=5,bytes=-1", 0)
	r, err := Dial(t.Context(), addr, "", func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err := r.Read(); err != nil {
		t.Fatal(err)
	}
	// The subtree already exceeds the new hard limit.
	p.do(jute.Request{Op: jute.OpSetData, Path: limits, Data: []byte("count=-1,bytes=9=;byteHardLimit=-1;countHardLimit=2"), Version: -1})
	if _, err := r.Refresh(); err != nil {
		t.Fatal(err)
	}
	nodes, err := r.Copy()
	if err != nil {
		t.Fatal(err)
	}
	_, cl := newCluster(t)
	write(t, nodes, cl)
	expectSame(t, nodes, cl)
	if first, count, _, err := r.Check(nodes, 5); err != nil || count > 0 {
		t.Errorf("the source differs: %v, %v", first, err)
	}
	want := access.Quota{Path: "/app", Nodes: access.Limit{Hard: 2}, Bytes: access.Limit{Soft: 9}}
	if got, err := cl.Quotas(t.Context(), "/app"); err != nil || len(got) != 1 || got[0].Quota != want || got[0].UsedNodes != 3 {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, _, err := cl.Create(t.Context(), "/app/c", nil); !errors.Is(err, client.ErrQuotaExceeded) {
		t.Errorf("exceeding the quota: %v", err)
	}
	if err := admin.ChangeQuota(t.Context(), cl, "/app", func(q *access.Quota) { q.Nodes.Hard++ }); err != nil {
		t.Fatal(err)
	}
	if got, _, err := nodes.Compare(t.Context(), cl, 5); err != nil || !slices.Equal(got, []Problem{{"/app", "has another quota"}}) {
		t.Errorf("got %v, %v", got, err)
	}
}
