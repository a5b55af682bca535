package jute

import (
	"errors"
	"testing"
	"unsafe"
)

func TestRequestsComeBack(t *testing.T) {
	var reused Request // has everything in it that the one before had
	for name, want := range requests() {
		frame := AppendRequest(nil, want)
		if err := reused.Decode(frame[lengthBytes:]); err != nil || !sameRequest(&reused, want) {
			t.Errorf("%s: %+v came back as %+v, %v", name, want, &reused, err)
		}
		if reused.Xid != want.Xid || reused.Op != want.Op || reused.NumParts() != want.NumParts() {
			t.Errorf("%s: came back as %v %d with %d parts", name, reused.Op, reused.Xid, reused.NumParts())
		}
	}
}

func TestResponsesComeBack(t *testing.T) {
	var reused Response
	for name, want := range responses() {
		frame := AppendResponse(nil, header, want)
		h, rest, err := DecodeReplyHeader(frame[lengthBytes:])
		if err != nil || h != header {
			t.Errorf("%s: header %+v, %v", name, h, err)
		}
		if err := reused.Decode(want.Op, rest); err != nil || !sameResponse(&reused, want) || reused.NumParts() != want.NumParts() {
			t.Errorf("%s: %+v came back as %+v, %v", name, want, &reused, err)
		}
	}
}

func TestAnErrorHasNoBody(t *testing.T) {
	frame := AppendResponse(nil, ReplyHeader{Xid: 7, Code: CodeNoNode}, nil)
	h, rest, err := DecodeReplyHeader(frame[lengthBytes:])
	if !errors.Is(h.Code, CodeNoNode) || len(rest) != 0 || err != nil {
		t.Errorf("%+v, %d bytes behind it, %v", h, len(rest), err)
	}
}

func TestPartsOfAMulti(t *testing.T) {
	var r Request
	if err := r.Decode(AppendRequest(nil, requests()["multi"])[lengthBytes:]); err != nil {
		t.Fatal(err)
	}
	want := []struct {
		op   Op
		path string
		null bool
	}{
		{OpCreate, "/a", true}, {OpCreate2, "/b", false}, {OpCreateContainer, "/c", false}, {OpCreateTTL, "/d", true},
		{OpSetData, "/a", false}, {OpCheck, "/a", true}, {OpDelete, "/b", true},
	}
	for i, part := range r.Parts() {
		if w := want[i]; part.Op != w.op || part.Path != w.path || (part.Data == nil) != w.null {
			t.Errorf("part %d: %+v, want %+v", i, part, w)
		}
	}
	if r.NumParts() != len(want) {
		t.Errorf("%d parts, want %d", r.NumParts(), len(want))
	}
}

func TestPartsAreAnsweredAsZooKeeperDoes(t *testing.T) {
	var r Request
	if err := r.Decode(golden(t, "requests")["multi"][lengthBytes:]); err != nil {
		t.Fatal(err)
	}
	var want []Op
	for _, part := range responses()["multi"].Parts() {
		want = append(want, part.Op)
	}
	for i, part := range r.Parts() {
		if part.Op == OpCreate2 {
			want[i] = OpCreate2 // the recording is of 3.8.0, which predates ZOOKEEPER-4026
		}
		if got := part.PartResponse(); got != want[i] {
			t.Errorf("part %d, %v: answered as %v, want %v", i, part.Op, got, want[i])
		}
	}
}

// If a multi fails, each part has a code.
func TestPartsOfAFailedMulti(t *testing.T) {
	var r Response
	frame := AppendResponse(nil, header, responses()["multi-failed"])
	if err := r.Decode(OpMulti, frame[lengthBytes+16:]); err != nil {
		t.Fatal(err)
	}
	want := []Code{CodeOK, CodeNoNode, CodeRuntimeInconsistency}
	for i, part := range r.Parts() {
		if part.Op != OpError || part.Code != want[i] {
			t.Errorf("part %d: %v %v, want %v", i, part.Op, part.Code, want[i])
		}
	}
}

func TestACloneOutlivesItsFrame(t *testing.T) {
	for name, want := range requests() {
		frame := AppendRequest(nil, want)
		var r Request
		if err := r.Decode(frame[lengthBytes:]); err != nil {
			t.Fatal(err)
		}
		kept := r.Clone()
		clear(frame)
		if !sameRequest(kept, want) {
			t.Errorf("%s: %+v was kept as %+v", name, want, kept)
		}
	}
}

// Most operations are decoded without a copy: their path is a view of the frame.
func TestDecodingAllocatesNothing(t *testing.T) {
	for _, name := range []string{"create", "setData", "delete", "getData", "getChildren2", "setWatches2", "multi"} {
		frame := AppendRequest(nil, requests()[name])
		var r Request
		if n := testing.AllocsPerRun(100, func() { _ = r.Decode(frame[lengthBytes:]) }); n > 1 || n > 0 && name != "multi" {
			t.Errorf("%s: %v allocations", name, n)
		}
		if r.Path != "" && unsafe.StringData(r.Path) != &frame[lengthBytes+8+lengthBytes] {
			t.Errorf("%s: the path is a copy", name)
		}
	}
}

// A part is answered by the operation of its body.
func TestOperationsThatAreNotKnown(t *testing.T) {
	multi := AppendEndOfParts(AppendPartHeader(AppendInt(AppendInt(nil, 7), int32(OpMulti)), OpGetData, noCode))
	for name, c := range map[string]struct {
		body []byte
		want UnknownOp
	}{
		"a number of nothing":       {AppendInt(AppendInt(nil, 7), 20), UnknownOp{20, -1}},
		"a check outside a multi":   {AppendInt(AppendInt(nil, 7), 13), UnknownOp{OpCheck, -1}},
		"a read between the writes": {multi, UnknownOp{OpGetData, 0}},
	} {
		var r Request
		var unknown *UnknownOp
		if err := r.Decode(c.body); !errors.As(err, &unknown) || *unknown != c.want || r.Xid != 7 {
			t.Errorf("%s: %v, xid %d", name, err, r.Xid)
		}
	}
}
