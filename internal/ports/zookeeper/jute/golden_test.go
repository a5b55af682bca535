package jute

import (
	"bytes"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// golden returns the frames in a directory below testdata by the name of their file. They were written field by field from the description of
// the protocol. A ZooKeeper 3.8 server has answered all requests but the one for sasl, with responses of the same form. They never change.
func golden(t testing.TB, dir string) map[string][]byte {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("testdata", dir, "*.hex"))
	if err != nil || len(files) == 0 {
		t.Fatal(dir, files, err)
	}
	frames := map[string][]byte{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var digits strings.Builder
		for line := range strings.Lines(string(text)) {
			field, _, _ := strings.Cut(line, "#")
			digits.WriteString(strings.ReplaceAll(field, " ", ""))
		}
		frame, err := hex.DecodeString(digits.String())
		if err != nil {
			t.Fatal(file, err)
		}
		frames[strings.TrimSuffix(filepath.Base(file), ".hex")] = frame
	}
	return frames
}

// frames has each record of this package by the name of its file in testdata.
func frames() (fromClient, fromServer map[string][]byte) {
	fromClient, fromServer = map[string][]byte{}, map[string][]byte{}
	for name, r := range requests() {
		fromClient[name] = AppendRequest(nil, r)
	}
	for name, r := range responses() {
		fromServer[name] = AppendResponse(nil, header, r)
	}
	for name, r := range connectRequests() {
		fromClient[name] = AppendConnectRequest(nil, &r)
	}
	for name, r := range connectResponses() {
		fromServer[name] = AppendConnectResponse(nil, &r)
	}
	fromServer["error"] = AppendResponse(nil, ReplyHeader{Xid: 7, Zxid: 0x21, Code: CodeNoNode}, nil)
	fromServer["notification"] = AppendNotification(nil, &notification)
	return fromClient, fromServer
}

func TestGoldenBytes(t *testing.T) {
	fromClient, fromServer := frames()
	for dir, frames := range map[string]map[string][]byte{"requests": fromClient, "responses": fromServer} {
		files := golden(t, dir)
		for name, want := range files {
			if got, ok := frames[name]; !ok {
				t.Errorf("%s/%s.hex is of no record", dir, name)
			} else if !bytes.Equal(got, want) {
				t.Errorf("%s/%s:\ngot  %x\nwant %x", dir, name, got, want)
			}
		}
		for name := range frames {
			if files[name] == nil {
				t.Errorf("%s/%s.hex is missing", dir, name)
			}
		}
	}
}

func TestGoldenRequestsAreDecoded(t *testing.T) {
	files := golden(t, "requests")
	for name, want := range requests() {
		var r Request
		if err := r.Decode(files[name][lengthBytes:]); err != nil || !sameRequest(&r, want) {
			t.Errorf("%s: %+v, %v", name, &r, err)
		}
	}
	for name, want := range connectRequests() {
		r, err := DecodeConnectRequest(files[name][lengthBytes:])
		if err != nil || !bytes.Equal(AppendConnectRequest(nil, &r), AppendConnectRequest(nil, &want)) {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
}

func TestGoldenResponsesAreDecoded(t *testing.T) {
	files := golden(t, "responses")
	for name, want := range responses() {
		h, rest, err := DecodeReplyHeader(files[name][lengthBytes:])
		if err != nil || h != header {
			t.Errorf("%s: %+v, %v", name, h, err)
		}
		var r Response
		if err := r.Decode(want.Op, rest); err != nil || !sameResponse(&r, want) {
			t.Errorf("%s: %+v, %v", name, &r, err)
		}
	}
	for name, want := range connectResponses() {
		r, err := DecodeConnectResponse(files[name][lengthBytes:])
		if err != nil || !bytes.Equal(AppendConnectResponse(nil, &r), AppendConnectResponse(nil, &want)) {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
	h, rest, err := DecodeReplyHeader(files["notification"][lengthBytes:])
	if err != nil || h.Xid != XidNotification {
		t.Fatal(h, err)
	}
	if n, err := DecodeNotification(h, rest); err != nil || n != notification {
		t.Errorf("notification: %+v, %v", n, err)
	}
}

// kazoo writes empty strings as null. Null lists come from clients that have nothing to list.
func TestNullStringsAndListsAreEmpty(t *testing.T) {
	null := AppendInt(nil, -1)
	body := append(AppendInt(AppendInt(nil, 7), int32(OpSetACL)), append(append(null, null...), AppendInt(nil, 3)...)...)
	var r Request
	if err := r.Decode(body); err != nil || r.Path != "" || len(r.ACL) != 0 || r.Version != 3 {
		t.Errorf("%+v, %v", r, err)
	}
	if got := AppendRequest(nil, &r); bytes.Contains(got, null) {
		t.Errorf("a null is written: %x", got)
	}
}

// ZooKeeper ignores what it does not know at the end of a request. In a response it would break clients.
func TestBytesBehindARecord(t *testing.T) {
	more := func(frame []byte) []byte { return append(frame[lengthBytes:], 1) }
	var r Request
	if err := r.Decode(more(AppendRequest(nil, requests()["getData"]))); err != nil {
		t.Errorf("request: %v", err)
	}
	var answer Response
	if err := answer.Decode(OpGetData, more(AppendResponse(nil, header, responses()["getData"]))[16:]); err == nil {
		t.Error("a response with another byte is accepted")
	}
}

// No record is mistaken for a shorter one.
func TestShortenedRecordsAreMalformed(t *testing.T) {
	for name, frame := range golden(t, "requests") {
		if strings.HasPrefix(name, "connect") {
			continue
		}
		for n := range len(frame) - lengthBytes {
			var r Request
			if r.Decode(frame[lengthBytes:lengthBytes+n]) == nil {
				t.Errorf("%s: %d bytes are enough", name, n)
			}
		}
	}
}
