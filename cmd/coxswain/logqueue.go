package main

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"time"
)

// logQueueMax limits the bytes queued for a slow log reader. It holds about 5,000 lines.
const logQueueMax = 1 << 20

// A logQueue writes the log from its own goroutine, so that the server never blocks on a pager,
// pipe or log driver. Lines that do not fit in the queue or cannot be written are dropped and
// counted. The count is logged as soon as writing succeeds again.
type logQueue struct {
	out  io.Writer
	wake chan struct{} // signaled when there may be work
	done chan struct{} // closed when the writing goroutine has ended

	mu      sync.Mutex
	lines   []queuedLine
	bytes   int                      // total size of lines
	dropped int                      // lines dropped since the writer last took the queue
	closed  bool                     // no more lines are accepted
	stalled bool                     // a flush has timed out, and nothing was written since
	notice  func(dropped int) []byte // formats the line that reports dropped lines
}

// A queuedLine is a log line, or a marker without text that a flush waits for.
type queuedLine struct {
	text    []byte
	written chan struct{} // closed when the writer reaches the marker; nil for a line
}

func newLogQueue(out io.Writer) *logQueue {
	q := &logQueue{out: out, wake: make(chan struct{}, 1), done: make(chan struct{})}
	q.notice = func(dropped int) []byte { return fmt.Appendf(nil, "coxswain: %d lines were dropped\n", dropped) }
	go q.write()
	return q
}

// Write implements io.Writer. It neither fails nor waits.
func (q *logQueue) Write(text []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || q.bytes+len(text) > logQueueMax {
		q.dropped++
		return len(text), nil
	}
	q.lines = append(q.lines, queuedLine{text: bytes.Clone(text)})
	q.bytes += len(text)
	q.wakeWriter()
	return len(text), nil
}

// setNotice sets the format of the line that reports dropped lines.
func (q *logQueue) setNotice(notice func(dropped int) []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.notice = notice
}

// flush waits until all lines are written, or until the timeout. It does not wait while the queue is stalled.
func (q *logQueue) flush(timeout time.Duration) {
	mark := make(chan struct{})
	q.mu.Lock()
	if q.closed || q.stalled {
		q.mu.Unlock()
		return
	}
	q.lines = append(q.lines, queuedLine{written: mark})
	q.wakeWriter()
	q.mu.Unlock()
	q.wait(mark, timeout)
}

// close writes the queued lines, waiting at most timeout. Later lines are dropped.
func (q *logQueue) close(timeout time.Duration) {
	q.mu.Lock()
	q.closed = true
	q.wakeWriter()
	q.mu.Unlock()
	q.wait(q.done, timeout)
}

func (q *logQueue) wait(written <-chan struct{}, timeout time.Duration) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-written:
	case <-timer.C:
		q.mu.Lock()
		q.stalled = true
		q.mu.Unlock()
	}
}

// wakeWriter wakes the writing goroutine. The caller holds mu.
func (q *logQueue) wakeWriter() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// write writes lines until the queue is closed and empty.
func (q *logQueue) write() {
	defer close(q.done)
	lost := 0 // dropped lines that were not reported yet
	for range q.wake {
		q.mu.Lock()
		lines, dropped, closed, notice := q.lines, q.dropped, q.closed, q.notice
		q.lines, q.bytes, q.dropped = nil, 0, 0
		q.mu.Unlock()
		report := func() {
			if lost == 0 {
				return
			}
			if _, err := q.out.Write(notice(lost)); err == nil {
				lost = 0
			}
		}
		for _, line := range lines {
			if line.written != nil {
				close(line.written)
				continue
			}
			report()
			if _, err := q.out.Write(line.text); err != nil {
				lost++ // keep going; later writes may succeed
			}
			q.mu.Lock()
			q.stalled = false
			q.mu.Unlock()
		}
		lost += dropped
		report()
		if closed {
			return
		}
	}
}
