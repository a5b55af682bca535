package audit

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var alice = &Client{User: "alice", Session: 0x1a, Address: "10.0.0.1:5000"}

// startLog opens a log in a directory of the test. The channel gets the errors of Changed.
func startLog(t *testing.T, name string, size int64) (*Log, chan error) {
	t.Helper()
	changes := make(chan error, 10)
	return Open(Config{File: name, Size: size, Changed: func(err error) { changes <- err }}), changes
}

// linesOf returns the lines of a file without their times.
func linesOf(t *testing.T, name string) (lines []string) {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for text := range strings.Lines(string(content)) {
		var l line
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		if _, err := time.Parse(time.RFC3339, l.Time); err != nil {
			t.Error(err)
		}
		lines = append(lines, strings.TrimSpace(strings.Replace(text, `"time":"`+l.Time+`",`, "", 1)))
	}
	return lines
}

func TestWhatIsWritten(t *testing.T) {
	create := znode.Op{Kind: znode.OpCreate, Path: "/jobs/", Data: []byte("data")}
	setACL := znode.Op{Kind: znode.OpSetACL, Path: "/a", ACL: access.List{{Perms: access.Read, ID: access.ID{Scheme: access.Digest, Name: "bob:hash"}}}}
	check, read := znode.Op{Kind: znode.OpCheck, Path: "/a"}, znode.Op{Kind: znode.OpRead, Path: "/a"}
	move := znode.Op{Kind: znode.OpMoveTree, Path: "/a", To: "/b"}
	failure := func(index int) []byte {
		return wire.AppendFailure(nil, wire.CodeNoAuth, 9, &znode.Error{Path: "/a", Index: index, Detail: "no"})
	}
	made := znode.Result{Kind: znode.OpCreate, Path: "/jobs/0000000001"}
	who := `{"user":"alice","session":"0x1a","address":"10.0.0.1:5000",`
	for _, c := range []struct {
		name    string
		request wire.Request
		outcome []byte
		want    []string
	}{
		{"sequential node", wire.Request{Kind: wire.Create, Ops: []znode.Op{create}}, wire.AppendOutcome(nil, wire.Create, 9, []znode.Result{made}),
			[]string{`"operation":"create","path":"/jobs/0000000001","result":"OK","zxid":9}`}},
		{"access control list", wire.Request{Kind: wire.SetACL, Ops: []znode.Op{setACL}}, wire.AppendOutcome(nil, wire.SetACL, 9, []znode.Result{{Kind: znode.OpSetACL, Path: "/a"}}),
			[]string{`"operation":"set acl","path":"/a","acl":"digest:bob:x:r","result":"OK","zxid":9}`}},
		{"refused", wire.Request{Kind: wire.MoveTree, Ops: []znode.Op{move}}, failure(0),
			[]string{`"operation":"move tree","path":"/a","to":"/b","result":"NoAuth"}`}},
		{"multi", wire.Request{Kind: wire.Multi, Ops: []znode.Op{check, create, move}},
			wire.AppendOutcome(nil, wire.Multi, 9, []znode.Result{{Kind: znode.OpCheck, Path: "/a"}, made, {Kind: znode.OpMoveTree, Path: "/b"}}),
			[]string{`"operation":"create","path":"/jobs/0000000001","result":"OK","zxid":9}`, `"operation":"move tree","path":"/a","to":"/b","result":"OK","zxid":9}`}},
		{"second branch", wire.Request{Kind: wire.Txn, If: []znode.Op{check}, Ops: []znode.Op{create}, Else: []znode.Op{read, move}},
			wire.AppendTxnOutcome(nil, 9, false, 0, []znode.Result{{Kind: znode.OpRead, Path: "/a"}, {Kind: znode.OpMoveTree, Path: "/b"}}),
			[]string{`"operation":"move tree","path":"/a","to":"/b","result":"OK","zxid":9}`}},
		{"second branch refused", wire.Request{Kind: wire.Txn, If: []znode.Op{check}, Ops: []znode.Op{create}, Else: []znode.Op{read, move}}, failure(3),
			[]string{`"operation":"move tree","path":"/a","to":"/b","result":"NoAuth"}`}},
		{"only reads", wire.Request{Kind: wire.Multi, Ops: []znode.Op{read}}, wire.AppendOutcome(nil, wire.Multi, 9, []znode.Result{{Kind: znode.OpRead, Path: "/a"}}), nil},
		{"session", wire.Request{Kind: wire.KillSession, Target: 0x2b}, wire.AppendOutcome(nil, wire.KillSession, 9, nil),
			[]string{fmt.Sprintf(`"operation":%q,"target":"0x2b","result":"OK","zxid":9}`, wire.KillSession)}},
	} {
		name := filepath.Join(t.TempDir(), "audit")
		l, _ := startLog(t, name, 0)
		l.Answered(WriteOf(alice, &c.request), c.outcome)
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		for i := range c.want {
			c.want[i] = who + c.want[i]
			if strings.Contains(c.want[i], `"zxid":9`) {
				c.want[i] = `{"zxid_hex":"0x9",` + c.want[i][1:]
			}
		}
		if got, want := strings.Join(linesOf(t, name), "\n"), strings.Join(c.want, "\n"); got != want {
			t.Errorf("%s:\n%s\nwant\n%s", c.name, got, want)
		}
	}
}

func TestTheFileIsForItsOwner(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit")
	l, _ := startLog(t, name, 0)
	l.Login(&Client{User: "bob", Address: "10.0.0.2:1"}, wire.CodeAuthFailed)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(name); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	if got, want := linesOf(t, name), `{"user":"bob","address":"10.0.0.2:1","operation":"login","result":"AuthFailed"}`; len(got) != 1 || got[0] != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// A process that was killed can leave a part of a line. It spoils no other.
func TestATornLineStaysAlone(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit")
	if err := os.WriteFile(name, []byte(`{"torn`), 0o600); err != nil {
		t.Fatal(err)
	}
	l, _ := startLog(t, name, 0)
	l.Login(alice, wire.CodeOK)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(name)
	if lines := strings.Split(string(content), "\n"); err != nil || len(lines) != 3 || lines[0] != `{"torn` || !json.Valid([]byte(lines[1])) {
		t.Errorf("%s, %v", content, err)
	}
}

func TestAFewOldFilesAreKept(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit")
	for i := range 2 * keep { // each has lines for a file of its own
		l, _ := startLog(t, name, 1)
		l.Login(&Client{User: fmt.Sprint(i)}, wire.CodeOK)
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob(name + "*")
	if err != nil || len(files) != keep+1 {
		t.Errorf("%v, %v", files, err)
	}
	if got := linesOf(t, fmt.Sprintf("%s.%d", name, keep)); len(got) != 1 || !strings.Contains(got[0], fmt.Sprintf(`"user":"%d"`, keep-1)) {
		t.Errorf("the oldest file has %s", got)
	}
}

// While the file cannot be written its lines wait, and are written later.
func TestNothingIsLostWhileTheFileCannotBeWritten(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "later")
	name := filepath.Join(dir, "audit")
	l, changes := startLog(t, name, 0)
	if err := <-changes; !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without the directory: %v", err)
	}
	l.Login(alice, wire.CodeOK)
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := <-changes; err != nil {
		t.Errorf("with the directory: %v", err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if got := linesOf(t, name); len(got) != 1 {
		t.Errorf("the file has %s", got)
	}
}

// The file becomes writable just before Close, so no retry has found that out yet.
func TestCloseWritesEveryRecordOfLosslessLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "later")
		l := Open(Config{File: filepath.Join(dir, "audit"), Lossless: true, Changed: func(error) {}})
		const records = 3 * queueBytesMax / (1 << 20)
		outcome := append(wire.AppendOutcome(nil, wire.CloseSession, 9, nil), make([]byte, 1<<20)...)
		for i := range 2 * records {
			l.Answered(WriteOf(alice, &wire.Request{Kind: wire.CloseSession}), outcome)
			if i == records {
				time.Sleep(2 * retryEvery) // a retry takes the first half from the queue
				synctest.Wait()
			}
		}
		if err := errors.Join(os.Mkdir(dir, 0o700), l.Close()); err != nil {
			t.Fatal(err)
		}
		if got := len(linesOf(t, filepath.Join(dir, "audit"))); got != 2*records {
			t.Errorf("the file has %d records of %d", got, 2*records)
		}
	})
}

func TestPaceDelaysBulkWritesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Log{config: Config{Lossless: true, Changed: func(error) {}}} // without a writer, so that the queue fills
		l.drained.L = &l.mu
		fill := func(bytes int) {
			for range bytes >> 20 {
				l.add(record{}, 1<<20)
			}
		}
		pace := func(ops int) (waits func() bool) {
			var done atomic.Bool
			go func() { l.Pace(ops); done.Store(true) }()
			synctest.Wait()
			return func() bool { synctest.Wait(); return !done.Load() }
		}
		fill(queueBytesMax / 2)
		bulk := pace(bulkOps + 1)
		if !bulk() || pace(1)() {
			t.Error("at half of the limit, only a bulk write must wait")
		}
		fill(queueBytesMax)
		small := pace(1)
		if !small() {
			t.Error("a small write passed a full queue")
		}
		l.take()
		if bulk() || small() {
			t.Error("a write waits for an empty queue")
		}
		fill(2 * queueBytesMax)
		small = pace(1)
		l.report(errors.New("disk full"))
		if small() {
			t.Error("a write waits for a log that has failed")
		}
	})
}

func TestWhatIsLostIsCounted(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "later")
	l, changes := startLog(t, filepath.Join(dir, "audit"), 0)
	<-changes
	big := make([]byte, queueBytesMax/2)
	for range 10 {
		l.Answered(WriteOf(alice, &wire.Request{Kind: wire.CloseSession}), big)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	<-changes
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	lines := linesOf(t, filepath.Join(dir, "audit"))
	if last := lines[len(lines)-1]; !strings.Contains(last, "requests before this line are missing") {
		t.Errorf("the last line is %s", last)
	}
}

func BenchmarkAnswered(b *testing.B) {
	l := Open(Config{File: filepath.Join(b.TempDir(), "audit"), Changed: func(err error) { b.Error(err) }})
	request := wire.Request{Kind: wire.Set, Ops: []znode.Op{{Kind: znode.OpSet, Path: "/a/b"}}}
	outcome := wire.AppendOutcome(nil, wire.Set, 9, []znode.Result{{Kind: znode.OpSet, Path: "/a/b"}})
	b.ReportAllocs()
	for b.Loop() {
		l.Answered(WriteOf(alice, &request), outcome)
	}
	if err := l.Close(); err != nil {
		b.Error(err)
	}
}
