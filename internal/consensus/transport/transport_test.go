package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// shardID is the number of the Raft group.
const shardID = 1

// inbox is what a bare transport has received.
type inbox struct {
	batches chan raftpb.MessageBatch
	chunks  chan raftpb.Chunk
}

// bareTransport starts a transport without Dragonboat.
func bareTransport(t testing.TB, listener net.Listener, creds *tlsfiles.Credentials, replica uint64, members map[uint64]string, answer func(peerquery.Question) peerquery.Answer, change ...func(*Config)) (*Transport, inbox) {
	t.Helper()
	in := inbox{batches: make(chan raftpb.MessageBatch, 100), chunks: make(chan raftpb.Chunk, 100)}
	cfg := Config{Listener: listener, Credentials: creds, Shard: shardID, Replica: replica, Members: members, Answer: answer,
		Log: zerolog.Nop(), Metrics: metrics.NewSet()}
	for _, c := range change {
		c(&cfg)
	}
	tr := New(cfg)
	tr.Release()
	tr.Create(config.NodeHostConfig{}, func(b raftpb.MessageBatch) { in.batches <- b }, func(c raftpb.Chunk) bool { in.chunks <- c; return true })
	if err := tr.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tr.Close() })
	return tr, in
}

func waitFor(t testing.TB, what string, holds func() bool) {
	t.Helper()
	testkit.Within(t, 30*time.Second, what, holds)
}

func listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// twoMembers are raft addresses of replicas 1 and 2, by which they are known but not reached.
func twoMembers(t testing.TB) map[uint64]string {
	addrs := ports.Refusing(t, 2)
	return map[uint64]string{1: addrs[0], 2: addrs[1]}
}

func dial(t testing.TB, addr string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// closedByPeer waits until the peer has closed c.
func closedByPeer(t testing.TB, c net.Conn, limit time.Duration) {
	t.Helper()
	c.SetReadDeadline(time.Now().Add(limit))
	_, err := io.Copy(io.Discard, c)
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		t.Error("the connection was not closed")
	}
}

// message is a valid Raft message from replica 2 to replica 1.
func message(kind raftpb.MessageType, cmd string) raftpb.Message {
	m := raftpb.Message{Type: kind, ShardID: shardID, From: 2, To: 1, Term: 3}
	if cmd != "" {
		m.Entries = []raftpb.Entry{{Term: 3, Index: 9, Cmd: []byte(cmd)}}
	}
	return m
}

func sendBatch(t testing.TB, conn raftio.IConnection, source string, messages ...raftpb.Message) {
	t.Helper()
	if err := conn.SendMessageBatch(raftpb.MessageBatch{SourceAddress: source, Requests: messages}); err != nil {
		t.Fatal(err)
	}
}

func TestMessagesAndSnapshotPiecesArriveWhole(t *testing.T) {
	members := twoMembers(t)
	to, in := bareTransport(t, listen(t), nil, 1, members, nil)
	from, _ := bareTransport(t, listen(t), nil, 2, members, nil)
	from.cfg.Dial = new(net.Dialer).DialContext // on a busy machine 20 MiB may stay unread for longer than unacknowledgedMax
	addr := to.cfg.Listener.Addr().String()
	conn, err := from.GetConnection(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	if !from.Reachable(addr) {
		t.Error("an open connection does not count as reachable")
	}
	random := rand.NewChaCha8([32]byte{1})
	for i, size := range []int{1, 100, 1 << 10, 100 << 10, 3 << 20, 20 << 20, 7} {
		cmd := make([]byte, size)
		random.Read(cmd)
		m := message(raftpb.Replicate, string(cmd))
		m.Term += uint64(i) // a new term resets flow control
		if err := conn.SendMessageBatch(raftpb.MessageBatch{DeploymentId: 5, SourceAddress: members[2], Requests: []raftpb.Message{m}}); err != nil {
			t.Fatal(err)
		}
		b := <-in.batches
		if b.DeploymentId != 5 || b.SourceAddress != members[2] || len(b.Requests) != 1 || !bytes.Equal(b.Requests[0].Entries[0].Cmd, cmd) {
			t.Errorf("a message of %d bytes came otherwise than it was sent", size)
		}
	}
	conn.Close()
	if from.Reachable(addr) {
		t.Error("a closed connection counts as reachable")
	}
	if !to.HasHeard(2) || to.HasHeard(3) {
		t.Error("who was heard is not remembered")
	}

	pieces, err := from.GetSnapshotConnection(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	data := make([]byte, 2<<20)
	random.Read(data)
	for i := range uint64(5) {
		if err := pieces.SendChunk(raftpb.Chunk{ShardID: shardID, ReplicaID: 1, From: 2, ChunkId: i, FileChunkId: i, ChunkCount: 5, Index: 9, Filepath: "/x/snapshot-0000000000000009.gbsnap", Data: data}); err != nil {
			t.Fatal(err)
		}
	}
	pieces.Close() // returns when the peer has read everything
	for i := range uint64(5) {
		if c := <-in.chunks; c.ChunkId != i || !bytes.Equal(c.Data, data) {
			t.Errorf("piece %d came otherwise than it was sent", i)
		}
	}
}

// frame seals payload.
func frame(kind frameKind, payload []byte) []byte {
	b := append(make([]byte, frameHeaderBytes), payload...)
	sealFrame(b, kind)
	return b
}

// libraryBomb is a frame of Dragonboat's own transport that declares size bytes; its transport allocates them at once.
func libraryBomb(size uint64) []byte {
	h := make([]byte, 18)
	binary.BigEndian.PutUint16(h, 100)
	binary.BigEndian.PutUint64(h[2:], size)
	binary.BigEndian.PutUint32(h[10:], crc32.ChecksumIEEE(h))
	return append([]byte{0xAE, 0x7D}, h...)
}

// hugeFrame is a frame of ours that declares size bytes and brings none.
func hugeFrame(kind frameKind, size uint32) []byte {
	b := frame(kind, nil)
	binary.LittleEndian.PutUint32(b[8:], size)
	binary.LittleEndian.PutUint32(b[12:], crc32.Checksum(b[:12], castagnoli))
	return b
}

func mustMarshal(t testing.TB, m interface{ Marshal() ([]byte, error) }) []byte {
	t.Helper()
	b, err := m.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestASlowPeerIsDisconnected(t *testing.T) {
	testkit.SkipSlow(t)
	tr, _ := bareTransport(t, listen(t), nil, 1, nil, nil)
	c := dial(t, tr.cfg.Listener.Addr().String())
	start := time.Now()
	c.Write(frame(frameMessages, make([]byte, 1000))[:100])
	closedByPeer(t, c, 2*frameTimeout)
	if took := time.Since(start); took < frameTimeout/2 {
		t.Errorf("disconnected after %v already", took)
	}
}

func TestClosingDoesNotWaitForSilentPeers(t *testing.T) {
	tr, _ := bareTransport(t, listen(t), nil, 1, nil, nil)
	var conns []net.Conn
	for range 10 {
		conns = append(conns, dial(t, tr.cfg.Listener.Addr().String()))
	}
	waitFor(t, "the connections", func() bool { tr.mu.Lock(); defer tr.mu.Unlock(); return len(tr.inbound) == 10 })
	start := time.Now()
	tr.Close()
	if took := time.Since(start); took > handshakeTimeout/2 { // for so long they may be silent, and it takes no time
		t.Errorf("closing took %v", took)
	}
	for _, c := range conns {
		closedByPeer(t, c, handshakeTimeout/2)
	}
}

func TestTooManyConnectionsAreClosedAtOnce(t *testing.T) {
	tr, _ := bareTransport(t, listen(t), nil, 1, nil, func(peerquery.Question) peerquery.Answer { return peerquery.Answer{Replica: 1} })
	addr := tr.cfg.Listener.Addr().String()
	var conns []net.Conn
	for range inboundMax {
		conns = append(conns, dial(t, addr))
	}
	waitFor(t, "the connections", func() bool { tr.mu.Lock(); defer tr.mu.Unlock(); return len(tr.inbound) == inboundMax })
	closedByPeer(t, dial(t, addr), handshakeTimeout/2)
	for _, c := range conns {
		c.Close()
	}
	waitFor(t, "room", func() bool { tr.mu.Lock(); defer tr.mu.Unlock(); return len(tr.inbound) == 0 })
	if _, err := tr.ask(t.Context(), addr, peerquery.Question{Replica: 2}); err != nil {
		t.Errorf("after the others left: %v", err)
	}
}

// starved fails to accept a few times as if the process had no descriptors left.
type starved struct {
	net.Listener
	failures int
}

func (l *starved) Accept() (net.Conn, error) {
	if l.failures > 0 {
		l.failures--
		return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", syscall.EMFILE)}
	}
	return l.Listener.Accept()
}

func TestAcceptingSurvivesALackOfDescriptors(t *testing.T) {
	tr, _ := bareTransport(t, &starved{listen(t), 4}, nil, 1, nil, func(peerquery.Question) peerquery.Answer { return peerquery.Answer{Replica: 1} })
	if _, err := tr.ask(t.Context(), tr.cfg.Listener.Addr().String(), peerquery.Question{Replica: 2}); err != nil {
		t.Error(err)
	}
}

func TestALinkFindsItsMemberAgainAfterARestart(t *testing.T) {
	members := twoMembers(t)
	before, in := bareTransport(t, listen(t), nil, 1, members, nil)
	from, _ := bareTransport(t, listen(t), nil, 2, members, nil)
	addr := before.cfg.Listener.Addr().String()
	conn, err := from.GetConnection(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	send := func() {
		t.Helper()
		sendBatch(t, conn, members[2], message(raftpb.Heartbeat, ""))
	}
	send()
	<-in.batches
	before.Close()
	for from.Reachable(addr) {
		send() // into nothing
		runtime.Gosched()
	}
	again, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	_, in = bareTransport(t, again, nil, 1, members, nil)
	tick := time.NewTicker(reconnectAfter)
	defer tick.Stop()
	for deadline := time.After(10 * time.Second); ; {
		send()
		select {
		case <-in.batches:
			if !from.Reachable(addr) {
				t.Error("an open connection does not count as reachable")
			}
			return
		case <-tick.C:
		case <-deadline:
			t.Fatal("no message has come since the member is back")
		}
	}
}

func TestPlaintextDoesNotLeaveThisMachine(t *testing.T) {
	tr, _ := bareTransport(t, listen(t), nil, 1, nil, nil)
	tr.cfg.Dial = func(_ context.Context, _, addr string) (net.Conn, error) {
		t.Errorf("it connects to %s", addr)
		return nil, errors.New("not connected")
	}
	if _, err := tr.GetConnection(t.Context(), "192.0.2.1:7182"); err == nil || !strings.Contains(err.Error(), "no TLS") {
		t.Errorf("connection to another machine: %v", err)
	}
}

// Dragonboat ends the process when it cannot store what it receives, so it does not get the beginning of what does not fit.
func TestASnapshotThatDoesNotFitIsNotReceived(t *testing.T) {
	members := twoMembers(t)
	to, in := bareTransport(t, listen(t), nil, 1, members, nil)
	from, _ := bareTransport(t, listen(t), nil, 2, members, nil)
	to.cfg.SpaceFor = func(bytes uint64) error {
		if bytes > 1<<20 {
			return errors.New("no disk space")
		}
		return nil
	}
	sendFirstChunk(t, from, to, 1<<60)
	sendFirstChunk(t, from, to, 2000)
	if c := <-in.chunks; c.FileSize != 2000 {
		t.Errorf("a snapshot of %d bytes was taken", c.FileSize)
	}
}

// Dragonboat deletes unfinished snapshots while it starts a replica, and panics if one was arriving.
func TestSnapshotIsRejectedUntilReplicaRuns(t *testing.T) {
	running := make(chan bool)
	members := twoMembers(t)
	to, in := bareTransport(t, listen(t), nil, 1, members, nil, func(c *Config) {
		c.Running = func() bool { return <-running }
	})
	from, _ := bareTransport(t, listen(t), nil, 2, members, nil)
	sendFirstChunk(t, from, to, 3000)
	running <- false
	sendFirstChunk(t, from, to, 2000)
	running <- true
	if c := <-in.chunks; c.FileSize != 2000 {
		t.Error("a snapshot was accepted during the start")
	}
}

// sendFirstChunk begins a snapshot of the given size.
func sendFirstChunk(t *testing.T, from, to *Transport, bytes uint64) {
	t.Helper()
	conn, err := from.GetSnapshotConnection(t.Context(), to.cfg.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if err := conn.SendChunk(raftpb.Chunk{ShardID: shardID, ReplicaID: 1, From: 2, ChunkCount: 2, Index: 9, FileSize: bytes,
		Filepath: "/x/snapshot-0000000000000009.gbsnap", Data: make([]byte, 2000)}); err != nil {
		t.Fatal(err)
	}
	conn.Close()
}
