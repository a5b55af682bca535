package audit

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestLargeWriteIsLoggedInParts(t *testing.T) {
	request := wire.Request{Kind: wire.Multi}
	for i := range 10_000 {
		request.Ops = append(request.Ops, znode.Op{Kind: znode.OpDelete, Path: fmt.Sprintf("/%0500d", i)})
	}
	name := filepath.Join(t.TempDir(), "audit")
	l := Open(Config{File: name, Changed: func(err error) { t.Error(err) }})
	l.AnsweredBriefly(WriteOf(&Client{}, &request), wire.CodeOK, 1, nil, nil)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if size := l.lines.Cap(); size > 3*linesBytes {
		t.Errorf("the buffer has grown to %d bytes", size)
	}
	text, err := os.ReadFile(name)
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	if err != nil || len(lines) != len(request.Ops) {
		t.Fatalf("got %d lines and error %v, want %d lines", len(lines), err, len(request.Ops))
	}
	for i, op := range request.Ops {
		if !bytes.Contains(lines[i], []byte(op.Path)) {
			t.Fatalf("line %d is %s", i, lines[i])
		}
	}
}

func TestQueueHoldsOneOversizedRecordAmongOthers(t *testing.T) {
	var l Log
	l.Login(&Client{}, wire.CodeOK)
	l.add(record{}, 2*queueBytesMax)
	l.Login(&Client{}, wire.CodeOK)
	if l.lost != 0 {
		t.Fatalf("%d records were lost", l.lost)
	}
	l.add(record{}, 2*queueBytesMax)
	if l.lost != 1 {
		t.Error("a second oversized record was queued")
	}
}
