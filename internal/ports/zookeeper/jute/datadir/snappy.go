package datadir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/golang/snappy"
)

// blockMax is the maximum uncompressed block size, in bytes. ZooKeeper writes 32 KiB blocks.
const blockMax = 1 << 20

// snappyMagic starts a file in snappy-java's own stream format: magic, int version, int compatible
// version, then blocks that each consist of an int length and compressed bytes.
var snappyMagic = []byte("\x82SNAPPY\x00")

type snappyReader struct {
	in         io.Reader
	compressed []byte
	block      []byte
	unread     []byte // unread suffix of block
}

func newSnappyReader(in io.Reader) (io.Reader, error) {
	head := make([]byte, len(snappyMagic)+8)
	if _, err := io.ReadFull(in, head); err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(head, snappyMagic) {
		return nil, errors.New("not a snappy-java file")
	}
	return &snappyReader{in: in}, nil
}

// Read implements io.Reader.
func (r *snappyReader) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// next reads a block.
func (r *snappyReader) next() error {
	var head [4]byte
	if _, err := io.ReadFull(r.in, head[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > uint32(snappy.MaxEncodedLen(blockMax)) {
		return errors.New("a compressed block is too long")
	}
	if int(n) > cap(r.compressed) {
		r.compressed = make([]byte, n)
	}
	r.compressed = r.compressed[:n]
	if _, err := io.ReadFull(r.in, r.compressed); err != nil {
		return err
	}
	size, err := snappy.DecodedLen(r.compressed)
	if err == nil && size > blockMax {
		err = errors.New("a block is too long")
	}
	if err != nil {
		return err
	}
	r.block, err = snappy.Decode(r.block[:cap(r.block)], r.compressed)
	r.unread = r.block
	return err
}
