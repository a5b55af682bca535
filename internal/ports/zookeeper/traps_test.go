package zookeeper

import (
	"fmt"
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// What single clients demand beyond the protocol.

// go-zookeeper and ClickHouse connect without the field readOnly, and ClickHouse refuses an answer that has it. The C client needs a password of 16
// bytes, and takes session 0 for a success if it has asked for a new session.
func TestTheAnswerToAConnectRequestHasItsForm(t *testing.T) {
	for _, hasReadOnly := range []bool{false, true} {
		var c Client
		request := jute.AppendConnectRequest(nil, &jute.ConnectRequest{ProtocolVersion: 7, TimeoutMS: 5000, Password: make([]byte, 16), HasReadOnly: hasReadOnly, ReadOnly: hasReadOnly})
		hello, err := c.Connect(request[4:])
		if err != nil || hello.SessionID != 0 || hello.TimeoutMS != 5000 {
			t.Fatalf("%+v, %v", hello, err)
		}
		length := 4 + 36
		if hasReadOnly {
			length++
		}
		for _, w := range []wire.Welcome{{SessionID: 5, TimeoutMS: 5000, Password: wire.Password{1}}, {Code: wire.CodeSessionExpired}} {
			out := c.AppendConnected(nil, &w)
			got, err := jute.DecodeConnectResponse(out[4:])
			if err != nil || len(out) != length || got.ProtocolVersion != 0 || got.ReadOnly || len(got.Password) != 16 || got.SessionID != uint64(w.SessionID) || int64(got.TimeoutMS) != w.TimeoutMS {
				t.Errorf("%d bytes, %+v, %v", len(out), got, err)
			}
		}
		if out := c.AppendConnected(nil, &wire.Welcome{Code: wire.CodeTooMany}); len(out) > 0 {
			t.Errorf("a client that is not served gets %d bytes", len(out))
		}
	}
}

// The password of a session is in each answer, and the writes of a new connection go on with the session's numbers.
func TestASessionGoesOnAfterAReconnect(t *testing.T) {
	s := newServer(t)
	c := s.connect()
	c.make("/a", "/b")
	again := c.reconnect(s.state.Zxid())
	if again.id != c.id || !slices.Equal(again.password, c.password) {
		t.Errorf("session %v with password %x, and then %v with %x", c.id, c.password, again.id, again.password)
	}
	again.make("/c")
	info, _ := s.state.Sessions().Get(c.id)
	if info.Last != 3 {
		t.Errorf("the session has %d writes", info.Last)
	}

	// A write that did not reach the log leaves no gap.
	frame := jute.AppendRequest(nil, &jute.Request{Op: jute.OpSync})[4:]
	again.client.Take(frame, &again.request)
	r := set("/a")
	again.client.Take(jute.AppendRequest(nil, &r)[4:], &again.request)
	again.client.GiveBack()
	again.make("/d")
}

// Old Java clients throw a NullPointerException at a code that they do not know, and the connection thread of kazoo dies.
func TestOnlyCodesThatOldClientsKnowAreSent(t *testing.T) {
	known := []jute.Code{0, -1, -2, -3, -4, -5, -6, -7, -8, -100, -101, -102, -103, -108, -110, -111, -112, -113, -114, -115, -118, -119}
	for _, code := range wire.Codes() {
		sent, ends := projectCode(code)
		if !ends && !slices.Contains(known, sent) && sent != jute.CodeNoWatcher { // which answers a request that came with it
			t.Errorf("%s is sent as %d", code.Name(), sent)
		}
		if ends == (code.Class() == wire.Refused || code == wire.CodeAuthFailed) {
			t.Errorf("%s ends the connection: %v", code.Name(), ends)
		}
	}
}

// HBase fills a multi up to 1 MB.
func TestAMultiMayHaveThousandsOfParts(t *testing.T) {
	c := newServer(t).connect()
	r := jute.Request{Op: jute.OpMulti}
	for i := range 10_000 {
		part := create(fmt.Sprint("/", i), znode.ModePersistent)
		r.AddPart(&part)
	}
	if got := c.do(r); got.Code != jute.CodeOK || got.NumParts() != 10_000 || c.state.Tree().Len() != 10_000 {
		t.Errorf("%v, %d parts, %d nodes", got.Code, got.NumParts(), c.state.Tree().Len())
	}
	for r.NumParts() <= znode.MaxOpsZooKeeper {
		r.AddPart(&jute.Request{Op: jute.OpCheck, Path: "/0"})
	}
	if got := c.do(r); got.Code != jute.CodeBadArguments {
		t.Errorf("%d parts: %v", r.NumParts(), got.Code)
	}
}

// While there is no room on a disk the client tries again: Curator does so after OperationTimeout, and after no other code that fits.
func TestAFullDiskIsATimeout(t *testing.T) {
	c := newServer(t).connect()
	c.make("/a")
	c.apply(func(b *state.Batch) { b.Beat(99, true) })
	if got := c.do(create("/b", 0)).Code; got != jute.CodeOperationTimeout {
		t.Error(got)
	}
	if got := c.do(multi(set("/a"), create("/b", 0))); got.Code != jute.CodeOperationTimeout {
		t.Error(got.Code)
	}
}

// Kafka takes the czxid of its broker's node for an epoch, which must rise. Versions are compared by their low 31 bits, so they never are -1.
func TestStatsAreProjected(t *testing.T) {
	s := znode.Stat{Czxid: 1 << 40, Version: 1<<31 - 1, Cversion: -1, Aversion: 1<<31 + 5, Owner: 7, Kind: znode.Ephemeral, NumChildren: 3}
	if got := projectStat("/a", &s); got.Czxid != 1<<40 || got.Version != 1<<31-1 || got.Cversion != -1 || got.Aversion != 5 || got.Owner != 7 {
		t.Errorf("%+v", got)
	}
	s.Version++
	s.Kind = znode.TTL
	if got := projectStat("/", &s); got.Version != 0 || got.Owner != 0 || got.NumChildren != 4 || got.Cversion != -2 {
		t.Errorf("%+v", got)
	}
}
