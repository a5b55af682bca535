package process_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/wire"
)

// TestMemoryLimitHoldsInEveryPhase reports and checks the peak resident memory of three servers.
func TestMemoryLimitHoldsInEveryPhase(t *testing.T) {
	if testing.Short() {
		t.Skip("writes more than a gigabyte")
	}
	const limit, valueBytes, nodes = 400 << 20, 500_000, 360
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	web, err := ports.Free(1)
	must(err)
	places := loopback(t, 3)
	places[0].Through = []string{"env", "COXSWAIN_HTTP_ADDR=" + web[0]}
	cluster, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), t.TempDir(), places, "--memory-limit", strconv.Itoa(limit))
	must(err)
	defer func() { must(cluster.Close()) }()
	c, err := client.Dial(ctx, client.Config{DisableRenewal: true, Servers: cluster.Addrs()[:2], SessionTimeout: time.Minute})
	must(err)
	defer c.Close(ctx)

	began := time.Now()
	check := func(phase string) {
		t.Helper()
		status, err := cluster.Agreed(ctx)
		must(err)
		var peaks []uint64
		for i := range cluster.Len() {
			peaks = append(peaks, residentMax(t, cluster, i)>>20)
		}
		t.Logf("%s, after %v: %d nodes, peaks %v MiB", phase, time.Since(began).Round(time.Second), status.Znodes, peaks)
		if slices.Max(peaks) >= limit>>20 {
			t.Errorf("%s exceeded the limit", phase)
		}
	}
	// burst makes n writes from several goroutines and returns how many were accepted.
	burst := func(n, writers int, write func(i int) error) int64 {
		var accepted atomic.Int64
		var all sync.WaitGroup
		for first := range writers {
			all.Go(func() {
				for i := first; i < n; i += writers {
					if err := write(i); err == nil {
						accepted.Add(1)
					} else if !client.Retryable(err) {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
		return accepted.Load()
	}
	value := make([]byte, valueBytes)
	rand.Read(value)
	path := func(i int) string { return fmt.Sprintf("/%d/%d", i/20, i) }
	create := func(i int) error { _, _, err := c.Create(ctx, path(i), value, client.Parents()); return err }
	overwrite := func(i int) error { _, err := c.Set(ctx, path(i%nodes), value); return err }

	if n := burst(nodes, 4, create); n != nodes {
		t.Fatalf("only %d of %d nodes were accepted", n, nodes)
	}
	check("filling")
	t.Logf("%d of %d overwrites accepted", burst(nodes, 4, overwrite), nodes)
	check("overwriting")
	uploaded := burst(300, 300, func(i int) error { return upload(ctx, "http://"+web[0]+"/v1/nodes"+path(i), value) })
	if uploaded == 0 {
		t.Error("no upload was accepted")
	}
	check(fmt.Sprintf("%d HTTP uploads", uploaded))

	var clients []*client.Client
	for range 200 {
		writer, err := client.Dial(ctx, client.Config{DisableRenewal: true, Servers: cluster.Addrs()[1:2], SessionTimeout: time.Minute})
		must(err)
		clients = append(clients, writer)
	}
	uploaded = burst(len(clients), len(clients), func(i int) error {
		defer clients[i].Close(ctx)
		_, err := clients[i].Set(ctx, path(i), value)
		return err
	})
	check(fmt.Sprintf("%d native uploads", uploaded))

	must(cluster.Pause(2))
	burst(5*nodes, 4, overwrite) // more than a leader retains for a follower
	must(cluster.Resume(2))
	check("receiving a snapshot")
	if log, err := os.ReadFile(cluster.LogFile(2)); !bytes.Contains(log, []byte("snapshot received")) {
		t.Errorf("the paused server received no snapshot (%v)", err)
	}

	burst(40, 40, func(i int) error { _, _, err := c.CopyTree(ctx, "/0", fmt.Sprint("/copy", i)); return err })
	check("copying")
	burst(200, 4, func(i int) error { return create(nodes + i) })
	check("filling to the limit")
	must(cluster.Kill(2), cluster.Run(2), cluster.WaitReady(ctx, 2))
	check("restarting")
}

// upload sends a value over HTTP. A server may shed it with a status or by closing the connection.
func upload(ctx context.Context, url string, value []byte) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, bytes.NewReader(value))
	if err != nil {
		return err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err == nil {
		defer response.Body.Close()
	}
	if err != nil || response.StatusCode != http.StatusOK {
		return &client.Error{Code: wire.CodeThrottled}
	}
	return nil
}
