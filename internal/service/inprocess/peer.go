package inprocess

import (
	"net"

	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Peer is the server's end of a client's connection. The connections that package server returns
// from Connect implement it, and document its methods. Paths are absolute.
type Peer interface {
	Namespace() string
	NewHolder(interrupt func()) *budget.Holder
	SetPriority(budget.Priority)
	AcceptsParts() bool
	Exists(path string) bool
	ValueBytes(path string) int
	BorrowValue(h *budget.Holder, path string, value []byte) []byte
	SubtreeBytes(path string) (nodes, bytes int)
	Granted(path string) bool
	Visible(zxid znode.Zxid, events []wire.Event) (visible []bool, known bool)
	Delegate() (net.Conn, error)
}
