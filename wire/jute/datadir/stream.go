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

	// valueMax is the largest data, path or record of a log, in bytes. ZooKeeper's own limit is 1 MiB, and can be raised.
	valueMax = 256 << 20
)

// stream reads the values of a file in their order. After the first error every read returns the zero value.
type stream struct {
	in  *bufio.Reader
	sum hash.Hash32 // of all that has been read; nil if it is not needed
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

// failRead makes err the error, which a reader has returned.
func (s *stream) failRead(err error) {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	s.fail("%w", err)
}

// next returns the next n bytes, at most bufferBytes, which are valid until the next read; nil after an error.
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
	s.in.Discard(n) // it has just been peeked
	s.off += int64(n)
	return b
}

// zerosOnly reads to the end and reports whether all is zero.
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

// value reads a length and that many bytes into the memory of buf, or into new memory that grows with what there is to read. It returns nil
// for null.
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
