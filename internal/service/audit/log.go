package audit

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/base/duty"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// queueBytesMax bounds the estimated memory of the queued records.
	queueBytesMax = 32 << 20

	// bulkOps is the number of operations above which a write waits at a quarter of queueBytesMax,
	// so that bulk writers do not delay the others.
	bulkOps = 16

	// linesBytes is the buffer size at which formatted lines are written before more are formatted.
	linesBytes = 1 << 20

	// retryEvery is the interval between retries after a write has failed.
	retryEvery = time.Second
)

// Config configures a [Log].
type Config struct {
	File string
	Size int64 // size in bytes at which the file is rotated (default 100 MiB)
	// Lossless keeps every record even if the queue is full. The caller must then call [Log.Pace]
	// before each write, and stop the flow of records when Changed reports an error.
	Lossless bool
	// Changed is called when a write fails or has hung for ten seconds, and with nil when the log can
	// be written again. The calls do not overlap.
	Changed func(err error)
	Log     zerolog.Logger
}

// Log is an audit log.
type Log struct {
	config Config
	wake   chan struct{} // capacity 1; signals that queue is not empty
	stop   chan struct{}
	done   sync.WaitGroup

	writing  *duty.Duty
	reported bool // whether the last call of Changed passed an error; used only by report

	mu    sync.Mutex
	queue []record
	bytes int // estimated memory of queue
	lost  int // records dropped because the queue was full

	stuck   bool      // the queue is not being written, so Pace must not wait for it
	drained sync.Cond // signals a change of bytes or stuck to Pace

	// Owned by run.
	file    file
	taken   []record
	lines   bytes.Buffer // formatted lines that have not been written yet
	failing bool
}

// Open returns a log and starts its writer goroutine.
func Open(c Config) *Log {
	c.Size = cmp.Or(c.Size, 100<<20)
	l := &Log{config: c, wake: make(chan struct{}, 1), stop: make(chan struct{}), file: file{name: c.File, size: c.Size, log: c.Log}}
	l.writing = duty.New(l.report)
	l.drained.L = &l.mu
	l.done.Go(l.run)
	return l
}

func (l *Log) report(err error) {
	if l.reported != (err != nil) {
		l.reported = err != nil
		l.config.Changed(err)
		l.setStuck(err != nil)
	}
}

func (l *Log) setStuck(stuck bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stuck = stuck
	l.drained.Broadcast()
}

// Pace delays a write of ops operations while a lossless log is receiving records faster than it
// can write them. The caller holds no lock.
func (l *Log) Pace(ops int) {
	if !l.config.Lossless {
		return
	}
	limit := queueBytesMax
	if ops > bulkOps {
		limit /= 4
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.bytes > limit && !l.stuck {
		l.drained.Wait()
	}
}

// Close writes the queued records and closes the file.
func (l *Log) Close() error {
	close(l.stop)
	l.done.Wait()
	l.setStuck(true)
	err := l.file.close()
	if left := l.lines.Len(); left > 0 {
		err = errors.Join(err, fmt.Errorf("%d bytes of the audit log %s could not be written", left, l.config.File))
	}
	return err
}

// Login records a successful or failed login.
func (l *Log) Login(c *Client, result wire.Code) { l.add(record{client: c, result: result}, 100) }

// Answered records the encoded outcome of a write. The caller must not modify w or outcome
// afterwards.
func (l *Log) Answered(w *Write, outcome []byte) { l.addWrite(w, outcome, false) }

// Replayed is like Answered, but for a retried write that was not applied again. outcome is that of
// the original write.
func (l *Log) Replayed(w *Write, outcome []byte) { l.addWrite(w, outcome, true) }

func (l *Log) addWrite(w *Write, outcome []byte, replayed bool) {
	l.add(record{client: w.client, write: w, outcome: outcome, replayed: replayed}, 100+100*(len(w.ops)+len(w.otherwise))+len(outcome))
}

// AnsweredBriefly is like Answered for a write whose outcome is given as values instead of an
// encoded reply; see state.Effect.
func (l *Log) AnsweredBriefly(w *Write, code wire.Code, zxid znode.Zxid, results []znode.Result, failed *znode.Error) {
	if code == wire.CodeOK {
		l.Answered(w, wire.AppendOutcome(nil, w.kind, zxid, results))
	} else {
		l.Answered(w, wire.AppendFailure(nil, code, zxid, failed))
	}
}

func (l *Log) add(r record, bytes int) {
	r.time = time.Now()
	// Cap the size that is counted, because the record of one etcd range delete can exceed the
	// queue's whole limit.
	bytes = min(bytes, queueBytesMax/2)
	l.mu.Lock()
	if l.bytes+bytes > queueBytesMax && len(l.queue) > 0 && !l.config.Lossless {
		l.lost++
	} else {
		l.queue = append(l.queue, r)
		l.bytes += bytes
	}
	l.mu.Unlock()
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// run writes the records until the log is closed.
func (l *Log) run() {
	l.write() // check at once that the file can be opened
	for {
		var retry <-chan time.Time
		wake := l.wake
		if l.failing {
			retry, wake = time.After(retryEvery), nil
		}
		select {
		case <-l.stop:
			l.write()
			if !l.failing {
				l.write() // the first call may only have finished the records that a failure had left
			}
			return
		case <-retry:
		case <-wake:
		}
		l.write()
	}
}

// write writes the queued records, stopping at the first error.
func (l *Log) write() {
	for {
		if len(l.taken) == 0 {
			l.take()
		}
		for l.lines.Len() < linesBytes && len(l.taken) > 0 {
			if l.taken[0].appendTo(&l.lines) {
				l.taken[0] = record{} // release its operations
				l.taken = l.taken[1:]
			}
		}
		_ = l.writing.Run(duty.StallLimit, l.writeLines) // Run reports the error
		if l.failing || len(l.taken) == 0 {
			return
		}
	}
}

func (l *Log) writeLines() error {
	n, err := l.file.write(l.lines.Bytes())
	l.lines.Next(n)
	l.failing = err != nil
	return err
}

// take moves the queue to l.taken, followed by a record of how many records were dropped, if any.
func (l *Log) take() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.taken = l.queue
	if l.lost > 0 {
		l.taken = append(l.taken, record{time: time.Now(), client: &Client{}, lost: l.lost})
	}
	l.queue, l.bytes, l.lost = nil, 0, 0
	l.drained.Broadcast()
}
