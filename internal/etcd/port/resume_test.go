package port

import (
	"fmt"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/server"
)

// Some clients resume at the revision of the created response, and others at the next one.
func TestIdleWatchWithPrevKVResumesBeyondTheHistory(t *testing.T) {
	changes := map[string]clientv3.Op{"put": clientv3.OpPut("config/a", "2"), "delete": clientv3.OpDelete("config/a")}
	for name, change := range changes {
		for _, newest := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/newest=%t", name, newest), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) { resumeIdleWatch(t, change, newest) })
			})
		}
	}
}

// resumeIdleWatch starts a watch after a change to its range, which may be the newest transaction.
func resumeIdleWatch(t *testing.T, change clientv3.Op, newest bool) {
	const age = 10 * time.Second
	c := start(t, 1, func(c *server.Config) { c.HistoryAge = age })
	e, ctx := c.etcd(0), c.ctx
	must(e.Put(ctx, "config/a", "1"))
	must(e.Put(ctx, "config/b", "old"))
	must(e.Do(ctx, change))
	if !newest {
		must(e.Grant(ctx, 600))
	}
	began := time.Now()
	_, created := watch(ctx, e, "config/")
	if sessions := c.Server(0).Status().Sessions; sessions != 0 || time.Since(began) > time.Second {
		t.Errorf("creating the watch took %v, and left %d sessions", time.Since(began), sessions)
	}
	must(e.Get(ctx, "config/b", clientv3.WithRev(created.Header.Revision)))
	for range 3 {
		must(e.Put(ctx, "other", ""))
		time.Sleep(age) // virtual
	}
	must(e.Put(ctx, "config/b", "new"))
	for offset := range int64(2) {
		resumed, _ := watchFrom(ctx, e, "config/", created.Header.Revision+offset)
		if got := must(resumed.Recv()); len(got.Events) != 1 || string(got.Events[0].PrevKv.GetValue()) != "old" {
			t.Errorf("%d after the created response: got %v", offset, got)
		}
	}
}

func TestCreatedResponsePrecedesEveryEvent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		c.Delay(time.Millisecond)
		watcher, writer := c.etcd(0), c.etcd(1)
		for i := range 20 {
			must(writer.Put(c.ctx, "key", ""))
			written := make(chan struct{})
			time.AfterFunc(time.Duration(i)*time.Millisecond/2, func() {
				must(writer.Put(c.ctx, "key", ""))
				close(written)
			})
			stream, created := watch(c.ctx, watcher, "key")
			<-written
			must(writer.Put(c.ctx, "key", ""))
			first, revision := must(stream.Recv()).Events[0], created.Header.Revision
			if first.Kv.ModRevision <= revision || first.PrevKv.ModRevision > revision {
				t.Fatalf("a watch that was created at %d first got %v", revision, first)
			}
		}
	})
}
