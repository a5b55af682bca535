package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/mattn/go-isatty"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

const (
	progressEvery = 200 * time.Millisecond
	// pieceMax limits each read of a rate-limited reader, which keeps the rate even.
	pieceMax = 32 << 10
)

// meteredReader reads no faster than its rate, and shows the progress.
type meteredReader struct {
	ctx      context.Context
	r        io.Reader
	rate     uint64 // bytes per second; 0 means unlimited
	progress *progress
	begun    time.Time
	read     int64
}

// Read implements io.Reader.
func (m *meteredReader) Read(p []byte) (int, error) {
	if m.begun.IsZero() {
		m.begun = time.Now()
	}
	if m.rate > 0 {
		p = p[:min(len(p), pieceMax)]
		due := time.Duration(float64(m.read) / float64(m.rate) * float64(time.Second))
		if err := sleep.For(m.ctx, due-time.Since(m.begun)); err != nil {
			return 0, err
		}
	}
	n, err := m.r.Read(p)
	m.read += int64(n)
	m.progress.show(m.read)
	return n, err
}

// A progress is a status line that is redrawn in place on a terminal. A nil progress shows nothing.
type progress struct {
	terminal *os.File
	expected int64
	next     time.Time
	shown    bool
}

// newProgress returns a progress line on f, or nil if f is not a terminal.
func newProgress(f *os.File) *progress {
	if !isatty.IsTerminal(f.Fd()) {
		return nil
	}
	return &progress{terminal: f, next: time.Now().Add(progressEvery)}
}

// expect sets the estimated total size.
func (p *progress) expect(bytes int64) {
	if p != nil {
		p.expected = bytes
	}
}

func (p *progress) show(bytes int64) {
	p.print(func() string {
		if p.expected > bytes {
			return sizeText(bytes) + " of about " + sizeText(p.expected)
		}
		return sizeText(bytes)
	})
}

// print redraws the line, at most once per progressEvery.
func (p *progress) print(text func() string) {
	if p == nil || time.Now().Before(p.next) {
		return
	}
	p.next, p.shown = time.Now().Add(progressEvery), true
	fmt.Fprintf(p.terminal, "\r%s\x1b[K", text())
}

// end removes the line.
func (p *progress) end() {
	if p != nil && p.shown {
		fmt.Fprint(p.terminal, "\r\x1b[K")
	}
}
