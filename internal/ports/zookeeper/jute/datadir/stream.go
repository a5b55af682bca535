package datadir

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
)

const (
	bufferBytes = 64 << 10

	// valueMax is the maximum size, in bytes, of node data, a path or a log record. ZooKeeper's own
	// limit defaults to 1 MiB but can be raised.
	valueMax = 256 << 20
)

// stream reads a file's values sequentially. After the first error every read returns the zero
// value.
type stream struct {
	in  *bufio.Reader
	sum hash.Hash32 // checksum of all bytes read; nil if not needed
	off int64       // bytes read
	err error
}

func newStream(in io.Reader, sum hash.Hash32) *stream {
	return &stream{in: bufio.NewReaderSize(in, bufferBytes), sum: sum}
}

func (s *stream) fail(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf("at byte %d: "+format, append([]any{s.off}, args...)...)
	}
}

// failRead records a read error, treating EOF as unexpected.
func (s *stream) failRead(err error) {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	s.fail("%w", err)
}

// next returns the next n bytes, or nil on error. n must not exceed bufferBytes. The result is
// valid until the next read.
func (s *stream) next(n int) []byte {
	if s.err != nil {
		return nil
	}
	b, err := s.in.Peek(n)
	if err != nil {
		s.failRead(err)
		return nil
	}
	if s.sum != nil {
		s.sum.Write(b)
	}
	s.in.Discard(n) // cannot fail after Peek
	s.off += int64(n)
	return b
}

// zerosOnly reports whether the rest of the stream consists of zero bytes.
func (s *stream) zerosOnly() bool {
	for {
		b, err := s.in.Peek(bufferBytes)
		if bytes.Count(b, []byte{0}) != len(b) {
			return false
		}
		if err != nil {
			return err == io.EOF
		}
		s.in.Discard(len(b))
	}
}

func (s *stream) int() int32 {
	if b := s.next(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (s *stream) long() int64 {
	if b := s.next(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// count reads the count of a list.
func (s *stream) count() int {
	n := s.int()
	if n < -1 {
		s.fail("a list has a negative count")
	}
	return int(max(n, 0))
}

// value reads a length-prefixed value into buf, growing it only as data arrives. It returns nil for
// null.
func (s *stream) value(buf []byte) []byte {
	n := int(s.int())
	if n < -1 || n > valueMax {
		s.fail("invalid length of %d bytes", n)
	}
	if s.err != nil || n == -1 {
		return nil
	}
	if buf == nil {
		buf = make([]byte, 0, min(n, bufferBytes))
	}
	for buf = buf[:0]; len(buf) < n; {
		part := s.next(min(n-len(buf), bufferBytes))
		if part == nil {
			return nil
		}
		if len(buf)+len(part) > cap(buf) {
			buf = append(make([]byte, 0, min(n, 2*len(buf)+len(part))), buf...)
		}
		buf = append(buf, part...)
	}
	return buf
}
