package memnet

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const windowBytes = 64 << 10

var up = Path{"client", "server"}

// inNetwork calls f in a bubble, with a network and the two ends of a connection.
func inNetwork(t *testing.T, f func(t *testing.T, n *Network, client, server net.Conn)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := New(Config{Rand: rand.New(rand.NewPCG(1, 2)), Window: windowBytes})
		defer n.Close()
		n.SetDelay(time.Millisecond)
		client, server := connect(t, n)
		f(t, n, client, server)
	})
}

func connect(t *testing.T, n *Network) (client, server net.Conn) {
	t.Helper()
	l, err := n.Host("server").Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if client, err = n.Host("client").Dial(t.Context(), "tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	return client, server
}

func TestBytesArriveInOrderAndTakeTime(t *testing.T) {
	inNetwork(t, func(t *testing.T, _ *Network, client, server net.Conn) {
		begun, text := time.Now(), ""
		for i := range 100 {
			part := strings.Repeat(string(rune('a'+i%26)), 1+i)
			text += part
			if _, err := client.Write([]byte(part)); err != nil {
				t.Fatal(err)
			}
		}
		if err := client.Close(); err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(server)
		if err != nil || string(got) != text {
			t.Errorf("got %d bytes, %v, of %d that were sent before the end", len(got), err, len(text))
		}
		if time.Since(begun) == 0 {
			t.Error("it took no time")
		}
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("reading from what was closed here: %v", err)
		}
	})
}

func TestDeadlines(t *testing.T) {
	inNetwork(t, func(t *testing.T, _ *Network, client, server net.Conn) {
		begun := time.Now()
		_ = client.SetReadDeadline(begun.Add(3 * time.Second))
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(begun) != 3*time.Second {
			t.Errorf("%v after %v", err, time.Since(begun))
		}
		_ = client.SetWriteDeadline(time.Now().Add(time.Second))
		if n, err := client.Write(make([]byte, 2*windowBytes)); n != windowBytes || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("without a reader: wrote %d bytes, error %v", n, err)
		}
		_ = client.SetDeadline(time.Time{})
		go func() { _, _ = io.Copy(io.Discard, server) }()
		if n, err := client.Write(make([]byte, 3*windowBytes)); err != nil {
			t.Errorf("with a reader: wrote %d bytes, error %v", n, err)
		}
	})
}

func TestCutLosesWhatIsUnderWay(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network, client, server net.Conn) {
		_, _ = client.Write([]byte("lost"))
		if broken := n.Cut(func(p Path) bool { return p == up }); broken != 1 {
			t.Errorf("%d connections were cut", broken)
		}
		if k, err := server.Read(make([]byte, 9)); k != 0 || err == nil || err == io.EOF {
			t.Errorf("read %d bytes, %v", k, err)
		}
		if _, err := client.Write([]byte("more")); err == nil {
			t.Error("the client does not notice")
		}
	})
}

func TestStallKeepsOneDirection(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network, client, server net.Conn) {
		n.Stall(up)
		_, _ = client.Write([]byte("up"))
		_, _ = server.Write([]byte("down"))
		b := make([]byte, 9)
		if k, err := client.Read(b); string(b[:k]) != "down" {
			t.Errorf("the other direction: %q, %v", b[:k], err)
		}
		_ = server.SetReadDeadline(time.Now().Add(time.Hour))
		if k, err := server.Read(b); k != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the stalled direction: %q, %v", b[:k], err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := n.Host("client").Dial(ctx, "tcp", server.LocalAddr().String()); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a connection came about: %v", err)
		}
		n.Release(up)
		_ = server.SetReadDeadline(time.Time{})
		if k, err := server.Read(b); string(b[:k]) != "up" {
			t.Errorf("after the stall: %q, %v", b[:k], err)
		}
	})
}

func TestNobodyListens(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network, _, _ net.Conn) {
		if _, err := n.Host("client").Dial(t.Context(), "tcp", "127.0.0.1:1"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("got %v", err)
		}
	})
}

func TestCloseTravelsLikeData(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network, client, server net.Conn) {
		n.Stall(up)
		_, _ = client.Write([]byte("goodbye"))
		client.Close()
		_ = server.SetWriteDeadline(time.Now().Add(time.Hour))
		if _, err := server.Write(make([]byte, 2*windowBytes)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("write during the stall: %v", err)
		}
		n.Release(up)
		_ = server.SetWriteDeadline(time.Time{})
		if _, err := server.Write([]byte("more")); !errors.Is(err, syscall.EPIPE) {
			t.Errorf("write after the stall: %v", err)
		}
		if got, err := io.ReadAll(server); string(got) != "goodbye" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
	})
}

func TestBandwidthIsSharedInOneDirection(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network, client, server net.Conn) {
		const rate = 1 << 20
		n.SetDelay(0)
		n.SetBandwidth(up, rate)
		transfer := func(from, to net.Conn, size int64, least, most time.Duration) {
			begun := time.Now()
			go from.Write(make([]byte, size))
			if _, err := io.CopyN(io.Discard, to, size); err != nil || time.Since(begun) < least || time.Since(begun) > most {
				t.Errorf("%d bytes took %v, want %v to %v: %v", size, time.Since(begun), least, most, err)
			}
		}
		transfer(client, server, rate, time.Second, time.Second)
		transfer(server, client, rate, 0, 0)
		var bulk sync.WaitGroup
		bulk.Go(func() { transfer(client, server, 2*rate, 3*time.Second, 3001*time.Millisecond) })
		synctest.Wait()
		second, secondServer := connect(t, n)
		transfer(second, secondServer, 1, 1, 20*time.Millisecond) // waits for one segment, not for the window
		transfer(second, secondServer, rate, 1900*time.Millisecond, 2*time.Second)
		bulk.Wait()
	})
}

func TestPathDelayAppliesToOneDirection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, begun := New(Config{}), time.Now()
		n.SetDelay(time.Millisecond)
		n.SetPathDelay(up, time.Second)
		client, server := connect(t, n)
		_, _ = client.Write([]byte("ping"))
		_, _ = io.CopyN(server, server, 4)
		if _, err := client.Read(make([]byte, 4)); err != nil || time.Since(begun) != 2002*time.Millisecond {
			t.Errorf("two round trips took %v: %v", time.Since(begun), err)
		}
	})
}
