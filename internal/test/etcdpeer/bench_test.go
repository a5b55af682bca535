//go:build interop

package etcdpeer

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/coxswain-io/coxswain/internal/test/resident"
)

// BenchmarkAgainstEtcd gives both systems the same load in alternating rounds, and reports medians:
// three servers with default settings, and 64 connections that each wait for their last response.
func BenchmarkAgainstEtcd(b *testing.B) {
	const connections, rounds, duration = 64, 5, 2 * time.Second
	_, ours := startCoxswain(b)
	var clients [2][]*clientv3.Client
	for system, addrs := range [...][]string{ours, startEtcd(b, 3)} {
		for i := range connections {
			clients[system] = append(clients[system], dial(b, addrs[i%len(addrs)]))
		}
	}
	value := strings.Repeat("x", 100)
	for _, name := range []string{"put", "get"} {
		b.Run(name, func(b *testing.B) {
			var rates [2][]float64
			for round := range 2 * rounds {
				var done atomic.Int64
				var running sync.WaitGroup
				began := time.Now()
				for i, c := range clients[round%2] {
					op := clientv3.OpGet("key" + strconv.Itoa(i))
					if name == "put" {
						op = clientv3.OpPut("key"+strconv.Itoa(i), value)
					}
					running.Go(func() {
						for ; time.Since(began) < duration; done.Add(1) {
							must(c.Do(context.Background(), op))
						}
					})
				}
				running.Wait()
				rates[round%2] = append(rates[round%2], float64(done.Load())/time.Since(began).Seconds())
			}
			median := func(system int) float64 { return slices.Sorted(slices.Values(rates[system]))[rounds/2] }
			b.ReportMetric(median(0), "coxswain/s")
			b.ReportMetric(median(1), "etcd/s")
			b.ReportMetric(median(0)/median(1), "ratio")
			b.ReportMetric(0, "ns/op")
		})
	}
}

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
	b.ReportMetric(float64(must(resident.PeakBytes(cluster.PID(0)))>>20), "peak-MiB")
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
			b.ReportMetric(float64(must(resident.PeakBytes(cluster.PID(0)))>>20), "peak-MiB")
		})
	}
}
