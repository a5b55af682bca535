package watchcmd

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/watchset"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

func TestPersistPausesAndHandlesEachNodeOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var handled string
		handle := oncePerNode(func(e client.Entry) error {
			handled += e.Path
			return nil
		})
		paths, failures := []string{"/a", "/b", "/c"}, []error{client.ErrSessionExpired, context.DeadlineExceeded, nil}
		begun, attempts := time.Now(), 0
		err := persist(t.Context(), func() error {
			attempts++
			for _, path := range paths[:attempts] {
				_ = handle(client.Entry{Path: path})
			}
			return failures[attempts-1]
		})
		if paused := time.Since(begun); err != nil || handled != "/a/b/c" || paused != 2*persistPause {
			t.Errorf("handled %s with pauses of %v: %v", handled, paused, err)
		}
	})
}

// A gap is printed like an event.
func TestGap(t *testing.T) {
	gap := client.Event{Type: client.EventGap, Path: "/a", From: 0x10, Zxid: 0x1f}
	for _, tt := range []struct {
		bare, json bool
		want       string
	}{
		{false, false, "WATCHER:: Gap /a (zxid 0x1f): what has happened since 0x10 is not known, read again\n"},
		{true, false, "Gap              0x1f  /a: what has happened since 0x10 is not known, read again\n"},
		{true, true, `{"event":{"type":"Gap","path":"/a","zxid":"0x1f","from":"0x10"}}` + "\n"},
	} {
		var b strings.Builder
		o := render.New(&b, io.Discard)
		o.JSON = tt.json
		r := watchset.NewEventRecord(gap, true)
		if tt.bare {
			r.OmitPrefix()
		}
		if err := o.Print(r); err != nil || b.String() != tt.want {
			t.Errorf("%q, %v; want %q", b.String(), err, tt.want)
		}
	}
}
