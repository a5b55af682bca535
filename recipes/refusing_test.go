package recipes_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

// refusing is a connection on which the next reads of nodes are refused, as by a server that is short of something.
type refusing struct {
	net.Conn
	frames *wire.FrameReader
	ready  []byte // of a frame that was read, what the client has not taken

	mu     sync.Mutex
	kind   wire.Kind         // of the reads
	refuse int               // how many reads are still to be refused
	gets   map[wire.Xid]bool // reads that are to be refused
}

// Write notes the reads among the requests. The client writes whole frames.
func (r *refusing) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for frames := wire.NewFrameReader(bytes.NewReader(p), wire.FrameMax); r.refuse > 0; {
		body, err := frames.Next()
		if err == io.EOF {
			break
		}
		var request wire.Request
		if wire.DecodeRequest(body, &request) == nil && request.Kind == r.kind {
			r.gets[request.Xid] = true
			r.refuse--
		}
	}
	return r.Conn.Write(p)
}

func (r *refusing) Read(p []byte) (int, error) {
	if len(r.ready) == 0 {
		body, err := r.frames.Next()
		if err != nil {
			return 0, err
		}
		r.ready = append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
		f, err := wire.DecodeServerFrame(body)
		r.mu.Lock()
		if err == nil && r.gets[f.Xid] {
			r.ready = wire.AppendFailureReply(nil, f.Xid, wire.CodeTooMany, f.Zxid, nil)
		}
		r.mu.Unlock()
	}
	n := copy(p, r.ready)
	r.ready = r.ready[n:]
	return n, nil
}

// A watch of a value repeats reads that the service refuses.
func TestValueWatchSurvivesRefusedReads(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		path := tree(t)
		var conn *refusing
		c := dial(t, wrapConns(func(nc net.Conn) net.Conn {
			conn = &refusing{Conn: nc, kind: wire.Get, frames: wire.NewFrameReader(nc, wire.ReplyFrameMax), gets: map[wire.Xid]bool{}}
			return conn
		}))
		w, err := recipes.NewValue[int](c, path).Watch(within(t))
		must(t, err)
		defer w.Close()
		conn.mu.Lock()
		conn.refuse = 2
		conn.mu.Unlock()
		_, err = recipes.NewValue[int](dial(t), path).Set(within(t), 7)
		must(t, err)
		shows(t, w, func(s recipes.ValueState[int]) bool { return s.Value == 7 })
		if conn.refuse > 0 {
			t.Error("no read was refused")
		}
	})
}

func TestFollowersRestoreRejectedWatches(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		var conn *refusing
		c, ctx := dial(t, wrapConns(func(nc net.Conn) net.Conn {
			next := &refusing{Conn: nc, kind: wire.AddWatches, frames: wire.NewFrameReader(nc, wire.ReplyFrameMax), gets: map[wire.Xid]bool{}}
			if conn != nil {
				next.refuse = 10
			}
			conn = next
			return conn
		})), within(t)
		cache, err := recipes.NewCache(ctx, c, "/config")
		must(t, err)
		defer cache.Close()
		config, err := recipes.NewConfig[int](c, "c").Watch(ctx)
		must(t, err)
		defer config.Close()
		value, err := recipes.NewValue[int](c, "/v").Watch(ctx)
		must(t, err)
		defer value.Close()

		must(t, conn.Close())
		testkit.Eventually(t, "the rejections", func() bool {
			return errors.Is(cache.Err(), client.ErrTooMany) && errors.Is(config.Err(), client.ErrTooMany)
		})
		for n := 1; n <= 2; n++ { // a change that the followers missed, and one for their new watches
			must(t, errorOf(recipes.NewConfig[int](c, "c").Set(ctx, n)))
			must(t, errorOf(recipes.NewValue[int](c, "/v").Set(ctx, n)))
			shows(t, value, func(s recipes.ValueState[int]) bool { return s.Value == n })
			testkit.Eventually(t, "the change", func() bool {
				now, _ := config.Value()
				view, _ := cache.View()
				node, _ := view.Get("/config/c")
				return now.Value == n && node.Stat.Mzxid == now.Zxid && errors.Join(cache.Err(), config.Err()) == nil
			})
		}
	})
}
