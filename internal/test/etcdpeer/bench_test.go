//go:build interop

package etcdpeer

import (
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// BenchmarkLeasesAndWatches keeps 10,000 leases alive for two TTLs through one server with a memory
// limit, each with a watched key, and then revokes them.
func BenchmarkLeasesAndWatches(b *testing.B) {
	const leases, connections, ttl = 10_000, 20, 10
	cluster, addrs := startCoxswain(b, "--memory-limit", "256MiB")
	var running, ready sync.WaitGroup
	ready.Add(leases)
	release := make(chan struct{})
	for first := range connections {
		c := dial(b, addrs[0])
		for i := first; i < leases; i += connections {
			running.Go(func() {
				key := "/service/" + strconv.Itoa(i)
				session := must(concurrency.NewSession(c, concurrency.WithTTL(ttl)))
				put := must(c.Put(b.Context(), key, "10.0.0.1:80", clientv3.WithLease(session.Lease())))
				events := c.Watch(b.Context(), key, clientv3.WithRev(put.Header.Revision+1))
				ready.Done()
				select {
				case r := <-events:
					b.Errorf("%s: %v, %v", key, r.Events, r.Err())
				case <-release:
					if err := session.Close(); err != nil || len((<-events).Events) != 1 {
						b.Errorf("%s: no event after the revocation: %v", key, err)
					}
				}
			})
		}
	}
	ready.Wait()
	<-time.After(2 * ttl * time.Second)
	close(release)
	running.Wait()
	b.ReportMetric(float64(must(testkit.PeakResidentBytes(cluster.PID(0)))>>20), "peak-MiB")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkLargePuts sends 1,000 values of 1 MB at once to a server with a memory limit.
func BenchmarkLargePuts(b *testing.B) {
	const puts = 1000
	value := strings.Repeat("x", 1e6)
	for _, connections := range []int{1, 30, puts} {
		b.Run(strconv.Itoa(connections), func(b *testing.B) {
			cluster, addrs := startCoxswain(b, "--memory-limit", "256MiB")
			var running sync.WaitGroup
			var failed atomic.Int64
			for range connections {
				c := dial(b, addrs[0])
				for range puts / connections {
					running.Go(func() {
						if _, err := c.Put(b.Context(), "key", value); err != nil && failed.Add(1) == 1 {
							b.Log(err)
						}
					})
				}
			}
			running.Wait()
			b.ReportMetric(float64(failed.Load()), "rejected")
			b.ReportMetric(float64(must(testkit.PeakResidentBytes(cluster.PID(0)))>>20), "peak-MiB")
		})
	}
}
