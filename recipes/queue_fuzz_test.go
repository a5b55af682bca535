package recipes

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
)

func FuzzParseCursor(f *testing.F) {
	for _, name := range []string{"~next.1800000000.a.b.at", "~next.+800000000.a.at", "~next.0", "~next.1800000000..at"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, node string) {
		if name, due, ok := parseCursor(node); ok && NewQueue(nil, "/q").cursorPath(name, due) != "/q/items/"+node {
			t.Errorf("%q was parsed as %q at %v", node, name, due)
		}
	})
}

func FuzzTicketSize(f *testing.F) {
	for _, data := range []string{"", "8", "-1", "99999999999999999999"} {
		f.Add([]byte(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if n := ticketSize(data); n < 1 || n > queueitem.TakesMax || ticketSize(ticketData(n)) != n {
			t.Errorf("%q has the size %d", data, n)
		}
	})
}
