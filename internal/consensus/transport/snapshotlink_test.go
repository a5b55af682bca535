package transport

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

func TestOneSnapshotIsSentToMemberAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		contacts := newContacts(nil)
		// send starts a transfer, which lasts until its link is closed, and counts its bytes.
		send := func(index uint64) (l *snapshotLink, received <-chan int64) {
			ours, theirs := net.Pipe()
			l, count := &snapshotLink{link: &link{conn: ours, stall: time.Minute, unhook: func() bool { return true }}, contacts: &contacts}, make(chan int64, 1)
			go func() { n, _ := io.Copy(io.Discard, theirs); count <- n }()
			go func() {
				if err := l.SendChunk(raftpb.Chunk{ReplicaID: 2, Index: index, ChunkCount: 2}); err != nil {
					t.Error(err)
				}
			}()
			synctest.Wait()
			return l, count
		}
		finish := func(l *snapshotLink, received <-chan int64, wantSent bool, wantPosition uint64) {
			t.Helper()
			l.Close()
			synctest.Wait()
			if _, position := contacts.of(2).progress(1); (<-received > 0) != wantSent || position != wantPosition {
				t.Errorf("want sent: %v; the log is kept from %d, want %d", wantSent, position, wantPosition)
			}
		}
		first, firstBytes := send(10)
		second, secondBytes := send(20)
		finish(first, firstBytes, true, 10)
		finish(second, secondBytes, false, 10)
		third, thirdBytes := send(30)
		finish(third, thirdBytes, true, 30)
	})
}
