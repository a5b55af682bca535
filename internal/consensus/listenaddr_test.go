package consensus

import (
	"context"
	"maps"
	"net"
	"testing"
)

func TestServersAreReachedByOtherAddressesThanTheyListenOn(t *testing.T) {
	t.Parallel()
	advertised := freeAddrs(t, 3)
	behind := map[string]string{} // what the network makes of an address
	var nodes []*node
	for id, listen := range freeAddrs(t, 3) {
		behind[advertised[id]] = listen
		n := newNode(t, id, advertised)
		n.cfg.ListenAddr = listen
		n.cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, behind[addr])
		}
		nodes = append(nodes, n)
	}
	for range 2 {
		startAll(t, nodes)
		submit(t, nodes[0], "through the network's translation")
		sameLedgers(t, nodes)
		for _, n := range nodes {
			if got := n.log.Status().Members; !maps.Equal(got, advertised) {
				t.Errorf("members %v, want the addresses that others dial, %v", got, advertised)
			}
			n.stop(t)
		}
	}
}
