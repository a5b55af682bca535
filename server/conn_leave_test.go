package server

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// clientResources returns everything that s may hold or do on behalf of clients. It takes several
// seconds, because it counts the log entries that s applies meanwhile.
func clientResources(s *Server) map[string]string {
	applied := s.replica.appliedIndex()
	time.Sleep(4 * session.BeatEveryMS * time.Millisecond)
	held := map[string]string{
		"goroutines":  fmt.Sprint(bubble.Goroutines()),
		"new entries": fmt.Sprint(s.replica.appliedIndex() - applied),
		"memory":      fmt.Sprint(s.budget.Held(budget.Resident), s.budget.Held(budget.Input), s.budget.Held(budget.Output)),
	}
	var metrics strings.Builder
	s.WriteMetrics(&metrics)
	for line := range strings.Lines(metrics.String()) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		for _, suffix := range []string{"_in_flight", "_connections", "_per_address", "_per_user", "_sessions", "_watches"} {
			if strings.HasPrefix(name, "coxswain_") && strings.HasSuffix(name, suffix) {
				held[name] = value
			}
		}
	}
	return held
}

// leavingStages each bring a client to one stage of a request, and return its socket. A stage may
// stall the log. For large writes, see TestServerIsIdleAfterHangUpAtEachStage.
func leavingStages(t *testing.T, s *Server, log *slowLog) map[string]func() net.Conn {
	login := wire.Hello{Version: wire.ProtocolVersion, TimeoutMS: session.MinTimeoutMS, Attempt: 1, User: "ci", Secret: "token"}
	hello := wire.AppendHello(nil, &login)
	sending := func(addr string, b []byte) net.Conn {
		p := &peer{t: t, socket: dial(t, s, addr)}
		p.send(b)
		return p.socket
	}
	native := func(stall bool, requests ...wire.Request) func() net.Conn {
		return func() net.Conn {
			p := connect(t, s)
			if w := p.hello(login); w.Code != wire.CodeOK {
				t.Fatal(w.Detail)
			}
			if stall {
				log.stall()
			}
			p.pipeline(0, requests...)
			return p.socket
		}
	}
	zooKeeper := func(stall bool, requests ...jute.Request) func() net.Conn {
		return func() net.Conn {
			socket, c := dial(t, s, s.ZooKeeperAddr()), juteclient.Client{Timeout: session.MinTimeoutMS * time.Millisecond}
			if _, err := c.ConnectOn(socket); err != nil {
				t.Fatal(err)
			}
			if stall {
				log.stall()
			}
			for _, r := range requests {
				if err := c.Send(&r); err != nil {
					t.Fatal(err)
				}
			}
			return socket
		}
	}
	ephemeral := wire.Request{Kind: wire.Create, Ops: []znode.Op{{Kind: znode.OpCreate, Path: "/e", Mode: znode.ModeEphemeral}}}
	manyWatches := wire.Request{Kind: wire.SetWatches}
	for i := range 3000 {
		manyWatches.ExistPaths = append(manyWatches.ExistPaths, fmt.Sprint("/absent-", i))
	}
	getBig, setRoot := jute.Request{Op: jute.OpGetData, Path: "/big", Watch: true}, jute.Request{Op: jute.OpSetData, Path: "/", Version: -1}
	return map[string]func() net.Conn{
		"connected":       func() net.Conn { return dial(t, s, s.ClientAddr()) },
		"half a hello":    func() net.Conn { return sending(s.ClientAddr(), hello[:len(hello)/2]) },
		"hello in flight": func() net.Conn { log.stall(); return sending(s.ClientAddr(), hello) },
		"without session": func() net.Conn { return openStale(t, s).socket },
		"half a request": func() net.Conn {
			p, r := &peer{t: t, socket: native(false)()}, setTo("/", strings.Repeat("x", 100_000))
			r.Xid, r.Seq = 1, 1
			p.send(wire.AppendRequest(nil, &r)[:50_000])
			return p.socket
		},
		"owning a node":       native(false, ephemeral),
		"watching":            native(false, get("/", wire.Session, true), watchNow(1, wire.Recursive, "/", wire.WithData)),
		"watching many nodes": native(false, manyWatches),
		"writes in flight":    native(true, set("/"), set("/"), set("/")),
		"read behind write":   native(true, set("/"), get("/", wire.Linearizable, true), watchNow(1, wire.Persistent, "/", 0)),
		"closing":             native(true, wire.Request{Kind: wire.CloseSession}),
		"responses not read":  native(false, slices.Repeat([]wire.Request{get("/big", wire.Linearizable, false)}, 20)...),

		"ZooKeeper: half a request":     func() net.Conn { return sending(s.ZooKeeperAddr(), []byte{0, 0, 0, 45, 0}) },
		"ZooKeeper: watching":           zooKeeper(false, getBig, jute.Request{Op: jute.OpAddWatch, Path: "/"}),
		"ZooKeeper: read behind write":  zooKeeper(true, setRoot, jute.Request{Op: jute.OpSync, Path: "/"}, getBig),
		"ZooKeeper: closing":            zooKeeper(true, setRoot, jute.Request{Op: jute.OpCloseSession}),
		"ZooKeeper: responses not read": zooKeeper(false, slices.Repeat([]jute.Request{getBig}, 20)...),
	}
}

// The test is not parallel, because it counts goroutines.
func TestServerReleasesEverythingWhenClientLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, log := startSlowLog(t, 0, withZooKeeper, withSuperUser(t))
		p, _ := loginAs(t, s, "root", "first")
		user := create(userCI, []byte(tokenRecord("token"))...)
		user.Ops[0].Flags = znode.CreateParents
		p.done(user)
		p.done(create("/big", make([]byte, 500_000)...))
		p.done(wire.Request{Kind: wire.CloseSession})
		p.socket.Close()
		const settle = 8 * time.Second // until the session has expired
		time.Sleep(settle)
		idle := clientResources(s)

		stages := leavingStages(t, s, log)
		for _, name := range slices.Sorted(maps.Keys(stages)) {
			// The log resumes before or after the server drops the client's writes.
			for _, stalledFor := range []time.Duration{0, 2 * hangUpGrace} {
				socket := stages[name]()
				time.Sleep(10 * time.Millisecond) // exceeds the delay of the virtual network
				socket.Close()
				time.Sleep(stalledFor)
				synctest.Wait()
				if len(log.gate) == 0 {
					log.resume()
				}
				time.Sleep(settle)
				for resource, got := range clientResources(s) {
					if got != idle[resource] {
						t.Fatalf("%s, stalled for %v: %s is %s, want %s", name, stalledFor, resource, got, idle[resource])
					}
				}
			}
		}
	})
}
