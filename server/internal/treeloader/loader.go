package treeloader

import "github.com/coxswain-io/coxswain/znode"

const (
	loaderBatchRecords = 512
	loaderBatches      = 4 // batches that may be queued for the goroutine
)

// Loader builds a tree in its own goroutine, while its caller decodes the snapshot. It
// implements state.NodeLoader, and must be closed.
type Loader struct {
	batch      []znode.Record
	full, free chan []znode.Record
	done       chan struct{}

	// Owned by the goroutine until done is closed.
	nodes *znode.Loader
	err   *znode.Error
}

// New starts a Loader for an empty tree.
func New() *Loader {
	l := &Loader{
		full: make(chan []znode.Record, loaderBatches), free: make(chan []znode.Record, loaderBatches+1),
		done: make(chan struct{}), nodes: znode.NewLoader(),
	}
	for range loaderBatches {
		l.free <- nil
	}
	go l.run(l.full)
	return l
}

func (l *Loader) run(batches <-chan []znode.Record) {
	defer close(l.done)
	for batch := range batches {
		for i := 0; i < len(batch) && l.err == nil; i++ {
			l.err = l.nodes.Add(batch[i])
		}
		l.free <- batch[:0]
	}
}

// Add queues r and returns nil. Any error is reported by Finish.
func (l *Loader) Add(r znode.Record) *znode.Error {
	l.batch = append(l.batch, r)
	if len(l.batch) == loaderBatchRecords {
		l.full <- l.batch
		l.batch = <-l.free
	}
	return nil
}

// Finish waits for the queued records and returns the tree, or the first error.
func (l *Loader) Finish() (*znode.Tree, *znode.Error) {
	l.full <- l.batch
	l.Close()
	if l.err != nil {
		return nil, l.err
	}
	return l.nodes.Finish()
}

// Close waits for the goroutine to exit. It may be called repeatedly.
func (l *Loader) Close() {
	if l.full != nil {
		close(l.full)
		l.full = nil
	}
	<-l.done
}
