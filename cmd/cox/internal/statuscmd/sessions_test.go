package statuscmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/health"
)

func TestUnreportedWatchesAreUnknown(t *testing.T) {
	usage := watchUsage{
		sessions: map[client.SessionID]*health.Watcher{7: {Watches: 2, Bytes: 400}},
		complete: map[uint64]bool{1: true, 2: false},
	}
	var clients []listedClient
	for _, e := range []client.SessionEntry{{ID: 5, Server: 1}, {ID: 6, Server: 2}, {ID: 7, Server: 2}, {ID: 8, Server: 3}} {
		clients = append(clients, usage.of(e))
	}
	sortByWatchMemory(clients)
	var got []string
	for _, l := range clients {
		got = append(got, fmt.Sprint(uint64(l.ID), l.watchColumns()))
	}
	if want := "7 [2 400 B], 6 [unknown unknown], 8 [unknown unknown], 5 [0 0 B]"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
