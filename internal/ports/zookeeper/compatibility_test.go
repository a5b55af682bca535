package zookeeper

import (
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
)

func remove(path string) jute.Request {
	return jute.Request{Op: jute.OpDelete, Path: path, Version: -1}
}

func TestEdgeCaseCodes(t *testing.T) {
	c := newServer(t).connect()
	c.make("/a")
	reads := jute.Request{Op: jute.OpMultiRead}
	for range 5000 {
		reads.AddPart(&jute.Request{Op: jute.OpGetData, Path: "/a"})
	}
	for want, requests := range map[jute.Code][]jute.Request{
		jute.CodeOK:           {reads, {Op: jute.OpExists}, {Op: jute.OpCreate, Path: "/b", ACL: []jute.ACL{acl(-1, "sasl", "app/h@R")}}},
		jute.CodeNoNode:       {remove("/a//b"), remove("/a/"), remove("/zookeeper/x"), create("/a//b", 0)},
		jute.CodeBadArguments: {remove("a"), create("/a/", 0), set("/a//b"), {Op: jute.OpCreateTTL, Path: "/c", ACL: open, TTLMS: 5}},
	} {
		for _, r := range requests {
			if got := c.do(r).Code; got != want {
				t.Errorf("%v %q: got %v, want %v", r.Op, r.Path, got, want)
			}
		}
	}
	got := parts(c.do(multi(jute.Request{Op: jute.OpCheck, Path: "/zookeeper"}, create("/a", 0), remove("/a/"))))
	if !slices.Equal(got, []string{"error OK  0", "error NodeExists  0", "error RuntimeInconsistency  0"}) {
		t.Errorf("multi: got %q", got)
	}
}

func TestRestoredBuiltinWatchesDoNotFire(t *testing.T) {
	c := newServer(t).connect()
	paths := []string{builtinRoot, builtinConfig, builtinQuota}
	c.send(&jute.Request{Op: jute.OpSetWatches, DataPaths: paths, ChildPaths: paths})
	if got := c.notifications(); got != "answer" || c.table.Len() != 6 {
		t.Errorf("got %q and %d watches", got, c.table.Len())
	}
}

func TestDigestIDsDecodeLikeJava(t *testing.T) {
	for raw, decoded := range map[string]string{
		"u:\xff\x80": "u:\ufffd\ufffd", "u:\xe2\x82x": "u:\ufffdx", "u:\xf0\x9f\x98": "u:\ufffd", "u:\xed\xa0\x80": "u:\ufffd",
	} {
		if got := DigestIDs([]byte(raw)); len(got) != 2 || got[0] != DigestID([]byte(decoded)) || got[1] != DigestID([]byte(raw)) {
			t.Errorf("%q: got %v", raw, got)
		}
	}
}

func TestQuotaNodes(t *testing.T) {
	s := newServer(t)
	admin, user := s.connect(), s.connect()
	admin.identity.Super = true
	admin.do(jute.Request{Op: jute.OpAuth, Scheme: "digest", Data: []byte("super:x")})
	const directory, limits = builtinQuota + "/a", builtinQuota + "/a/" + limitsName
	setQuota := jute.Request{Op: jute.OpCreate, Path: limits, Data: []byte("count=-1,bytes=9=;countHardLimit=1"), ACL: open}
	user.make("/a")
	for i, step := range []struct {
		client  *connection
		request jute.Request
		want    string
	}{
		{user, setQuota, "NoAuth"},
		{admin, jute.Request{Op: jute.OpCreate, Path: directory, ACL: open}, "OK path " + directory},
		{admin, setQuota, "OK path " + limits},
		{user, jute.Request{Op: jute.OpGetChildren, Path: builtinQuota}, "OK names a"},
		{user, jute.Request{Op: jute.OpGetData, Path: directory + "/" + statsName}, "OK data count=1,bytes=1 version 0 length 15"},
		{user, create("/a/b", 0), "SystemError"},
		{user, remove(limits), "NoAuth"},
		{admin, jute.Request{Op: jute.OpSetData, Path: limits, Data: []byte("count=0")}, "BadArguments"},
		{admin, jute.Request{Op: jute.OpSetData, Path: limits, Data: []byte("count=-1,bytes=-1")}, "OK"},
		{user, jute.Request{Op: jute.OpExists, Path: limits}, "NoNode"},
		{user, create("/a/b", 0), "OK path /a/b"},
	} {
		if got := describe(step.client.do(step.request)); got != step.want {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}

func FuzzQuotaLimits(f *testing.F) {
	f.Add("count=5,bytes=-1=;byteHardLimit=7;countHardLimit=-1")
	f.Fuzz(func(t *testing.T, text string) {
		q, _ := parseLimits(text)
		if again, ok := parseLimits(formatLimits(q)); !ok || again != q {
			t.Errorf("%+v became %+v", q, again)
		}
	})
}
