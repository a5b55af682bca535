package simulation

import (
	"slices"
	"time"
)

// largePacketBytes is what a tunnel with a wrong MTU lets through.
const largePacketBytes = 1400

// A halfFault breaks one part of a server that keeps running, until heal is called.
type halfFault func(n *node) (heal func())

// briefly inflicts a halfFault for long enough that some leaders resign.
func (m *nemesis) briefly(begin halfFault, n *node) {
	defer begin(n)()
	m.hold(2 * faultLasts)
}

func hangWrites(n *node) (heal func()) { return raise(func(n *node) *int { return &n.hungWrites }, n) }
func hangApply(n *node) (heal func())  { return raise(func(n *node) *int { return &n.hungApply }, n) }

func dropLarge(n *node) (heal func()) {
	n.dropsLarge++
	return func() {
		n.dropsLarge--
		n.closeStalled()
	}
}

// stallOne stalls any one connection from or to n.
func stallOne(n *node) (heal func()) {
	if conns := n.conns(); len(conns) > 0 {
		oneOf(n.cluster.rng, conns...).stall()
	}
	return n.closeStalled
}

// stallEntries stalls the connections that carry entries from or to n. New ones work.
func stallEntries(n *node) (heal func()) {
	for _, c := range n.conns() {
		if c.stream.CarriesEntries() {
			c.stall()
		}
	}
	return n.closeStalled
}

// conns returns the connections between n and the other servers.
func (n *node) conns() []*checkedConn {
	return slices.DeleteFunc(slices.Clone(n.cluster.conns), func(c *checkedConn) bool {
		return c.from.node.running != c.from || c.from.node != n && c.to != n
	})
}

func (n *node) closeStalled() {
	for _, c := range n.conns() {
		if c.stalled {
			c.Close()
		}
	}
}

// stall discards all further writes. TCP_USER_TIMEOUT then closes the connection, unless it carries
// entries: that timeout is longer than any fault.
func (c *checkedConn) stall() {
	if c.stalled || !slices.Contains(c.to.cluster.conns, c) {
		return
	}
	c.stalled = true
	if !c.stream.CarriesEntries() {
		time.AfterFunc(userTimeout, func() { c.Close() })
	}
}
