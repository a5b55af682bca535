package transport

import (
	"context"
	"strings"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
)

// Sample is the result of one probe.
type Sample struct {
	Answer    peerquery.Answer // its Info is never nil
	Sent      time.Time
	RTT       time.Duration
	Connected time.Time // the member's process has been running at least since then
}

// Probe queries a member periodically until ctx is cancelled, and passes each response to report.
// While the member responds, Probe also keeps the message connections to it open: after a leader
// fails, two followers would otherwise spend six round trips on handshakes before the first vote.
func (t *Transport) Probe(ctx context.Context, id uint64, name string, report func(Sample)) {
	p := t.acquirePeer(name)
	defer p.release()
	ticker := time.NewTicker(probeEvery)
	defer ticker.Stop()
	next := func() bool {
		// Do this even while probes fail, because a joining member needs a heartbeat before it can
		// start.
		t.supplyHeartbeat(id, p)
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
		return ctx.Err() == nil
	}
	for ok := true; ok; ok = next() {
		l, err := t.sideLink(ctx, id, t.cfg.Book.Addr(name))
		if err != nil {
			continue // the monitor reports members that are down
		}
		for ok := l.pad(); ok; ok = l.pad() && next() && l.addr == t.cfg.Book.Addr(name) {
			sample, err := l.probe(t.self)
			if err != nil {
				break
			}
			report(sample)
			p.keepOpen()
		}
		l.close()
	}
}

func (l *sideLink) probe(q peerquery.Question) (Sample, error) {
	sent := time.Now()
	l.conn.SetDeadline(sent.Add(frameTimeout))
	if _, err := l.conn.Write(questionFrame(q)); err != nil {
		return Sample{}, err
	}
	answer, err := readAnswer(&l.frames)
	return Sample{Answer: answer, Sent: sent, RTT: time.Since(sent), Connected: l.used}, err
}

var blanks = strings.Repeat(" ", paddingBytesMax)

// pad sends a full-sized packet, so that the next probe fails on a path that drops large packets
// and therefore cannot carry entries. The padding is sent well ahead of that probe, so that it does
// not add to the measured round trip.
func (l *sideLink) pad() (sent bool) {
	size := min(max(segmentSize(l.conn), paddingBytesMin), paddingBytesMax)
	// Like keepAlive, the padding is a batch without messages.
	padding := raftpb.MessageBatch{BinVer: keepAlive.BinVer, SourceAddress: blanks[:size]}
	return l.send(frameMessages, padding.SizeUpperLimit(), &padding) == nil
}
