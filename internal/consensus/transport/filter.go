package transport

import (
	"fmt"
	"maps"
	"path/filepath"
	"sync"

	"github.com/lni/dragonboat/v4/raftpb"
)

// snapshotHeaderBytes is the size of a snapshot file's header. Dragonboat panics if the first chunk
// is smaller.
const snapshotHeaderBytes = 1024

// messageFilter decides which messages reach Dragonboat. Dragonboat trusts its peers, and panics on
// a message that has an internal type, lacks a recipient or changes a member's address.
type messageFilter struct {
	shard, replica uint64 // immutable

	mu    sync.Mutex
	addrs map[uint64]string // initial members and verified replicas; guarded by mu
}

func newMessageFilter(shard, replica uint64, members map[uint64]string) *messageFilter {
	f := &messageFilter{shard: shard, replica: replica, addrs: make(map[uint64]string, len(members))}
	maps.Copy(f.addrs, members)
	return f
}

// fromPeers is the set of message types that other replicas send.
var fromPeers = map[raftpb.MessageType]bool{
	raftpb.NoOP: true, raftpb.Propose: true, raftpb.Replicate: true, raftpb.ReplicateResp: true,
	raftpb.RequestVote: true, raftpb.RequestVoteResp: true, raftpb.RequestPreVote: true, raftpb.RequestPreVoteResp: true,
	raftpb.Heartbeat: true, raftpb.HeartbeatResp: true, raftpb.ReadIndex: true, raftpb.ReadIndexResp: true,
	raftpb.SnapshotReceived: true, raftpb.LeaderTransfer: true, raftpb.TimeoutNow: true, raftpb.RateLimit: true,
}

// batch removes the messages from b that must not reach Dragonboat, and returns their number.
func (f *messageFilter) batch(b *raftpb.MessageBatch) (refused int) {
	kept := b.Requests[:0]
	for _, m := range b.Requests {
		if f.message(&m) {
			kept = append(kept, m)
		}
	}
	refused = len(b.Requests) - len(kept)
	b.Requests = kept
	if !f.source(b) {
		// The source address is not verified, so clear it. Dragonboat then still handles the
		// messages, but does not record the address.
		b.SourceAddress = ""
	}
	return refused
}

func (f *messageFilter) message(m *raftpb.Message) bool {
	if m.ShardID != f.shard || m.To != f.replica || m.From == 0 || m.From == f.replica || !fromPeers[m.Type] {
		return false
	}
	if !raftpb.IsEmptySnapshot(m.Snapshot) {
		return false // snapshots arrive as chunks, never inside a message
	}
	return m.Type != raftpb.LeaderTransfer || m.Hint != 0
}

// source reports whether Dragonboat may learn b's source address. It may only if that is the known
// or verified address of every sender in b. Dragonboat needs the address to reply to a member that
// was added in a part of the log that this replica has not read yet.
func (f *messageFilter) source(b *raftpb.MessageBatch) bool {
	if b.SourceAddress == "" {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range b.Requests {
		if f.addrs[m.From] != b.SourceAddress {
			return false
		}
	}
	return true
}

// learn records that a replica responded at addr. It never replaces a known address.
func (f *messageFilter) learn(replica uint64, addr string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, ok := f.addrs[replica]; !ok {
		f.addrs[replica] = addr
	}
}

// setMembers replaces the addresses of the initial members.
func (f *messageFilter) setMembers(members map[uint64]string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.Copy(f.addrs, members)
}

// knows reports whether the replica's address is known.
func (f *messageFilter) knows(replica uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, ok := f.addrs[replica]
	return ok
}

// known returns all known addresses by replica.
func (f *messageFilter) known() map[uint64]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.addrs)
}

// chunk returns an error if a snapshot chunk must not reach Dragonboat.
func (f *messageFilter) chunk(c *raftpb.Chunk) error {
	switch {
	case c.ShardID != f.shard || c.ReplicaID != f.replica || c.From == 0 || c.From == f.replica:
		return frameError(fmt.Sprintf("snapshot from replica %d for replica %d came to replica %d", c.From, c.ReplicaID, f.replica))
	case c.HasFileInfo || c.Witness || c.FileChunkId != c.ChunkId:
		return frameError("unsupported snapshot type")
	case filepath.Base(c.Filepath) != fmt.Sprintf("snapshot-%016X.gbsnap", c.Index):
		return frameError(fmt.Sprintf("snapshot file %.100q does not match index %d", c.Filepath, c.Index))
	case c.ChunkId == 0 && len(c.Data) < snapshotHeaderBytes:
		return frameError("first snapshot chunk is too small")
	}
	return nil
}

// decodeBatch and decodeChunk turn panics of the decoders into errors.

func decodeBatch(payload []byte) (b raftpb.MessageBatch, err error) {
	defer recoverDecode(&err)
	return b, b.Unmarshal(payload)
}

func decodeChunk(payload []byte) (c raftpb.Chunk, err error) {
	defer recoverDecode(&err)
	return c, c.Unmarshal(payload)
}

func recoverDecode(err *error) {
	if p := recover(); p != nil {
		*err = frameError(fmt.Sprintf("undecodable payload: %v", p))
	}
}
