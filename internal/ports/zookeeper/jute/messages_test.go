package jute

import (
	"bytes"

	"github.com/coxswain-io/coxswain/znode"
)

var (
	password = []byte("0123456789abcdef")
	anyone   = []ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}
	digest   = []ACL{{Perms: 1, Scheme: "digest", ID: "ann:hash"}, {Perms: 30, Scheme: "ip", ID: "10.0.0.0/8"}}
	stat     = Stat{Czxid: 0x11, Mzxid: 0x12, CtimeMS: 0x13, MtimeMS: 0x14, Version: 0x15, Cversion: 0x16, Aversion: 0x17, Owner: 0x18,
		DataLength: 0x19, NumChildren: 0x1a, Pzxid: 0x1b}
)

// requests has one request of each operation, and those whose form is special, by the name of the file with its bytes.
func requests() map[string]*Request {
	multi, read, none := &Request{Xid: 7, Op: OpMulti}, &Request{Xid: 7, Op: OpMultiRead}, &Request{Xid: 7, Op: OpMulti}
	for _, part := range []*Request{
		{Op: OpCreate, Path: "/a", ACL: anyone, Mode: znode.ModeEphemeral},
		{Op: OpCreate2, Path: "/b", Data: []byte{}, ACL: anyone},
		{Op: OpCreateContainer, Path: "/c", Data: []byte("x"), ACL: anyone, Mode: znode.ModeContainer},
		{Op: OpCreateTTL, Path: "/d", ACL: anyone, Mode: znode.ModePersistentTTL, TTLMS: 500},
		{Op: OpSetData, Path: "/a", Data: []byte("x"), Version: 0},
		{Op: OpCheck, Path: "/a", Version: 1},
		{Op: OpDelete, Path: "/b", Version: -1},
	} {
		multi.AddPart(part)
	}
	read.AddPart(&Request{Op: OpGetData, Path: "/a"})
	read.AddPart(&Request{Op: OpGetChildren, Path: "/b"})
	return map[string]*Request{
		"create":               {Xid: 7, Op: OpCreate, Path: "/a", Data: []byte("x"), ACL: digest, Mode: znode.ModeEphemeralSequential},
		"create-null-data":     {Xid: 7, Op: OpCreate, Path: "/a", ACL: anyone},
		"create-empty-data":    {Xid: 7, Op: OpCreate, Path: "/a", Data: []byte{}, ACL: anyone},
		"create2":              {Xid: 7, Op: OpCreate2, Path: "/a", Data: []byte("x"), ACL: anyone, Mode: znode.ModeEphemeral},
		"createContainer":      {Xid: 7, Op: OpCreateContainer, Path: "/a", ACL: anyone, Mode: znode.ModeContainer},
		"createTTL":            {Xid: 7, Op: OpCreateTTL, Path: "/a", Data: []byte("x"), ACL: anyone, Mode: znode.ModePersistentTTL, TTLMS: 500},
		"delete":               {Xid: 7, Op: OpDelete, Path: "/a", Version: -1},
		"setData":              {Xid: 7, Op: OpSetData, Path: "/a", Data: []byte("x"), Version: 3},
		"setACL":               {Xid: 7, Op: OpSetACL, Path: "/a", ACL: anyone, Version: 3},
		"multi":                multi,
		"multi-empty":          none,
		"multiRead":            read,
		"closeSession":         {Xid: 7, Op: OpCloseSession},
		"exists":               {Xid: 7, Op: OpExists, Path: "/a", Watch: true},
		"getData":              {Xid: 7, Op: OpGetData, Path: "/a", Watch: true},
		"getACL":               {Xid: 7, Op: OpGetACL, Path: "/a"},
		"getChildren":          {Xid: 7, Op: OpGetChildren, Path: "/a", Watch: true},
		"getChildren2":         {Xid: 7, Op: OpGetChildren2, Path: "/a"},
		"getEphemerals":        {Xid: 7, Op: OpGetEphemerals, Path: "/a"},
		"getAllChildrenNumber": {Xid: 7, Op: OpGetAllChildrenNumber, Path: "/a"},
		"sync":                 {Xid: 7, Op: OpSync, Path: "/a"},
		"ping":                 {Xid: XidPing, Op: OpPing},
		"auth":                 {Xid: -4, Op: OpAuth, Scheme: "digest", Data: []byte("ann:secret")},
		"whoAmI":               {Xid: 7, Op: OpWhoAmI},
		"addWatch":             {Xid: 7, Op: OpAddWatch, Path: "/a", WatchMode: WatchModeRecursive},
		"checkWatches":         {Xid: 7, Op: OpCheckWatches, Path: "/a", WatchType: WatchTypeData},
		"removeWatches":        {Xid: 7, Op: OpRemoveWatches, Path: "/a", WatchType: WatchTypeAny},
		"setWatches":           {Xid: -8, Op: OpSetWatches, Since: 0x11, DataPaths: []string{"/a", "/b"}, ExistPaths: []string{"/c"}},
		"setWatches2": {Xid: -8, Op: OpSetWatches2, Since: 0x11, DataPaths: []string{"/a"}, ExistPaths: []string{"/b"}, ChildPaths: []string{"/c"},
			PersistentPaths: []string{"/d"}, RecursivePaths: []string{"/e"}},
		"reconfig": {Xid: 7, Op: OpReconfig, Joining: "server.4=h:1:2;3", Leaving: "1", ConfigID: -1},
		"sasl":     {Xid: 7, Op: OpSASL, Data: []byte("x")},
	}
}

// responses is the same for responses, all to xid 7 with zxid 0x21.
func responses() map[string]*Response {
	multi, failed, read := &Response{Op: OpMulti}, &Response{Op: OpMulti}, &Response{Op: OpMultiRead}
	for _, part := range []*Response{
		{Op: OpCreate, Path: "/a"}, {Op: OpCreate, Path: "/b"}, {Op: OpCreate2, Path: "/c", Stat: stat},
		{Op: OpCreate2, Path: "/d", Stat: stat}, {Op: OpSetData, Stat: stat}, {Op: OpCheck}, {Op: OpDelete},
	} {
		multi.AddPart(part)
	}
	for _, code := range []Code{CodeOK, CodeNoNode, CodeRuntimeInconsistency} {
		failed.AddPart(&Response{Op: OpError, Code: code})
	}
	read.AddPart(&Response{Op: OpGetData, Data: []byte("x"), Stat: stat})
	read.AddPart(&Response{Op: OpGetData, Code: CodeNoNode})
	read.AddPart(&Response{Op: OpGetChildren, Names: []string{"a"}})
	return map[string]*Response{
		"create":               {Op: OpCreate, Path: "/a"},
		"create2":              {Op: OpCreate2, Path: "/a", Stat: stat},
		"createContainer":      {Op: OpCreateContainer, Path: "/a", Stat: stat},
		"createTTL":            {Op: OpCreateTTL, Path: "/a", Stat: stat},
		"delete":               {Op: OpDelete},
		"setData":              {Op: OpSetData, Stat: stat},
		"setACL":               {Op: OpSetACL, Stat: stat},
		"multi":                multi,
		"multi-failed":         failed,
		"multiRead":            read,
		"closeSession":         {Op: OpCloseSession},
		"exists":               {Op: OpExists, Stat: stat},
		"getData":              {Op: OpGetData, Data: []byte("x"), Stat: stat},
		"getData-null":         {Op: OpGetData, Stat: stat},
		"getData-empty":        {Op: OpGetData, Data: []byte{}, Stat: stat},
		"getACL":               {Op: OpGetACL, ACL: digest, Stat: stat},
		"getChildren":          {Op: OpGetChildren, Names: []string{"a", "bc"}},
		"getChildren-none":     {Op: OpGetChildren},
		"getChildren2":         {Op: OpGetChildren2, Names: []string{"a", "bc"}, Stat: stat},
		"getEphemerals":        {Op: OpGetEphemerals, Names: []string{"/a", "/ab"}},
		"getAllChildrenNumber": {Op: OpGetAllChildrenNumber, Count: 5},
		"sync":                 {Op: OpSync, Path: "/a"},
		"ping":                 {Op: OpPing},
		"auth":                 {Op: OpAuth},
		"whoAmI":               {Op: OpWhoAmI, Identities: []Identity{{Scheme: "ip", User: "127.0.0.1"}, {Scheme: "digest", User: "ann"}}},
		"addWatch":             {Op: OpAddWatch},
		"checkWatches":         {Op: OpCheckWatches},
		"removeWatches":        {Op: OpRemoveWatches},
		"setWatches":           {Op: OpSetWatches},
		"setWatches2":          {Op: OpSetWatches2},
		"reconfig":             {Op: OpReconfig, Data: []byte("version=0"), Stat: stat},
		"sasl":                 {Op: OpSASL, Data: []byte("x")},
	}
}

var header = ReplyHeader{Xid: 7, Zxid: 0x21}

// same compares requests or responses by their bytes, and so takes null and empty data for different, and null and empty lists for equal.
func sameRequest(a, b *Request) bool {
	return bytes.Equal(AppendRequest(nil, a), AppendRequest(nil, b))
}

func sameResponse(a, b *Response) bool {
	return bytes.Equal(AppendResponse(nil, header, a), AppendResponse(nil, header, b))
}

func connectRequests() map[string]ConnectRequest {
	old := ConnectRequest{LastZxidSeen: 0x21, TimeoutMS: 10_000, SessionID: 0x1234567890, Password: password}
	today := old
	today.HasReadOnly, today.ReadOnly = true, true
	return map[string]ConnectRequest{"connect-old": old, "connect": today}
}

func connectResponses() map[string]ConnectResponse {
	old := ConnectResponse{TimeoutMS: 10_000, SessionID: 0x1234567890, Password: password}
	today := old
	today.HasReadOnly = true
	return map[string]ConnectResponse{"connect-old": old, "connect": today,
		"connect-expired": {Password: make([]byte, PasswordBytes), HasReadOnly: true}}
}

var notification = Notification{Zxid: 0x21, Type: 3, State: StateConnected, Path: "/a"}
