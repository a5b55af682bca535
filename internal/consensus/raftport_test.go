package consensus

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftpb"
	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

func consoleLog() zerolog.Logger { return zerolog.New(os.Stderr).Level(zerolog.InfoLevel) }

// freshMember answers questions like a member at its first start.
func freshMember(t testing.TB, cfg Config) *transport.Transport {
	t.Helper()
	if cfg.Cluster == "" {
		cfg.Cluster = "coxswain"
	}
	listener, err := net.Listen("tcp", cfg.RaftAddr)
	if err != nil {
		t.Fatal(err)
	}
	return startTransport(t, transport.Config{Listener: listener, Replica: cfg.ReplicaID, Members: cfg.Members, Answer: func(peerquery.Question) peerquery.Answer {
		info := &peerquery.Info{RaftAddr: cfg.RaftAddr, Founders: cfg.Members, Stage: peerquery.StageRecorded}
		return peerquery.Answer{Replica: cfg.ReplicaID, Cluster: cfg.Cluster, FirstStart: true, Final: true, Info: info}
	}})
}

// startTransport starts a transport without Dragonboat. It ignores messages.
func startTransport(t testing.TB, cfg transport.Config) *transport.Transport {
	t.Helper()
	cfg.Shard, cfg.Metrics = shardID, metrics.NewSet()
	tr := transport.New(cfg)
	tr.Create(config.NodeHostConfig{}, func(raftpb.MessageBatch) {}, func(raftpb.Chunk) bool { return true })
	if err := tr.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tr.Close() })
	return tr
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

// Kinds of frames.
const (
	frameMessages = 1
	frameChunk    = 2
	frameQuestion = 3
	frameAnswer   = 4
)

// frame puts the header of the raft port's format before payload.
func frame(kind byte, payload []byte) []byte {
	return append(frameHeader(kind, uint32(len(payload)), payload), payload...)
}

func frameHeader(kind byte, size uint32, payload []byte) []byte {
	b := binary.LittleEndian.AppendUint32([]byte{'C', 'X', 'R', 1, kind, 0, 0, 0}, size)
	table := crc32.MakeTable(crc32.Castagnoli)
	return binary.LittleEndian.AppendUint32(b, crc32.Update(crc32.Checksum(b, table), table, payload))
}

// libraryBomb is a frame of Dragonboat's own transport that declares size bytes; its transport allocates them at once.
func libraryBomb(size uint64) []byte {
	h := make([]byte, 18)
	binary.BigEndian.PutUint16(h, 100)
	binary.BigEndian.PutUint64(h[2:], size)
	binary.BigEndian.PutUint32(h[10:], crc32.ChecksumIEEE(h))
	return append([]byte{0xAE, 0x7D}, h...)
}

func mustMarshal(t testing.TB, m interface{ Marshal() ([]byte, error) }) []byte {
	t.Helper()
	b, err := m.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestHostileBytesCloseTheirConnectionAndNothingElse(t *testing.T) {
	n := newNode(t, 1, freeAddrs(t, 1))
	n.start(t)
	random := rand.NewChaCha8([32]byte{2})
	noise := make([]byte, 1<<20)
	random.Read(noise)
	broken := frame(frameMessages, []byte("payload"))
	broken[len(broken)-1] ^= 1
	valid, err := (&raftpb.MessageBatch{Requests: []raftpb.Message{message(raftpb.Heartbeat, "")}}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	piece := func(c raftpb.Chunk) []byte { // in everything else one that Dragonboat would take
		c.ShardID, c.From, c.DeploymentId, c.BinVer, c.ChunkCount, c.FileChunkCount = shardID, 2, n.log.cfg.deploymentID(), 210, 2, 2
		return frame(frameChunk, mustMarshal(t, &c))
	}
	inputs := map[string][]byte{
		"library's frame of 2^62 bytes": libraryBomb(1 << 62),
		"library's frame of 2^36 bytes": libraryBomb(1 << 36),
		"frame of 2^32-1 bytes":         frameHeader(frameMessages, 1<<32-1, nil),
		"frame just over the limit":     frameHeader(frameMessages, 72<<20+1, nil),
		"huge piece of a snapshot":      frameHeader(frameChunk, 4<<20+1, nil),
		"huge question":                 frameHeader(frameQuestion, 1<<10+1, nil),
		"frame without payload":         frameHeader(frameMessages, 0, nil),
		"unknown kind":                  frame(77, []byte("x")),
		"answer to no question":         frame(frameAnswer, peerquery.Answer{Replica: 1}.AppendTo(nil)),
		"random bytes":                  noise,
		"zeros":                         make([]byte, 4096),
		"HTTP":                          []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		"wrong checksum":                broken,
		"undecodable messages":          frame(frameMessages, noise[:1000]),
		"undecodable piece":             frame(frameChunk, noise[:1000]),
		"negative length inside":        frame(frameMessages, []byte{0x0a, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f}),
		"first piece too small":         piece(raftpb.Chunk{ReplicaID: 1, Filepath: "snapshot-0000000000000000.gbsnap", Data: []byte("x")}),
		"piece of another file":         piece(raftpb.Chunk{ReplicaID: 1, Filepath: "/tmp/..", Data: noise[:2000]}),
		"piece for somebody else":       piece(raftpb.Chunk{ReplicaID: 3, Filepath: "snapshot-0000000000000000.gbsnap", Data: noise[:2000]}),
		"half a frame":                  frame(frameMessages, valid)[:20],
		"half a header":                 frame(frameMessages, valid)[:7],
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for name, input := range inputs {
		t.Run(name, func(t *testing.T) {
			c := dial(t, n.cfg.RaftAddr)
			c.Write(input) // fails if the peer has already closed
			c.(*net.TCPConn).CloseWrite()
			closedByPeer(t, c, 5*time.Second)
		})
	}
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > 64<<20 {
		t.Errorf("hostile bytes made the process allocate %d MiB", used>>20)
	}
	submit(t, n, "undisturbed")
}

// Messages at which Dragonboat panics, in frames that are perfectly valid.
func TestMessagesThatDragonboatMustNotSeeAreDropped(t *testing.T) {
	t.Parallel()
	n := newNode(t, 1, freeAddrs(t, 1))
	n.start(t)
	c := dial(t, n.cfg.RaftAddr)
	send := func(b raftpb.MessageBatch) {
		t.Helper()
		b.DeploymentId, b.BinVer = n.log.cfg.deploymentID(), 210
		if _, err := c.Write(frame(frameMessages, mustMarshal(t, &b))); err != nil {
			t.Fatal(err)
		}
	}
	noAddressee, strangeShard, toSelf, aimless, withSnapshot := message(raftpb.Heartbeat, ""), message(raftpb.Heartbeat, ""), message(raftpb.Heartbeat, ""), message(raftpb.LeaderTransfer, ""), message(raftpb.Replicate, "")
	noAddressee.To = 0
	strangeShard.ShardID = 2
	toSelf.From = 1
	withSnapshot.Snapshot = raftpb.Snapshot{Index: 5, Term: 1}
	bad := []raftpb.Message{noAddressee, strangeShard, toSelf, aimless, withSnapshot}
	fromPeers := []raftpb.MessageType{raftpb.NoOP, raftpb.Propose, raftpb.Replicate, raftpb.ReplicateResp, raftpb.RequestVote, raftpb.RequestVoteResp,
		raftpb.RequestPreVote, raftpb.RequestPreVoteResp, raftpb.Heartbeat, raftpb.HeartbeatResp, raftpb.ReadIndex, raftpb.ReadIndexResp,
		raftpb.SnapshotReceived, raftpb.LeaderTransfer, raftpb.TimeoutNow, raftpb.RateLimit}
	for kind := range raftpb.MessageType(40) {
		if !slices.Contains(fromPeers, kind) {
			bad = append(bad, message(kind, ""))
		}
	}
	for _, m := range bad {
		send(raftpb.MessageBatch{Requests: []raftpb.Message{m}})
	}
	for _, addr := range []string{"nonsense", listen(t).Addr().String(), listen(t).Addr().String()} { // and each contradicts the one before
		send(raftpb.MessageBatch{SourceAddress: addr, Requests: []raftpb.Message{message(raftpb.NoOP, "")}})
	}
	waitFor(t, "the messages to be looked at", func() bool {
		return n.log.stats.set.GetOrCreateCounter("coxswain_log_messages_refused_total").Get() == uint64(len(bad))
	})
	submit(t, n, "undisturbed")
}
