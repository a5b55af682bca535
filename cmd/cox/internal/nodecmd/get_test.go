package nodecmd

import (
	"io"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

// On a terminal the data of a node are escaped. A program gets them as they are.
func TestGetOnTerminal(t *testing.T) {
	for _, tt := range []struct {
		terminal, exact bool
		want            string
	}{
		{true, true, `\x1b[2Jtwo\nlines\u202e` + "\n"},
		{false, true, "\x1b[2Jtwo\nlines\u202e"},
		{false, false, "\x1b[2Jtwo\nlines\u202e\n"},
	} {
		var b strings.Builder
		o := render.New(&b, io.Discard)
		o.Terminal = tt.terminal
		r := &GotRecord{node: client.Node{Data: []byte("\x1b[2Jtwo\nlines\u202e")}, options: &parse.Command{}, exact: tt.exact}
		if err := o.Print(r); err != nil || b.String() != tt.want {
			t.Errorf("with %+v: %q, %v", tt, b.String(), err)
		}
	}
}
