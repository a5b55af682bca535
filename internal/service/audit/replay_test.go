package audit

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestRecordMarksReplaysAndEscapesPaths(t *testing.T) {
	const path = "/a\u009b\u202e\U000e0041é"
	alice, outcome := &Client{User: "alice"}, wire.AppendFailure(nil, wire.CodeThrottled, 0, &znode.Error{})
	for _, tt := range []struct {
		request wire.Request
		want    string
	}{
		{wire.Request{Kind: wire.Delete, Ops: []znode.Op{{Kind: znode.OpDelete, Path: path}}}, path},
		{wire.Request{Kind: wire.RotateToken}, "/coxswain/access/users/alice"},
	} {
		var b bytes.Buffer
		(&record{client: alice, write: WriteOf(alice, &tt.request), outcome: outcome, replayed: true}).appendTo(&b)
		var got line
		if err := json.Unmarshal(b.Bytes(), &got); err != nil || got.Path != tt.want || !got.Replayed || strings.ContainsAny(b.String(), "\u009b\u202e\U000e0041") {
			t.Errorf("got %q, %v; want a replay for %q", b.String(), err, tt.want)
		}
	}
}
