package server

import (
	"os"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestOldCopyRepeatsNoZxid(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)))
		dir, old := t.TempDir(), t.TempDir()
		stop := func(s *Server) znode.Zxid {
			t.Helper()
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			return s.replica.zxid()
		}
		s := startIn(t, dir)
		p := open(t, s)
		p.ask(create("/a"))
		p.want("1 OK")
		kept := stop(s)
		if kept != 2 {
			t.Fatalf("the first run ends at zxid %v", kept)
		}
		if err := os.CopyFS(old, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		resume := func(s *Server, seen znode.Zxid, want wire.Code) *peer {
			t.Helper()
			next := connect(t, s)
			hello := wire.Hello{TimeoutMS: sessionMS, Attempt: 2, SessionID: p.welcome.SessionID, Password: p.welcome.Password, LastZxid: seen}
			if w := next.hello(hello); w.Code != want {
				t.Fatalf("resuming at %v returns %v, want %v: %s", seen, w.Code, want, w.Detail)
			}
			next.seq = 1
			return next
		}

		s = startIn(t, dir)
		resumed := resume(s, kept, wire.CodeOK)
		resumed.ask(set("/a"))
		resumed.want("1 OK")
		lost := stop(s)

		s = launchIn(t, old)
		q := open(t, s) // before the server is ready
		if fence := znode.Zxid(q.welcome.SessionID); fence <= lost {
			t.Fatalf("zxid %v follows %v", fence, lost)
		}
		resume(s, lost, wire.CodeZxidAhead)
		q.ask(wire.Request{Kind: wire.List, Path: "/", AsOf: lost, Limit: 10})
		q.want("1 Compacted /")
	})
}
