package proposer

import (
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// BatchBytesMax is the size at which the open batch is full and writes block. The last write
	// may exceed it. With handshakes and periodic commands an entry stays below 10 MiB; the log
	// accepts 16 MiB.
	BatchBytesMax = 1 << 20

	// handshakeBytesMax limits the bytes of session opens and attaches in a batch, separately from
	// BatchBytesMax. They pile up while clients reconnect to a cluster without a quorum. The limit
	// fits 60,000 attaches, or 20,000 opens with long names.
	handshakeBytesMax = 4 << 20

	// keepBytes is the capacity above which a buffer is dropped instead of being reused.
	keepBytes = 2 << 20
)

// Periodic is a set of recurring commands. They are encoded when the batch is sealed, so they
// always fit, appear at most once per entry and carry current measurements.
type Periodic uint8

// The periodic commands.
const (
	Beat    Periodic = 1 << iota // renew the lease
	Advance                      // advance the cluster clock
	Reap                         // delete expired containers and TTL nodes
)

// Batch is the content of one log entry. W identifies the recipient of a command's result.
type Batch[W any] struct {
	Commands state.Batch
	Waiters  []W // indexed by command; zero or missing if there is no waiter
	Cost     int // bytes charged beyond the size of Commands: see [Cost]
	Periodic Periodic

	writers        []*Writer // one per waiter
	handshakeBytes int
	sealedAt       time.Duration // as returned by [measure.Now]
}

// Await registers w as the waiter for the last command, which came from the given writer.
func (b *Batch[W]) Await(from *Writer, w W) {
	var none W
	for len(b.Waiters) < b.Commands.Len()-1 {
		b.Waiters = append(b.Waiters, none)
	}
	b.Waiters, b.writers = append(b.Waiters, w), append(b.writers, from)
}

// Empty reports whether there is nothing to propose.
func (b *Batch[W]) Empty() bool { return b.Commands.Len() == 0 && b.Periodic == 0 }

func (b *Batch[W]) full() bool { return b.Commands.Bytes()-b.handshakeBytes+b.Cost >= BatchBytesMax }

func (b *Batch[W]) reset() {
	b.Commands.Reset(keepBytes)
	clear(b.Waiters)
	clear(b.writers)
	*b = Batch[W]{Commands: b.Commands, Waiters: b.Waiters[:0], writers: b.writers[:0]}
}

// TreeCost is the [Cost] of deleting, copying or moving a subtree. One such operation may hold the
// state lock for 50 ms, so the cost is set to allow only two per batch.
const TreeCost = BatchBytesMax / 2

// Deleting a subtree of at most SmallTreeNodes, such as a queue item with its claim, costs
// smallTreeCost. That is more than its size alone would justify, because the subtree may grow
// before the delete is applied.
const (
	SmallTreeNodes = 16
	smallTreeCost  = TreeCost / 64
)

// Cost returns how many extra bytes ops count toward the batch size limit, to account for the time
// that they take to apply. It grows with the number of nodes that they may change. isSmall reports
// whether a path has a subtree of at most [SmallTreeNodes].
func Cost(ops []znode.Op, isSmall func(path string) bool) (bytes int) {
	for i := 0; i < len(ops) && bytes < TreeCost; i++ {
		switch op := &ops[i]; {
		case op.Kind == znode.OpDeleteTree && isSmall(op.Path):
			bytes += smallTreeCost
		case op.Kind == znode.OpDeleteTree || op.Kind == znode.OpCopyTree || op.Kind == znode.OpMoveTree:
			return TreeCost
		case op.Flags&(znode.CreateParents|znode.CreateContainers) != 0:
			bytes += strings.Count(op.Path, "/") * TreeCost / znode.MaxTreeNodes
		}
	}
	return min(bytes, TreeCost)
}
