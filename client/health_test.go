package client_test

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/wire"
)

// A server of a release that does not know the question takes it for that of another program.
func TestAnOlderServerCannotTellHowTheClusterIs(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer func() { _ = c.Close() }()
		head := make([]byte, 4)
		_, _ = io.ReadFull(c, head)
		_, _ = c.Write(wire.AppendWelcome(nil, &wire.Welcome{Code: wire.CodeMarshalling, Version: 1, Detail: "not a coxswain client"}))
		_, _ = io.Copy(io.Discard, c)
	}()
	_, err = client.Health(t.Context(), client.Config{Servers: []string{l.Addr().String()}})
	if err == nil || !strings.Contains(err.Error(), "upgrade it to 0.10.0 or later") {
		t.Errorf("got %v", err)
	}
	_ = l.Close()
	<-served
}

// Servers that are stopped, or too busy, accept connections and say nothing.
func TestSilentServersDoNotHideHowTheClusterIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := func(_ context.Context, _, addr string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() {
				defer func() { _ = far.Close() }()
				if addr == "c:7181" {
					_, _ = far.Read(make([]byte, wire.HelloFrameMax))
					time.Sleep(2 * time.Second) // for those that it asks in turn
					_, _ = far.Write(wire.AppendWelcome(nil, &wire.Welcome{Code: wire.CodeOK, Version: 1, Health: `{"servers":[{"id":3}]}`}))
				}
				_, _ = io.Copy(io.Discard, far)
			}()
			return near, nil
		}
		for range 10 { // the order is random
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			cluster, err := client.Health(ctx, client.Config{Servers: []string{"a:7181", "b:7181", "c:7181", "d:7181", "e:7181"}, DialContext: dial})
			cancel()
			if err != nil || len(cluster.Servers) != 1 || cluster.Servers[0].ID != 3 {
				t.Fatalf("got %+v, %v", cluster, err)
			}
		}
	})
}
