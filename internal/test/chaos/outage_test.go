package chaos_test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/chaos"
	"github.com/coxswain-io/coxswain/internal/test/process"
)

// raftPort is where the servers of this test listen for each other.
const raftPort = 7182

// links are the connections that a process has made to other servers, each with its own port: a new one has a new name.
func links(t *testing.T, pid int) map[string]bool {
	t.Helper()
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", pid))
	if err != nil {
		t.Fatal(err)
	}
	open := map[string]bool{}
	for line := range strings.Lines(string(table)) {
		const established = "01"
		fields := strings.Fields(line) // number, local address, remote address, state, all in hexadecimal
		if len(fields) > 3 && fields[3] == established && strings.HasSuffix(fields[2], fmt.Sprintf(":%04X", raftPort)) {
			open[fields[1]+" to "+fields[2]] = true
		}
	}
	return open
}

// TestDeadLinksAreGivenUp: when no packet passes between the servers any more, each one gives up its connections to the others.
// Otherwise they would go on with them after the outage, at the pace of the kernel's retransmissions: as long after it as it took.
func TestDeadLinksAreGivenUp(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: needs root and namespaces; run make test-e2e")
	}
	n, err := chaos.OpenNetwork(3, 1)
	if err != nil {
		t.Skip("this needs network namespaces, which cannot be made here: ", err)
	}
	defer func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	}()
	var places []process.Place
	for i := range n.Servers() {
		at := func(port uint16) string { return netip.AddrPortFrom(n.Addr(i), port).String() }
		places = append(places, process.Place{Client: at(7181), Raft: at(raftPort), Admin: at(7183), Through: n.Prefix(i)})
	}
	binary, err := plain()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cluster, err := process.StartAt(ctx, binary, t.TempDir(), places, "--insecure-raft")
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := cluster.Close(); err != nil {
			t.Error(err)
		}
	}()
	c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs(), Name: t.Name(), Renew: true})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.Create(ctx, "/node", nil); err != nil {
		t.Fatal(err)
	}

	before := map[string]bool{}
	for i := range n.Servers() {
		for link := range links(t, cluster.PID(i)) {
			before[link] = true
		}
		for j := range i {
			n.Between(i, j, chaos.Link{Drop: 1})
		}
	}
	if len(before) == 0 {
		t.Fatal("the servers have no connections to each other")
	}
	for i := range n.Servers() {
		for {
			var left []string
			for link := range links(t, cluster.PID(i)) {
				if before[link] {
					left = append(left, link)
				}
			}
			if len(left) == 0 {
				break
			}
			select {
			case <-time.After(10 * time.Millisecond):
			case <-ctx.Done():
				t.Fatalf("server %d still waits for answers on %s", i+1, strings.Join(left, ", "))
			}
		}
	}
	n.Heal()
	if _, err := c.Set(ctx, "/node", nil); err != nil {
		t.Error("a write after the outage: ", err)
	}
	if err := c.Close(context.WithoutCancel(ctx)); err != nil {
		t.Error(err)
	}
}
