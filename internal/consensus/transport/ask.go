package transport

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// Ask queries the server at addr about this replica. It takes at most two seconds.
func (t *Transport) Ask(ctx context.Context, addr string) (peerquery.Answer, error) {
	return t.ask(ctx, addr, t.self)
}

// AskMember is like Ask for the named member, at its current address.
func (t *Transport) AskMember(ctx context.Context, name string) (peerquery.Answer, error) {
	return t.Ask(ctx, t.cfg.Book.Addr(name))
}

// AskWatchers is like AskMember, and requests the member's watchers.
func (t *Transport) AskWatchers(ctx context.Context, name string) (peerquery.Answer, error) {
	return t.ask(ctx, t.cfg.Book.Addr(name), peerquery.Question{Replica: peerquery.WatchersQuery, Cluster: t.self.Cluster})
}

func (t *Transport) ask(ctx context.Context, addr string, q peerquery.Question) (peerquery.Answer, error) {
	return askOver(ctx, q, func(ctx context.Context) (net.Conn, error) { return t.dial(ctx, addr) })
}

func askOver(ctx context.Context, q peerquery.Question, dial func(context.Context) (net.Conn, error)) (peerquery.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	c, err := dial(ctx)
	if err != nil {
		return peerquery.Answer{}, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	answer, err := exchange(c, &frameReader{r: bufio.NewReaderSize(c, queryBytesMax)}, q)
	if err != nil {
		err = ResponseError{err}
	}
	return answer, err
}

// A ResponseError is a query failure that occurred after the peer accepted the connection.
type ResponseError struct{ error }

func (e ResponseError) Unwrap() error { return e.error }

// AskOnce queries the server at addr for a caller that runs no replica. credentials may be nil.
func AskOnce(ctx context.Context, addr, cluster string, credentials *tlsfiles.Credentials) (peerquery.Answer, error) {
	cfg := Config{Credentials: credentials, Plaintext: true, Dial: dialTCP}
	return askOver(ctx, peerquery.Question{Cluster: cluster}, func(ctx context.Context) (net.Conn, error) { return cfg.connect(ctx, addr) })
}

// exchange sends q and returns the response. It also sends a second, dummy query, so that another
// frame always follows the response: the [peerquery.Info], or the second response if the peer's
// release has no Info. Without the dummy, waiting for the Info of such a peer would be
// indistinguishable from a broken connection.
func exchange(c io.Writer, frames *frameReader, q peerquery.Question) (peerquery.Answer, error) {
	if _, err := c.Write(append(questionFrame(q), questionFrame(peerquery.Question{Cluster: q.Cluster})...)); err != nil {
		return peerquery.Answer{}, err
	}
	return readAnswer(frames)
}

// readAnswer reads a response and the frame that follows it.
func readAnswer(frames *frameReader) (peerquery.Answer, error) {
	kind, payload, err := frames.next()
	if err != nil {
		return peerquery.Answer{}, err
	}
	if kind != frameAnswer {
		return peerquery.Answer{}, frameError("unexpected frame instead of a response")
	}
	answer, err := decodeAnswer(payload)
	if err != nil {
		return peerquery.Answer{}, err
	}
	if kind, payload, err = frames.next(); err != nil {
		return peerquery.Answer{}, err
	}
	answer.Info = &peerquery.Info{NewestLevel: 1} // the first release sends none
	if kind == frameInfo {
		answer.Info, err = decodeInfo(payload)
	}
	return answer, err
}

// OwnAddr returns the Raft address advertised by the server that responded at addr. All servers
// must use that address. It fails if the server is unreachable there.
func (t *Transport) OwnAddr(ctx context.Context, addr string, a peerquery.Answer) (string, error) {
	if a.Info.RaftAddr == addr {
		return addr, nil
	}
	own := a.Info.RaftAddr
	there, err := t.Ask(ctx, own)
	if err == nil && (there.Replica != a.Replica || there.Cluster != a.Cluster) {
		err = fmt.Errorf("found server %d of cluster %q", there.Replica, there.Cluster)
	}
	if err != nil {
		return "", fmt.Errorf("the server at %s advertises raft address %s, which is unreachable from here: %w", addr, own, err)
	}
	return own, nil
}

// Caller is a replica that sent messages to this replica while it was waiting to join.
type Caller struct {
	Replica uint64
	Addr    string // as advertised by the caller
	Answer  peerquery.Answer
}

// Callers returns a channel that delivers each sender of Raft messages, with its response to a
// query about this replica. It returns nil unless [Config].Joins is set.
func (t *Transport) Callers() <-chan Caller { return t.callers }

// identify checks in the background that the server at addr is the given replica. If so, Dragonboat
// may learn the address from its next message.
func (t *Transport) identify(replica uint64, addr string) {
	if !raftaddr.Valid(addr) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, busy := t.asking[replica]; busy || t.closed || len(t.asking) >= identifyMax {
		return
	}
	t.asking[replica] = struct{}{}
	t.running.Go(func() {
		answer, err := t.Ask(t.context, addr)
		switch {
		case err != nil:
			t.cfg.Log.Debug().Err(err).Uint64("replica", replica).Str("addr", addr).Msg("a peer sent a message but is unreachable at its own address")
		case answer.Replica == replica && answer.Cluster == t.cfg.Cluster:
			t.filter.learn(replica, nameIn(answer, addr))
			if err := t.learn(answer); err != nil {
				t.cfg.Log.Warn().Err(err).Msg("failed to save new peer addresses")
			}
		}
		pause := time.NewTimer(identifyPause)
		defer pause.Stop()
		callers := t.callers
		if err != nil {
			callers = nil
		}
		select {
		case callers <- Caller{replica, addr, answer}:
		case <-pause.C:
		case <-t.context.Done():
		}
		t.mu.Lock()
		delete(t.asking, replica)
		t.mu.Unlock()
	})
}

func questionFrame(q peerquery.Question) []byte {
	return sealFrame(q.AppendTo(make([]byte, frameHeaderBytes)), frameQuestion)
}

// answerFrames encodes a and its Info as separate frames, because a release without Info reads only
// the first.
func answerFrames(a peerquery.Answer) []byte {
	b := sealFrame(a.AppendTo(make([]byte, frameHeaderBytes)), frameAnswer)
	if a.Info != nil {
		b = append(b, sealFrame(append(make([]byte, frameHeaderBytes), a.Info.Marshal()...), frameInfo)...)
	}
	return b
}

func decodeQuestion(payload []byte) (peerquery.Question, error) {
	q, err := peerquery.DecodeQuestion(payload)
	return q, asFrameError(err)
}

func decodeAnswer(payload []byte) (peerquery.Answer, error) {
	a, err := peerquery.DecodeAnswer(payload)
	return a, asFrameError(err)
}

func decodeInfo(payload []byte) (*peerquery.Info, error) {
	i, err := peerquery.DecodeInfo(payload)
	return i, asFrameError(err)
}

func asFrameError(err error) error {
	if err == nil {
		return nil
	}
	return frameError(err.Error())
}
