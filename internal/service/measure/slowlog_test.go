package measure

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/wire"
)

func TestSlowLogHasTheStages(t *testing.T) {
	var out bytes.Buffer
	l := NewSlowLog(zerolog.New(&out))
	l.Request(&Operation{Kind: wire.CopyTree, Path: "/a", Code: wire.CodeNoNode, Session: 0x1a, Client: "10.0.0.7:4", Took: 3 * time.Second,
		Queue: time.Second, Commit: 1500 * time.Millisecond, Apply: 500 * time.Millisecond})
	var got map[string]any
	if err := json.Unmarshal(out.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]any{
		"level": "warn", "message": "slow request", "kind": "copy_tree", "path": "/a", "session": "0x1a", "client": "10.0.0.7:4", "code": "NoNode",
		"took_ms": 3000., "queue_ms": 1000., "commit_ms": 1500., "apply_ms": 500.,
	} {
		if got[name] != want {
			t.Errorf("%s is %v, not %v", name, got[name], want)
		}
	}
}

// After an outage thousands of requests are slow at once. The log has some of them, and how many are missing.
func TestSlowLogIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := NewSlowLog(zerolog.New(&out))
		for range 1000 {
			l.Request(&Operation{Kind: wire.Get})
		}
		if n := strings.Count(out.String(), "\n"); n != slowLinesMax {
			t.Errorf("%d lines", n)
		}
		out.Reset()
		time.Sleep(time.Second) // the clock of the test's bubble
		l.Answer(1, "10.0.0.7:4", 1<<20, time.Second)
		if got := out.String(); !strings.Contains(got, `"skipped":990`) || !strings.Contains(got, `"answer_ms":1000`) {
			t.Errorf("the next line is %s", got)
		}
	})
}
