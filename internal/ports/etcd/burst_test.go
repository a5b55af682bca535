package etcd

import (
	"bufio"
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server"
)

// fill puts keys of 1 KiB below "k/".
func (c *cluster) fill(e *clientv3.Client, keys int) {
	for batch := range keys / 100 {
		var puts []clientv3.Op
		for i := range 100 {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("k/%01000d", batch*100+i), "v"))
		}
		must(e.Txn(c.ctx).Then(puts...).Commit())
	}
}

// watchKeys watches the keys below "k/" over l, with the options of request.
func (c *cluster) watchKeys(l *link, request *pb.WatchCreateRequest) pb.Watch_WatchClient {
	request.Key, request.RangeEnd = []byte("k/"), []byte("k0")
	stream := must(pb.NewWatchClient(c.dial(l)).Watch(c.ctx))
	must(0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}))
	must(stream.Recv())
	return stream
}

// Private copies of the deletion would take more than the memory limit.
func TestSlowWatchersShareADeletion(t *testing.T) {
	testkit.SkipSlow(t)
	const watchers, keys = 40, 2000
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, withMemory(64<<20))
		e := c.etcd(0)
		c.fill(e, keys)
		var all sync.WaitGroup
		for range watchers {
			stream := c.watchKeys(&link{perKiB: time.Second / 30}, new(pb.WatchCreateRequest))
			all.Go(func() {
				if response, err := stream.Recv(); len(response.GetEvents()) != keys {
					t.Errorf("got %d of %d events and %v", len(response.GetEvents()), keys, err)
				}
			})
		}
		began := time.Now()
		must(e.Delete(c.ctx, "k/", clientv3.WithPrefix()))
		all.Wait()
		if took, alone := time.Since(began), keys*time.Second/30; took > alone*3/2 {
			t.Errorf("the watchers took %v, and one alone takes %v", took, alone)
		}
	})
}

func TestWatchReceivesDeletionLargerThanHistory(t *testing.T) {
	const keys = 1200 // of about 1 KiB
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1, func(c *server.Config) { c.HistorySize = 1 << 20 })
		e := c.etcd(0)
		c.fill(e, keys)
		stream := c.watchKeys(new(link), new(pb.WatchCreateRequest))
		must(e.Delete(c.ctx, "k/", clientv3.WithPrefix()))
		if response := must(stream.Recv()); len(response.Events) != keys {
			t.Errorf("got %d of %d events; canceled: %t", len(response.Events), keys, response.Canceled)
		}
	})
}

func TestBurstsDifferByRequestAndFormat(t *testing.T) {
	const keys = 200
	bubble.Test(t, func(t *testing.T) {
		c := start(t, 1)
		e := c.etcd(0)
		c.fill(e, keys)
		plain := c.watchKeys(new(link), new(pb.WatchCreateRequest))
		previous := c.watchKeys(new(link), &pb.WatchCreateRequest{PrevKv: true})
		filtered := c.watchKeys(new(link), &pb.WatchCreateRequest{Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NODELETE}})
		response := must(c.post(c.ctx, "/v3/watch", `{"create_request":{"key":"ay8=","range_end":"azA="}}`))
		defer response.Body.Close()
		lines := bufio.NewReader(response.Body)
		must(lines.ReadString('\n'))

		must(e.Delete(c.ctx, "k/", clientv3.WithPrefix()))
		must(e.Put(c.ctx, "k/last", ""))
		if events := must(plain.Recv()).Events; len(events) < keys || events[0].PrevKv != nil {
			t.Errorf("a plain watch got %d events", len(events))
		}
		if events := must(previous.Recv()).Events; len(events) < keys || events[0].PrevKv == nil {
			t.Errorf("a watch for previous values got %d events", len(events))
		}
		if events := must(filtered.Recv()).Events; len(events) != 1 {
			t.Errorf("a watch without deletions got %d events", len(events))
		}
		var line struct{ Result struct{ Events []any } }
		if err := json.Unmarshal(must(lines.ReadBytes('\n')), &line); err != nil || len(line.Result.Events) < keys {
			t.Errorf("a JSON watch got %d events and %v", len(line.Result.Events), err)
		}
	})
}
