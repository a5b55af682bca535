package raftcheck

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/lni/dragonboat/v4/raftpb"
)

// tan's log files consist of blocks of chunks. A chunk's header has a checksum (4 bytes), the
// payload length (2) and a type (1). A record is one or more chunks.
const (
	blockBytes       = 32 << 10
	chunkHeaderBytes = 7
	chunkFull        = 1
	chunkLast        = 4

	// compactionTerm marks a record that only notes a compaction.
	compactionTerm = math.MaxUint64 - 2
)

// nextRecord returns the record at an offset in a log file and the offset of the next one. ok is
// false if there is no intact record.
func nextRecord(file []byte, at int) (u raftpb.Update, next int, ok bool) {
	var record []byte
	for {
		if left := blockBytes - at%blockBytes; left < chunkHeaderBytes {
			at += left
		}
		if at+chunkHeaderBytes > len(file) {
			return u, 0, false
		}
		kind, end := file[at+6], at+chunkHeaderBytes+int(binary.LittleEndian.Uint16(file[at+4:]))
		if end > len(file) || binary.LittleEndian.Uint32(file[at:]) != uint32(xxhash.Sum64(file[at+6:end])) {
			return u, 0, false
		}
		if payload := file[at+chunkHeaderBytes : end]; kind == chunkFull {
			record = payload
		} else {
			record = append(record, payload...)
		}
		at = end
		if kind == chunkFull || kind == chunkLast {
			raftpb.MustUnmarshal(&u, record)
			return u, at, true
		}
	}
}

// The Raft port's frames; see package transport.
const (
	frameHeaderBytes = 16
	frameMessages    = 1
)

// A Stream checks the messages that a replica writes to one connection.
type Stream struct {
	checker *Checker
	unread  []byte
	raft    bool
	entries bool
}

// CarriesRaft reports whether the connection has had Raft messages, rather than only queries.
func (s *Stream) CarriesRaft() bool { return s.raft }

// CarriesEntries reports whether the connection has had appends with entries.
func (s *Stream) CarriesEntries() bool { return s.entries }

// NewStream returns a Stream for a connection that was just dialed.
func (c *Checker) NewStream() *Stream { return &Stream{checker: c} }

// Write takes the next bytes, before they are sent.
func (s *Stream) Write(p []byte) {
	if len(s.unread) > 0 {
		p = append(s.unread, p...)
	}
	for len(p) >= frameHeaderBytes {
		end := frameHeaderBytes + int(binary.LittleEndian.Uint32(p[8:]))
		if end > len(p) {
			break
		}
		if p[4] == frameMessages {
			var batch raftpb.MessageBatch
			raftpb.MustUnmarshal(&batch, p[frameHeaderBytes:end])
			padsProbe := len(batch.Requests) == 0 && strings.HasPrefix(batch.SourceAddress, " ")
			s.raft = s.raft || !padsProbe
			for i := range batch.Requests {
				m := &batch.Requests[i]
				s.entries = s.entries || m.Type == raftpb.Replicate && len(m.Entries) > 0
				s.checker.sent(m)
			}
		}
		p = p[end:]
	}
	s.unread = append(s.unread[:0], p...)
}
