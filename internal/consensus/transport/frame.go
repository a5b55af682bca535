package transport

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// frameKind identifies a frame's payload.
type frameKind uint8

const (
	frameMessages frameKind = 1 // a batch of Raft messages, as Dragonboat encodes it
	frameChunk    frameKind = 2 // one piece of a snapshot
	frameQuestion frameKind = 3 // a query about a replica
	frameAnswer   frameKind = 4 // the response to a frameQuestion, on the same connection
	frameInfo     frameKind = 5 // the server's description, right after its response
	frameLevel    frameKind = 6 // the feature level recorded in the sender's data directory
	frameServers  frameKind = 7 // server addresses

	frameReadQuestion frameKind = 8 // a read index query
	frameReadAnswer   frameKind = 9 // the response, on the same connection

	frameEntry     frameKind = 10 // a log entry; requires a feature level that supports it
	framePipelined frameKind = 11 // like frameEntry, from a server with several entries in flight
)

// bytesMax returns the payload limit for k, or 0 if k is unknown.
func (k frameKind) bytesMax() int {
	switch k {
	case frameMessages:
		return messagesBytesMax
	case frameChunk:
		return chunkBytesMax
	case frameQuestion, frameAnswer, frameLevel, frameReadQuestion, frameReadAnswer:
		return queryBytesMax
	case frameEntry:
		return entryHeadBytes + entryBytesMax
	case framePipelined:
		return entryHeadBytes + pipelinedBytesMax
	case frameInfo:
		return infoBytesMax + watchersBytesMax
	case frameServers:
		return infoBytesMax
	}
	return 0
}

// frameHeaderBytes is the length of a header; the package comment has the format.
const frameHeaderBytes = 16

var (
	frameMagic = [4]byte{'C', 'X', 'R', 1}
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// frameError reports a protocol violation. The connection is closed.
type frameError string

func (e frameError) Error() string { return "raft port: " + string(e) }

// sealFrame fills in the header of a frame whose payload is complete, and returns the frame.
func sealFrame(frame []byte, kind frameKind) []byte {
	copy(frame, frameMagic[:])
	frame[4], frame[5], frame[6], frame[7] = byte(kind), 0, 0, 0
	binary.LittleEndian.PutUint32(frame[8:], uint32(len(frame)-frameHeaderBytes))
	binary.LittleEndian.PutUint32(frame[12:], frameSum(frame[:12], frame[frameHeaderBytes:]))
	return frame
}

func frameSum(head, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, payload)
}

// frameReader reads frames. Its buffer grows with the bytes received rather than with the declared
// length: it allocates at most growBytes plus four times the bytes received in total, and holds at
// most half of that at any time.
type frameReader struct {
	r   *bufio.Reader
	buf []byte
	// progress is called before each readStepBytes of a payload are read. May be nil.
	progress func()
}

// next returns the next frame's kind and payload. The payload is valid until the next call. It
// returns io.EOF if the stream ends between frames.
func (f *frameReader) next() (frameKind, []byte, error) {
	if cap(f.buf) > keepBytes {
		f.buf = nil
	}
	var head [frameHeaderBytes]byte
	if _, err := io.ReadFull(f.r, head[:]); err != nil {
		return 0, nil, err
	}
	if [4]byte(head[:4]) != frameMagic {
		return 0, nil, notAFrame(head[:])
	}
	kind, length := frameKind(head[4]), binary.LittleEndian.Uint32(head[8:])
	if head[5]|head[6]|head[7] != 0 || kind.bytesMax() == 0 {
		return 0, nil, frameError(fmt.Sprintf("unknown frame kind %x", head[4:8]))
	}
	if length == 0 || uint64(length) > uint64(kind.bytesMax()) {
		return 0, nil, frameError(fmt.Sprintf("payload of %d bytes, want 1 to %d", length, kind.bytesMax()))
	}
	if err := f.fill(int(length)); err != nil {
		return 0, nil, err
	}
	if frameSum(head[:12], f.buf) != binary.LittleEndian.Uint32(head[12:]) {
		return 0, nil, frameError("checksum does not match")
	}
	return kind, f.buf, nil
}

// notAFrame diagnoses a connection that does not speak this protocol.
func notAFrame(head []byte) frameError {
	const here = ": this is the raft port, for the other servers only; "
	method, _, _ := bytes.Cut(head, []byte(" "))
	switch {
	case bytes.HasPrefix(head[6:], []byte("coxswain")):
		// This is a client's Hello frame: a length, an array header and this string.
		return frameError("a client has connected" + here + "clients connect to the address of --client-addr")
	case slices.Contains([]string{"GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PRI"}, string(method)):
		return frameError("an HTTP client has connected" + here + "health, status and metrics are served on the address of --admin-addr")
	case bytes.HasPrefix(head, []byte("\x16\x03")):
		return frameError("a peer attempted TLS, which is not configured here; set --raft-cert, --raft-key and --raft-ca")
	}
	return frameError(fmt.Sprintf("bytes %x are not the start of a frame of this version", head[:4]))
}

// fill reads length bytes into buf.
func (f *frameReader) fill(length int) error {
	f.buf = f.buf[:0]
	for len(f.buf) < length {
		if cap(f.buf) == len(f.buf) {
			grown := make([]byte, len(f.buf), min(length, max(growBytes, 2*cap(f.buf))))
			copy(grown, f.buf)
			f.buf = grown
		}
		have := len(f.buf)
		f.buf = f.buf[:min(cap(f.buf), length, have+readStepBytes)]
		if f.progress != nil {
			f.progress()
		}
		n, err := io.ReadFull(f.r, f.buf[have:])
		f.buf = f.buf[:have+n]
		if err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return err
		}
	}
	return nil
}
