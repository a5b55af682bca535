package exportline

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/znode"
)

func TestDelayKeepsItsDueTime(t *testing.T) {
	stat := znode.Stat{Kind: znode.TTL, MtimeMS: 1_000_000, TTLMS: 600_000}
	for _, test := range []struct {
		path  string
		nowMS int64
		want  time.Duration
	}{
		{"/q/items/500-delayed-0000000001/not-due", 1_060_000, 9 * time.Minute},
		{"/q/items/500-0000000001-retry-0000000002/not-due", 2_000_000, time.Millisecond},
		{"/q/items/500-delayed-0000000001/not-due", 0, 10 * time.Minute},
		{"/app/not-due", 1_060_000, 10 * time.Minute},
	} {
		line := NewLine(&Node{Path: test.path[1:], Kind: stat.Kind, TTLMS: stat.TTLMS, DueMS: DueOf(test.path, stat)})
		n, err := line.Node()
		got := n.Lifetime(time.UnixMilli(test.nowMS))
		if err != nil || got != test.want {
			t.Errorf("%+v: got %v, %v", test, got, err)
		}
		imported := n
		if imported.TTLMS = got.Milliseconds(); !imported.Same(&n) {
			t.Errorf("%+v: the imported node differs", test)
		}
	}
}
