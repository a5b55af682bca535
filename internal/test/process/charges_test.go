package process_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
)

// TestChargesFollowResidentMemory reports what each kind of object is charged, relative to the growth
// of the process. That includes garbage, so an exact charge has a ratio between 0.55 and 1.
func TestChargesFollowResidentMemory(t *testing.T) {
	if *fanOutScale == 0 {
		t.Skip("needs -fanout=1")
	}
	for _, kind := range []struct {
		name string
		n    int
		add  func(f *fanOut, etcd string, n int)
	}{
		{"connection", 3000, func(f *fanOut, _ string, n int) { f.openEach(n, func(int) []wire.Request { return nil }) }},
		{"shared watch", 800_000, func(f *fanOut, _ string, n int) { f.setWatches(n, 100) }},
		{"distinct watch", 250_000, func(f *fanOut, _ string, n int) { f.setWatches(n, 1) }},
		{"persistent watch", 400_000, (*fanOut).addPersistentWatches},
		{"HTTP stream", 2000, func(f *fanOut, _ string, n int) {
			f.follow(n, "/v1/watch/value", func(*rawClient) error { return nil })
		}},
		{"etcd connection", 1500, func(f *fanOut, etcd string, n int) { f.watchEtcd(etcd, n, 1, 1) }},
		{"etcd stream", 3000, func(f *fanOut, etcd string, n int) { f.watchEtcd(etcd, 1, n, 1) }},
		{"etcd watch", 50_000, func(f *fanOut, etcd string, n int) { f.watchEtcd(etcd, 10, 1, n/10) }},
	} {
		t.Run(kind.name, func(t *testing.T) {
			etcd, err := ports.Free(1)
			require(t, err)
			f := startFanOut(t, "--etcd-addr", etcd[0])
			chargedBefore, residentBefore := f.memory(0)
			kind.add(f, etcd[0], kind.n)
			charged, grown := f.memory(chargedBefore)
			charged, grown = charged-chargedBefore, grown-residentBefore
			ratio := float64(charged) / float64(grown)
			t.Logf("scale: %s: %d bytes charged, %d resident, ratio %.2f", kind.name, charged/int64(kind.n), grown/int64(kind.n), ratio)
			ratioMax := 1.4 // beyond it, work is rejected with half of the limit free
			if kind.name == "connection" {
				ratioMax = 2.1 // half is its read buffer, whose pages stay untouched while it is idle
			}
			if ratio < 0.45 || ratio > ratioMax {
				t.Error("the charge is off")
			}
		})
	}
}

// memory returns the bytes that the server charges its clients, once they exceed before, and its
// resident memory.
func (f *fanOut) memory(before int64) (charged, rss int64) {
	testkit.Eventually(f.t, "a report that is not cached", func() bool {
		status, err := client.Health(f.ctx, client.Config{Servers: f.cluster.Addrs()})
		require(f.t, err)
		charged = status.Servers[0].Report.ClientBytes
		return charged > before
	})
	rss, err := testkit.ResidentBytes(f.cluster.PID(0))
	require(f.t, err)
	return charged, rss
}

// openEach opens n sessions, and waits for the responses to their requests.
func (f *fanOut) openEach(n int, requestsOf func(i int) []wire.Request) {
	f.each(n, 4, func(i int) error {
		requests := append(requestsOf(i), wire.Request{Kind: wire.Exists, Path: "/"})
		c, err := f.open(i, requests...)
		if err != nil {
			return err
		}
		return c.skipFrames(len(requests), 0)
	})
}

const watchesPerSession = 1000

func watchedPaths(group int) (paths []string) {
	for i := range watchesPerSession {
		paths = append(paths, fmt.Sprintf("/service-%03d/instance-%06d", group, i))
	}
	return paths
}

func (f *fanOut) setWatches(n, sharers int) {
	f.openEach(n/watchesPerSession, func(i int) []wire.Request {
		return []wire.Request{{Kind: wire.SetWatches, ExistPaths: watchedPaths(i / sharers)}}
	})
}

func (f *fanOut) addPersistentWatches(_ string, n int) {
	f.openEach(n/watchesPerSession, func(i int) (requests []wire.Request) {
		var specs []wire.WatchSpec
		for j, path := range watchedPaths(i / 3) {
			specs = append(specs, wire.WatchSpec{ID: wire.WatchID(j + 1), Mode: wire.Persistent, Path: path, FromNow: true})
		}
		for batch := range slices.Chunk(specs, 100) {
			requests = append(requests, wire.Request{Kind: wire.AddWatches, WatchList: batch})
		}
		return requests
	})
}

// watchEtcd opens connections, each with that many streams, each with that many watches. It does not
// use gRPC's library, which would make go mod tidy fail in modules that import this package.
func (f *fanOut) watchEtcd(addr string, connections, streams, watches int) {
	f.each(connections, 10, func(i int) error {
		var creates []byte
		for n := range watches {
			creates = appendWatchCreate(creates, fmt.Sprintf("service-%03d/instance-%06d", i, n))
		}
		transport := &http.Transport{Protocols: new(http.Protocols)}
		transport.Protocols.SetUnencryptedHTTP2(true)
		f.t.Cleanup(transport.CloseIdleConnections)
		for range streams {
			silence, end := io.Pipe() // real clients keep their side of the stream open
			context.AfterFunc(f.t.Context(), func() { end.Close() })
			body := io.MultiReader(bytes.NewReader(creates), silence)
			request, err := http.NewRequestWithContext(f.ctx, "POST", "http://"+addr+"/etcdserverpb.Watch/Watch", body)
			if err != nil {
				return err
			}
			request.Header.Set("Content-Type", "application/grpc")
			response, err := transport.RoundTrip(request)
			if err != nil {
				return err
			}
			f.t.Cleanup(func() { response.Body.Close() })
			if err := skipMessages(response.Body, watches); err != nil {
				return err
			}
		}
		return nil
	})
}

// appendWatchCreate appends a gRPC message that watches a short key from a future revision.
func appendWatchCreate(out []byte, key string) []byte {
	const bytesField1, numberField3 = 1<<3 | 2, 3 << 3
	create := append([]byte{bytesField1, byte(len(key))}, key...)
	create = binary.AppendUvarint(append(create, numberField3), 1<<40)
	message := append([]byte{bytesField1, byte(len(create))}, create...)
	out = binary.BigEndian.AppendUint32(append(out, 0), uint32(len(message)))
	return append(out, message...)
}

func skipMessages(r io.Reader, n int) error {
	for range n {
		var header [5]byte
		if _, err := io.ReadFull(r, header[:]); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, r, int64(binary.BigEndian.Uint32(header[1:]))); err != nil {
			return err
		}
	}
	return nil
}
