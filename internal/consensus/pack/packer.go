package pack

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// EntryBytesMax is the largest entry that [Packer.Add] accepts. Larger ones gain nothing from
	// packing.
	EntryBytesMax = 128 << 10

	// packBytesMax is the size up to which [Packer.Add] fills a pack.
	packBytesMax = 1 << 20

	// pipelinedBytesMax is the size up to which [Packer.AddPipelined] fills a pack. It is higher
	// because even large pipelined entries must be packed, or they could overtake earlier small
	// ones.
	pipelinedBytesMax = 12 << 20
)

// Packer collects entries while a pack is in flight. Use [New] to create one.
type Packer struct {
	// Serial reports whether even a single entry must be applied before the next pack starts. Set
	// it before Run; nil means never.
	Serial func() bool
	// Start proposes a pack that contains pipelined entries, without waiting for it or retaining
	// it. Set it before Run. If it is nil, Run waits for each such pack to be applied.
	Start func(pack []byte)

	mu sync.Mutex
	// guarded by mu
	open      []byte   // the pack being filled
	count     int      // number of entries in open
	from      []uint64 // distinct servers that have added an entry to open with Add
	pipelined bool     // open contains a pipelined entry

	wake chan struct{} // capacity 1: an entry was added
}

// New returns a Packer without entries.
func New() *Packer { return &Packer{wake: make(chan struct{}, 1)} }

// Add copies a server's entry into the open pack, and reports whether it fit.
func (p *Packer) Add(server uint64, entry []byte) bool {
	if len(entry) > EntryBytesMax {
		return false
	}
	p.mu.Lock()
	if len(p.open)+len(entry) > packBytesMax {
		p.mu.Unlock()
		return false
	}
	p.open = add(p.open, entry)
	p.count++
	if !slices.Contains(p.from, server) {
		p.from = append(p.from, server)
	}
	p.mu.Unlock()
	p.signal()
	return true
}

// AddPipelined is like Add for a server that has several entries in flight. Such entries are
// proposed in order and never wait for other servers.
func (p *Packer) AddPipelined(entry []byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.open)+len(entry) > pipelinedBytesMax {
		return false
	}
	p.open, p.pipelined = add(p.open, entry), true
	p.count++
	p.signal()
	return true
}

func (p *Packer) signal() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Run proposes packs until ctx is done, and returns after the last call to propose. propose must
// block until the pack is applied or abandoned, and must not retain it. A pack with a single entry
// is proposed as a plain entry. Unless Serial returns true, Run does not wait for such an entry
// before it proposes the next pack, provided that no earlier one is still in flight.
func (p *Packer) Run(ctx context.Context, propose func(entry []byte)) {
	var pack []byte
	var from []uint64
	var batchWait BatchWait
	// alone holds the buffer for an entry that is proposed by itself, without waiting for it. The
	// channel is empty while such an entry is in flight.
	alone := make(chan []byte, 1)
	alone <- nil
	for p.await(ctx, &batchWait) {
		began := time.Now()
		if cap(pack) > 2*packBytesMax {
			pack = nil
		}
		p.mu.Lock()
		count, pipelined := p.count, p.pipelined
		pack, p.open, p.count, p.pipelined = p.open, pack[:0], 0, false
		from, p.from = p.from, from[:0]
		p.mu.Unlock()
		entry := pack
		if count == 1 {
			for entry = range Entries(pack) {
			}
		}
		overlap := p.Serial == nil || !p.Serial()
		if overlap && pipelined && p.Start != nil {
			p.Start(entry)
			batchWait.Expect(0, began)
			continue
		}
		if overlap && !pipelined && count == 1 {
			select {
			case memory := <-alone:
				entry = append(memory[:0], entry...)
				go func() {
					propose(entry)
					alone <- entry
				}()
				batchWait.Expect(0, began)
				continue
			default:
			}
		}
		propose(entry)
		batchWait.Expect(p.serversWith(from), began)
	}
	<-alone
}

// await blocks until a pack is due. It returns false if ctx is done.
func (p *Packer) await(ctx context.Context, batchWait *BatchWait) bool {
	for p.servers() == 0 {
		select {
		case <-p.wake:
		case <-ctx.Done():
			return false
		}
	}
	batchWait.Await(ctx, p.servers, p.wake)
	return ctx.Err() == nil
}

// servers returns how many servers have an entry in the open pack. If the pack contains a pipelined
// entry, it returns a huge number so that the pack is proposed without waiting for more servers.
func (p *Packer) servers() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pipelined {
		return math.MaxInt32
	}
	return len(p.from)
}

// serversWith returns the number of distinct servers that are in others or have added an entry to
// the open pack with Add.
func (p *Packer) serversWith(others []uint64) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := len(p.from)
	for _, server := range others {
		if !slices.Contains(p.from, server) {
			n++
		}
	}
	return n
}
