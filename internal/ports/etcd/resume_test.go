package etcd

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// Programs compare a created response's revision with later headers, and compact at it.
func TestCreatedResponseNamesTheCurrentHeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e, ctx := c.etcd(0), c.ctx
		must(e.Put(ctx, "key", "1"))
		must(e.Put(ctx, "key", "2"))
		must(e.Grant(ctx, 600))
		_, created := watch(ctx, e, "key")
		if later := must(e.Get(ctx, "key")).Header; later.Revision != created.Header.Revision {
			t.Errorf("the watch was created at %d, but a later read is at %d", created.Header.Revision, later.Revision)
		}
		must(e.Compact(ctx, created.Header.Revision))
	})
}

func TestCreatedResponsePrecedesEveryEvent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 3)
		c.DelayPeers(time.Millisecond)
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
