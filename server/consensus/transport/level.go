package transport

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"net"
	"time"

	"github.com/coxswain-io/coxswain/server/consensus/peerquery"
)

// introduce begins a connection for messages. It asks the peer what it knows about this replica, unless it has answered before and this server
// is not marked for a feature level. With a level, it fails if the peer does not know that, and states it otherwise. The peer is asked on the
// same connection, so that no other process can have its address by then.
func (t *Transport) introduce(c net.Conn, target string, level uint64) error {
	t.mu.Lock()
	met := t.met[target] || t.cfg.Meet == nil
	t.mu.Unlock()
	if met && level <= 1 {
		return nil
	}
	_, err := t.meet(c, target, level)
	return err
}

// meet is introduce, but always asks the peer, and returns its answer.
func (t *Transport) meet(c net.Conn, target string, level uint64) (peerquery.Answer, error) {
	c.SetDeadline(time.Now().Add(askTimeout))
	frames := frameReader{r: bufio.NewReaderSize(c, queryBytesMax)}
	answer, err := exchange(c, &frames, t.self)
	if err != nil {
		return answer, err
	}
	newest := uint64(1)
	if answer.Info != nil {
		newest = answer.Info.NewestLevel
	}
	t.mu.Lock()
	t.newestLevels[answer.Replica] = newest
	t.mu.Unlock()
	if level > 1 && newest < level {
		return answer, fmt.Errorf("it runs a release that does not support feature level %d of this cluster: upgrade it", level)
	}
	for range 2 { // the second answer and its Info: after them the peer sends nothing
		if answer.Info == nil {
			break // a release without Info has sent both answers
		}
		if _, _, err := frames.next(); err != nil {
			return answer, err
		}
	}
	t.mu.Lock()
	met := t.met[target] || t.cfg.Meet == nil
	t.mu.Unlock()
	if !met {
		if err := t.cfg.Meet(answer); err != nil {
			return answer, err
		}
		t.mu.Lock()
		t.met[target] = true
		t.mu.Unlock()
	}
	if level > 1 {
		if _, err := c.Write(levelFrame(level)); err != nil {
			return answer, err
		}
	}
	return answer, c.SetDeadline(time.Time{})
}

// admit applies [Config].Admit. A peer that supports this server's level may still be recording it
// on a slow disk, so its rejection does not count as a protocol violation.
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
