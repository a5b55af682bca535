package jute

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// withinBound fails the test if f allocates more than four times the n bytes of its input, and 64 KiB.
func withinBound(t *testing.T, n int, f func()) {
	t.Helper()
	testkit.AllocatesAtMost(t, 4*n+64<<10, f)
}

// seed adds the golden frames, and each of them with a length or count that nothing stands behind.
func seed(f *testing.F, dir string, head int) {
	for _, frame := range golden(f, dir) {
		body := frame[lengthBytes:]
		f.Add(body[min(head, len(body)):])
		for at := head; at+lengthBytes <= len(body); at += lengthBytes {
			bomb := bytes.Clone(body[head:])
			binary.BigEndian.PutUint32(bomb[at-head:], 1<<31-1)
			f.Add(bomb)
		}
	}
}

func FuzzRequest(f *testing.F) {
	seed(f, "requests", 0)
	f.Fuzz(func(t *testing.T, body []byte) {
		var err error
		withinBound(t, len(body), func() { err = new(Request).Decode(body) })
		if err != nil {
			return
		}
		var r, again Request
		if err := r.Decode(body); err != nil {
			t.Fatal(err)
		}
		if err := again.Decode(AppendRequest(nil, &r)[lengthBytes:]); err != nil || !sameRequest(&r, &again) {
			t.Errorf("%+v came back as %+v, %v", &r, &again, err)
		}
		if !sameRequest(r.Clone(), &r) {
			t.Errorf("%+v was cloned as %+v", &r, r.Clone())
		}
		n := 0
		for range r.Parts() {
			n++
		}
		if n != r.NumParts() {
			t.Errorf("%d of %d parts", n, r.NumParts())
		}
	})
}

func FuzzResponse(f *testing.F) {
	const headerBytes = 16
	for op := range opNames {
		f.Add(int32(op), []byte{})
	}
	for name, r := range responses() {
		f.Add(int32(r.Op), golden(f, "responses")[name][lengthBytes+headerBytes:])
		f.Add(int32(r.Op), AppendInt(nil, 1<<31-1))
	}
	f.Fuzz(func(t *testing.T, op int32, rest []byte) {
		var err error
		withinBound(t, len(rest), func() { err = new(Response).Decode(Op(op), rest) })
		if err != nil {
			return
		}
		var r, again Response
		if err := r.Decode(Op(op), rest); err != nil {
			t.Fatal(err)
		}
		if err := again.Decode(Op(op), AppendResponse(nil, header, &r)[lengthBytes+headerBytes:]); err != nil || !sameResponse(&r, &again) {
			t.Errorf("%+v came back as %+v, %v", &r, &again, err)
		}
		n := 0
		for range r.Parts() {
			n++
		}
		if n != r.NumParts() {
			t.Errorf("%d of %d parts", n, r.NumParts())
		}
	})
}

// FuzzConnect has the records that begin a connection, in both directions, and notifications.
func FuzzConnect(f *testing.F) {
	seed(f, "requests", 0)
	seed(f, "responses", 0)
	f.Fuzz(func(t *testing.T, body []byte) {
		withinBound(t, len(body), func() {
			if r, err := DecodeConnectRequest(body); err == nil {
				if again, err := DecodeConnectRequest(AppendConnectRequest(nil, &r)[lengthBytes:]); err != nil || again.SessionID != r.SessionID ||
					!bytes.Equal(again.Password, r.Password) || again.HasReadOnly != r.HasReadOnly {
					t.Errorf("%+v came back as %+v, %v", r, again, err)
				}
			}
		})
		withinBound(t, len(body), func() {
			if r, err := DecodeConnectResponse(body); err == nil {
				if again, err := DecodeConnectResponse(AppendConnectResponse(nil, &r)[lengthBytes:]); err != nil || again.SessionID != r.SessionID ||
					!bytes.Equal(again.Password, r.Password) || again.HasReadOnly != r.HasReadOnly {
					t.Errorf("%+v came back as %+v, %v", r, again, err)
				}
			}
		})
		withinBound(t, len(body), func() {
			h, rest, err := DecodeReplyHeader(body)
			if err != nil {
				return
			}
			if n, err := DecodeNotification(h, rest); err == nil && !bytes.Equal(AppendNotification(nil, &n)[lengthBytes+16:], rest) && n.Path != "" {
				t.Errorf("%x came back as %+v", rest, n)
			}
		})
	})
}
