package transport

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"net"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
)

// introduce performs the handshake on a message connection. It queries the peer about this replica
// on every connection, because another server may have taken over the address. If level is above 1,
// it fails unless the peer supports that feature level, and then announces the level to the peer.
func (t *Transport) introduce(c net.Conn, level uint64) error {
	if t.cfg.Meet == nil && level <= 1 {
		return nil
	}
	_, err := t.meet(c, level)
	return err
}

// meet is like introduce, but always queries the peer, and returns its response.
func (t *Transport) meet(c net.Conn, level uint64) (peerquery.Answer, error) {
	c.SetDeadline(time.Now().Add(askTimeout))
	frames := frameReader{r: bufio.NewReaderSize(c, queryBytesMax)}
	answer, err := exchange(c, &frames, t.self)
	if err != nil {
		return answer, err
	}
	newest := answer.Info.NewestLevel
	t.mu.Lock()
	t.newestLevels[answer.Replica] = newest
	t.mu.Unlock()
	if t.cfg.Meet != nil {
		if err := t.cfg.Meet(answer); err != nil {
			return answer, err
		}
	}
	if level > 1 && newest < level {
		return answer, fmt.Errorf("it runs a release that does not support feature level %d of this cluster: upgrade it", level)
	}
	// exchange sent two queries. Discard the response to the second one and its Info frame.
	for range 2 {
		if _, _, err := frames.next(); err != nil {
			return answer, err
		}
	}
	t.contacts.of(answer.Replica).met.Store(true)
	if level > 1 {
		if _, err := c.Write(levelFrame(level)); err != nil {
			return answer, err
		}
	}
	return answer, c.SetDeadline(time.Time{})
}

// admit calls [Config].Admit, and reports a rejection as a protocol violation. The exception is a
// peer that reports a lower feature level but supports this server's: it may still be writing the
// new level to a slow disk, so the error is returned unchanged.
func (t *Transport) admit(from, level uint64) error {
	err := t.cfg.Admit(from, level)
	if err == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if own := t.cfg.Level(); level < own && t.newestLevels[from] >= own {
		return err
	}
	return frameError(err.Error())
}

func levelFrame(level uint64) []byte {
	return sealFrame(binary.LittleEndian.AppendUint64(make([]byte, frameHeaderBytes), level), frameLevel)
}

func decodeLevel(payload []byte) (uint64, error) {
	if len(payload) != 8 {
		return 0, frameError(fmt.Sprintf("feature level of %d bytes", len(payload)))
	}
	return binary.LittleEndian.Uint64(payload), nil
}
