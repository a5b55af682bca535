package server

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// readAs connects as a client that lets the server omit its session.
func readAs(t *testing.T, s *Server, user string, secret wire.Secret) (*peer, wire.Welcome) {
	t.Helper()
	p := connect(t, s)
	return p, p.hello(wire.Hello{Capabilities: wire.CanOmitSession, TimeoutMS: sessionMS, Attempt: 1, User: user, Secret: secret})
}

func TestReaderOnlyReads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		open(t, s).done(create("/a"))
		before := s.replica.zxid()
		p, w := readAs(t, s, "", "")
		if w.Code != wire.CodeOK || w.SessionID != 0 || w.Capabilities&wire.CanOmitSession == 0 || w.Zxid != before {
			t.Fatalf("welcome %+v", w)
		}
		p.ask(get("/a", wire.Linearizable, false))
		p.ask(get("/a", wire.Session, false))
		p.ask(wire.Request{Kind: wire.Get, Path: "/a", Level: wire.AtLeast, AtLeast: before})
		p.ask(wire.Request{Kind: wire.Sync})
		p.want("1 OK", "2 OK", "3 OK", "4 OK")
		p.ask(create("/b"))
		p.ask(wire.Request{Kind: wire.CloseSession})
		p.ask(get("/a", wire.Linearizable, true))
		p.ask(wire.Request{Kind: wire.SetWatches, DataPaths: []string{"/a"}})
		p.ask(wire.Request{Kind: wire.AddWatches, WatchList: []wire.WatchSpec{{ID: 1, Mode: wire.Persistent, Path: "/a"}}})
		p.want("5 BadArguments", "6 BadArguments", "7 BadArguments", "8 BadArguments", "9 BadArguments")
		if after := s.replica.zxid(); after != before {
			t.Errorf("the zxid has moved from %v to %v", before, after)
		}
		time.Sleep(2 * sessionMS * time.Millisecond)
		p.want("closed")
	})
}

func TestReaderIsSubjectToLoginsAndLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithUsers(t, func(c *Config) { c.ConnectionsPerUserMax = 1 })
		root, _ := loginAs(t, s, "root", "first")
		user := create(userCI, []byte(tokenRecord("old"))...)
		user.Ops[0].Flags = znode.CreateParents
		root.done(user)
		root.done(setTo(access.Root, access.Required))
		for secret, user := range map[wire.Secret]string{"": "", "wrong": "ci"} {
			if _, w := readAs(t, s, user, secret); w.Code != wire.CodeAuthFailed {
				t.Errorf("user %q: %v", user, w.Code)
			}
		}
		p, _ := readAs(t, s, "ci", "old")
		p.ask(get(access.Root, wire.Linearizable, false))
		p.want("1 OK")
		_, reader := readAs(t, s, "ci", "old")
		if _, session := loginAs(t, s, "ci", "old"); reader.Code == wire.CodeOK || reader.Code != session.Code {
			t.Errorf("at the connection limit, a reader got %v and a session %v", reader.Code, session.Code)
		}
		root.done(setTo(userCI, tokenRecord("new")))
		p.want("goodbye AuthFailed", "closed")
	})
}
