package zookeeper

import (
	"encoding/binary"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/znode"
)

// everyRequest has a request of each operation.
func everyRequest() []jute.Request {
	all := []jute.Request{
		create("/a", 0), create("/a/s-", znode.ModeEphemeralSequential), {Op: jute.OpCreate2, Path: "/b", ACL: open}, set("/a"),
		{Op: jute.OpCreateContainer, Path: "/c", ACL: open, Mode: znode.ModeContainer}, {Op: jute.OpCreateTTL, Path: "/t", ACL: open, Mode: znode.ModePersistentTTL, TTLMS: 9},
		{Op: jute.OpExists, Path: "/x", Watch: true}, {Op: jute.OpGetData, Path: "/a", Watch: true}, {Op: jute.OpGetChildren, Path: "/", Watch: true}, {Op: jute.OpGetChildren2, Path: "/zookeeper"},
		{Op: jute.OpGetACL, Path: "/a"}, {Op: jute.OpSetACL, Path: "/a", ACL: []jute.ACL{acl(31, "auth", "")}, Version: -1}, {Op: jute.OpSync, Path: "/"}, {Op: jute.OpPing, Xid: jute.XidPing},
		{Op: jute.OpGetEphemerals, Path: "/"}, {Op: jute.OpGetAllChildrenNumber, Path: "/"}, {Op: jute.OpWhoAmI}, {Op: jute.OpAuth, Scheme: "digest", Data: []byte("a:b")},
		addWatch("/", jute.WatchModeRecursive), {Op: jute.OpCheckWatches, Path: "/", WatchType: jute.WatchTypeAny}, {Op: jute.OpRemoveWatches, Path: "/", WatchType: jute.WatchTypeAny},
		{Op: jute.OpSetWatches, DataPaths: []string{"/a"}, ChildPaths: []string{"/a"}}, {Op: jute.OpSetWatches2, ExistPaths: []string{"/a"}, PersistentPaths: []string{"/a"}, RecursivePaths: []string{"/"}},
		{Op: jute.OpReconfig, Joining: "x"}, multi(create("/m", 0), set("/m"), jute.Request{Op: jute.OpCheck, Path: "/m"}, jute.Request{Op: jute.OpDelete, Path: "/m", Version: 7}),
		create(builtinQuota+"/a/"+limitsName, 0), {Op: jute.OpGetChildren, Path: builtinQuota + "/a"},
		{Op: jute.OpDelete, Path: "/a", Version: -1}, {Op: jute.OpCloseSession},
	}
	read := jute.Request{Op: jute.OpMultiRead}
	read.AddPart(&jute.Request{Op: jute.OpGetData, Path: "/a"})
	read.AddPart(&jute.Request{Op: jute.OpGetChildren, Path: "/"})
	return append(all, read)
}

// Whatever a client sends, it gets one answer with its xid that can be decoded, or the connection ends.
func FuzzTake(f *testing.F) {
	var session []byte // many requests on one connection
	for i, r := range everyRequest() {
		frame := jute.AppendRequest(nil, &r)
		f.Add(frame)
		if session = append(session, frame...); i%8 == 0 {
			f.Add(session)
		}
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		c := newServer(t).connect()
		c.make("/a", "/a/b")
		for len(in) > 4 && !c.closed {
			body := in[4:][:min(uint32(len(in)-4), binary.BigEndian.Uint32(in))]
			in = in[4+len(body):]
			var r jute.Request
			err := r.Decode(append([]byte(nil), body...))
			if c.serve(append([]byte(nil), body...)); c.closed && len(c.out) == 0 {
				return
			}
			answers := 0
			for _, frame := range c.frames() {
				h, rest, bad := jute.DecodeReplyHeader(frame)
				if bad != nil {
					t.Fatal(bad)
				}
				if n, bad := jute.DecodeNotification(h, rest); h.Xid == jute.XidNotification && bad == nil && n.State == jute.StateConnected {
					continue
				}
				answers++
				if h.Xid != r.Xid {
					t.Fatalf("%v with xid %d is answered with %d", r.Op, r.Xid, h.Xid)
				}
				if h.Code == jute.CodeOK && err == nil {
					if bad := new(jute.Response).Decode(r.Op, rest); bad != nil {
						t.Fatalf("%v: %v", r.Op, bad)
					}
				}
			}
			if answers != 1 {
				t.Fatalf("%v has %d answers", r.Op, answers)
			}
		}
	})
}

// BenchmarkGet is what a read costs without the connection, BenchmarkSet the translation of a write and its answer.
func BenchmarkGet(b *testing.B) {
	c := newServer(b).connect()
	c.make("/a")
	frame := jute.AppendRequest(nil, &jute.Request{Op: jute.OpGetData, Path: "/a"})[4:]
	b.ReportAllocs()
	for b.Loop() {
		c.serve(frame)
		c.out = c.out[:0]
	}
}

func BenchmarkSet(b *testing.B) {
	c := newServer(b).connect()
	r := set("/a")
	r.Data = make([]byte, 100)
	frame := jute.AppendRequest(nil, &r)[4:]
	b.ReportAllocs()
	for b.Loop() {
		if a := c.client.Take(frame, &c.request); a.Do != Propose {
			b.Fatal(a.Do)
		}
	}
}
