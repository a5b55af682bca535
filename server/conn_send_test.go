package server

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/internal/outbox"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// notStarted returns a backend that only supports sending.
func notStarted() *backend {
	e := testEnv(Config{})
	return &backend{env: e, resources: &resources{env: e}, meter: newMeter(e), scheduler: tenant.NewScheduler(measure.Now, nil), watches: newWatchTable(e.limits.Load(), &e.budget)}
}

// put queues data for c. The caller holds c.mu.
func put(c *conn, data []byte) {
	c.out.Reply(0, func(out []byte) []byte { return append(out, data...) })
}

// TestWhoeverSendsTheOrderStays: what is put into out arrives in that order and once, whoever sends it, while a client that
// reads in starts and stops makes the attempts to send at once fail in the middle.
func TestWhoeverSendsTheOrderStays(t *testing.T) {
	server, client := socketPair(t)
	c := newConn(notStarted(), server, newNativeConn)
	go c.writeLoop()

	const senders, each, record = 4, 200, 32 << 10 // far more than the kernel holds
	var next uint32
	var sending sync.WaitGroup
	for i := range senders {
		sending.Go(func() {
			for range each {
				c.mu.Lock()
				for c.unsent() >= outHighBytes {
					c.wakeWriter()
					c.capacity.Wait()
				}
				put(c, append(binary.BigEndian.AppendUint32(nil, next), make([]byte, record-4)...))
				next++
				c.mu.Unlock()
				if i%2 == 0 {
					c.flush()
				} else {
					c.wakeWriter()
				}
			}
		})
	}
	got := make([]byte, record)
	for want := range uint32(senders * each) {
		if _, err := io.ReadFull(client, got); err != nil {
			t.Fatal(err)
		}
		if n := binary.BigEndian.Uint32(got); n != want {
			t.Fatalf("record %d came in place of %d", n, want)
		}
	}
	sending.Wait()
	c.mu.Lock()
	c.closeLocked()
	c.mu.Unlock()
	c.flush() // leaves the end to the writer
	<-c.written
	if n, err := client.Read(got); err != io.EOF {
		t.Errorf("read %d bytes and %v behind the last record", n, err)
	}
}

// TestFlushDoesNotWait: a client that takes nothing holds up nobody but the writer.
func TestFlushDoesNotWait(t *testing.T) {
	server, client := socketPair(t)
	c := newConn(notStarted(), server, newNativeConn)
	go c.writeLoop()
	const much = 32 << 20
	c.mu.Lock()
	put(c, make([]byte, much))
	c.mu.Unlock()
	c.flush()
	c.mu.Lock()
	put(c, []byte{1})
	c.mu.Unlock()
	c.flush()
	if n, err := io.CopyN(io.Discard, client, much+1); err != nil {
		t.Errorf("%d of %d bytes: %v", n, much+1, err)
	}
	c.mu.Lock()
	c.closeLocked()
	c.mu.Unlock()
	c.wakeWriter()
	<-c.written
}

// TestLargeAnswersComeInTurn: a client that asks for more at once than a connection holds gets all of it, in turn, with the
// event of a change between the answers that do not show it and those that do.
func TestLargeAnswersComeInTurn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		p := openBig(t, s)
		p.ask(get("/big", wire.Session, true))
		p.want("2 OK")
		const reads = 40
		var all []wire.Request
		for range reads {
			all = append(all, get("/big", wire.Session, false))
		}
		all = append(all, set("/big"))
		all = append(all, all[:reads]...)
		p.pipeline(0, all...)
		notified := false // the client has the event
		for i := 0; i < len(all); {
			body, err := p.frames.Next()
			if err != nil {
				t.Fatalf("answer %d: %v", i, err)
			}
			f, err := wire.DecodeServerFrame(body)
			if err != nil {
				t.Fatal(err)
			}
			if f.Kind == wire.EventFrame {
				notified = true
				continue
			}
			if f.Xid != wire.Xid(i+3) || f.Code != wire.CodeOK {
				t.Fatalf("answer %d is %v to request %d", i, f.Code, f.Xid)
			}
			changed := len(f.Result) < znode.MaxDataBytes // the change leaves no data
			if changed != notified || i >= reads && !changed {
				t.Fatalf("answer %d: it shows the change: %t; the event has come: %t", i, changed, notified)
			}
			i++
		}
	})
}

// TestLongListsAreWhole: answers that share buffers with those of other connections are right, alone and behind others.
func TestLongListsAreWhole(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		var asking sync.WaitGroup
		for _, dir := range []string{"/a", "/b"} {
			p := open(t, s)
			p.frames = wire.NewFrameReader(p.socket, wire.ReplyFrameMax)
			p.ask(create(dir))
			p.want("1 OK")
			children := wire.Request{Kind: wire.Multi}
			for i := range outbox.LongListEntries {
				children.Ops = append(children.Ops, znode.Op{Kind: znode.OpCreate, Path: fmt.Sprintf("%s/of%s-%04d", dir, dir[1:], i)})
			}
			p.ask(children)
			p.want("2 OK")
			asking.Go(func() {
				const rounds = 50
				list := wire.Request{Kind: wire.Children, Path: dir, Level: wire.Session}
				for range rounds {
					p.pipeline(2, get(dir, wire.Session, false), list, get(dir, wire.Session, false), list)
					for i := range 4 {
						body, err := p.frames.Next()
						if err != nil {
							t.Error(err)
							return
						}
						f, err := wire.DecodeServerFrame(body)
						if err != nil || f.Code != wire.CodeOK {
							t.Errorf("%v, %v", f.Code, err)
							return
						}
						if i%2 == 0 {
							continue
						}
						names, more, _, err := wire.DecodeChildNames(f.Result)
						if err != nil || more || len(names) != outbox.LongListEntries {
							t.Errorf("%d names, more: %v, %v", len(names), more, err)
							return
						}
						for n, name := range names {
							if want := fmt.Sprintf("of%s-%04d", dir[1:], n); name != want {
								t.Errorf("%q in place of %q", name, want)
								return
							}
						}
					}
				}
			})
		}
		asking.Wait()
	})
}

// socketPair returns two ends of a TCP connection, which the test closes.
func socketPair(t *testing.T) (server, client net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if client, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if server, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close(); client.Close() })
	return server, client
}

// TestAnswersDoNotWaitForWhatIsToCome: what was asked is answered while the rest of the next request is still on its way.
func TestAnswersDoNotWaitForWhatIsToCome(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := open(t, startOne(t))
		p.done(create("/a"))
		noNumber := wire.Request{Kind: wire.Delete, Ops: []znode.Op{{Kind: znode.OpDelete, Path: "/a"}}}
		for name, asked := range map[string][]wire.Request{
			"session reads":      {get("/a", wire.Session, false), get("/a", wire.Session, false)},
			"linearizable reads": {get("/a", wire.Linearizable, false), get("/a", wire.Linearizable, false)},
			"a read in turn":     {get("/a", wire.Linearizable, false), get("/a", wire.Session, false)},
			"a ping":             {{Kind: wire.Ping}},
			"a refusal":          {noNumber},
			"a refusal in turn":  {get("/a", wire.Linearizable, false), noNumber},
		} {
			bubble.Step(t, name, func(t *testing.T) {
				p.t = t
				var all []byte
				for i := range asked {
					p.xid++
					asked[i].Xid = p.xid
					all = wire.AppendRequest(all, &asked[i])
				}
				p.xid++
				last := get("/a", wire.Session, false)
				last.Xid = p.xid
				whole := len(all)
				all = wire.AppendRequest(all, &last)
				p.send(all[:whole+5])
				for range asked {
					p.frame()
				}
				p.send(all[whole+5:])
				p.want(fmt.Sprintf("%d OK", p.xid))
			})
		}
	})
}

// TestAnswersDoNotWaitForTheLog: what stands in front of a write that finds no room in the open batch is sent while it waits.
func TestAnswersDoNotWaitForTheLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, log := startSlowLog(t, 0)
		p, q := open(t, s), open(t, s)
		widenWindow(s)
		log.stall()
		q.ask(create("/b", make([]byte, znode.MaxDataBytes)...))
		q.ask(create("/c", make([]byte, znode.MaxDataBytes)...))
		q.ask(create("/d", make([]byte, znode.MaxDataBytes)...))
		testkit.Eventually(t, "the open batch is full", func() bool {
			b := openBatch(s)
			return b.Commands.Bytes() >= proposer.BatchBytesMax
		})
		p.pipeline(0, wire.Request{Kind: wire.Ping}, set("/"))
		p.want("1 OK")
		log.resume()
		p.want("2 OK")
	})
}

// TestGoodbyeInTheMiddleOfAFlush: what a flush has taken goes out first, all of it, also if the goodbye has woken the writer
// while the flush had the right to write.
func TestGoodbyeInTheMiddleOfAFlush(t *testing.T) {
	for _, much := range []int{100, 16 << 20} { // all of it is sent at once; far more than the kernel holds
		server, client := socketPair(t)
		c := newConn(notStarted(), server, newNativeConn)
		c.established = true
		attempt := c.send.attempt
		var over sync.Once
		c.send.attempt = func(fd uintptr) bool {
			defer over.Do(func() {
				c.disconnect(wire.CodeDraining, "over")
				for len(c.wake) > 0 { // until the writer has been woken
					runtime.Gosched()
				}
			})
			return attempt(fd)
		}
		put(c, make([]byte, much))
		go c.writeLoop()
		c.flush()
		if n, err := io.CopyN(io.Discard, client, int64(much)); err != nil {
			t.Fatalf("%d of %d bytes: %v", n, much, err)
		}
		got, err := io.ReadAll(client)
		if want := wire.AppendGoodbye(nil, wire.CodeDraining, "over"); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes and %v behind %d bytes, want a goodbye of %d", len(got), err, much, len(want))
		}
		<-c.written
	}
}

// The writer gives up on a closing connection after goodbyeTimeout, so the kernel must take the rest.
func TestClosingConnectionLeavesItsOutputToTheKernel(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := budget.LimitSockets(listener).Accept()
	if err != nil {
		t.Fatal(err)
	}
	const size = 500 << 10
	c := newConn(notStarted(), server, newNativeConn)
	put(c, make([]byte, size))
	c.closeLocked()
	c.wakeWriter()
	c.writeLoop()
	if n, err := io.Copy(io.Discard, client); n != size {
		t.Errorf("got %d of %d bytes and %v", n, size, err)
	}
}
