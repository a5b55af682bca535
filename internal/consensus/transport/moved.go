package transport

import (
	"bufio"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
)

// movedTo is the separator in the source address that a moved server sends, which consists of its
// original address and its current one. A valid address contains no space, so releases without
// support for moves ignore such a source address.
const movedTo = " "

// sender rewrites b's source address to the name by which Dragonboat knows the sender, and returns
// the address that the sender advertises. known is false if that address is new and must be
// verified first. sender fails for a server at a former address, which is an old copy or was
// started there by mistake.
func (t *Transport) sender(b *raftpb.MessageBatch) (addr string, known bool, err error) {
	if len(b.Requests) == 0 {
		return "", true, nil
	}
	from := b.Requests[0].From
	entry, listed := t.cfg.Book.Entry(from)
	name, addr, moved := strings.Cut(b.SourceAddress, movedTo)
	if moved {
		b.SourceAddress = name
		return addr, listed && entry.Name == name && entry.Addr == addr, nil
	}
	if entry.Moves > 0 {
		return "", false, frameError(fmt.Sprintf("server %d has moved to %s, but a server with the same ID is still running at %s; stop that one",
			from, entry.Addr, b.SourceAddress))
	}
	return b.SourceAddress, true, nil
}

// nameIn returns the original address, by which Raft identifies it, of the server that sent the
// response a from addr.
func nameIn(a peerquery.Answer, addr string) string {
	if entry, ok := a.Info.Servers[a.Replica]; ok {
		return entry.Name
	}
	return addr
}

// learn copies the new addresses in a response to the address book. It skips a server that was just
// heard at its old address, because two servers may then be running on copies of one data
// directory, and the one that was running first keeps its place.
func (t *Transport) learn(a peerquery.Answer) error {
	if a.Cluster != t.cfg.Cluster {
		return nil
	}
	return t.cfg.Book.Learn(a.Replica, a.Info.Servers, func(id uint64, e addressbook.Entry) bool {
		known, ok := t.cfg.Book.Entry(id)
		switch {
		case id == t.cfg.Replica:
			return false
		case !ok || known.Addr == e.Addr || time.Since(t.contacts.last(id)) > aliveFor:
			return true
		}
		if ok, suppressed := t.refusalLines.Allow(time.Now()); ok {
			t.cfg.Log.Warn().Uint64("server", id).Str("old", known.Addr).Str("new", e.Addr).Int("suppressed", suppressed).
				Msgf("server %d was just seen at its old address; if this persists, two servers share an ID and one must be stopped", id)
		}
		return false
	})
}

// SendAddresses sends all addresses to the server at addr, which must support moves. It returns
// once that server has saved them.
func (t *Transport) SendAddresses(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	c, err := t.dial(ctx, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	frame := sealFrame(append(make([]byte, frameHeaderBytes), addressbook.Marshal(t.cfg.Book.Entries())...), frameServers)
	if _, err := c.Write(append(frame, questionFrame(t.self)...)); err != nil {
		return err
	}
	frames := frameReader{r: bufio.NewReaderSize(c, queryBytesMax)}
	_, _, err = frames.next() // the peer responds only after it has saved the addresses
	return err
}

// servers handles a frame from [Transport.SendAddresses]. The sender has verified that no server
// runs at a former address.
func (t *Transport) servers(payload []byte) error {
	said, err := addressbook.Decode(payload)
	if err != nil {
		return asFrameError(err)
	}
	return t.cfg.Book.Learn(0, said, func(id uint64, _ addressbook.Entry) bool { return id != t.cfg.Replica })
}
