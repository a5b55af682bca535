package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/coxswain-io/coxswain/wire"
)

// A snapshot is a magic string followed by chunks. A chunk is
//
//	length  uint32 big-endian  size of values, 1 to snapshotChunkBytesMax
//	crc     uint32 big-endian  CRC-32C of the values
//	values  whole msgpack arrays, one after the other
//
// A chunk with length 0 and crc 0 ends the stream. Checksums are verified before a chunk is
// decoded, and memory is allocated only as data arrives.

const snapshotMagic = "CXSNAP\r\n" // the line ending detects a copy made in text mode

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const chunkHeadBytes = 8

// chunkWriter buffers values and writes them in chunks. It stops at the first write error, which
// close returns.
type chunkWriter struct {
	w   io.Writer
	buf []byte
	err error
}

func newChunkWriter(w io.Writer) *chunkWriter {
	c := &chunkWriter{w: w, buf: make([]byte, chunkHeadBytes, snapshotChunkBytes+snapshotChunkBytes/4)}
	_, c.err = io.WriteString(w, snapshotMagic)
	return c
}

// begin starts a value with the given number of fields, the first of which is section. The caller
// appends the rest to the result and passes it to end.
func (c *chunkWriter) begin(fields int, section uint64) []byte {
	return wire.AppendUint(wire.AppendArray(c.buf, fields), section)
}

func (c *chunkWriter) end(buf []byte) {
	c.buf = buf
	if len(c.buf) >= snapshotChunkBytes {
		c.flush()
	}
}

func (c *chunkWriter) flush() {
	values := c.buf[chunkHeadBytes:]
	if len(values) == 0 {
		return
	}
	binary.BigEndian.PutUint32(c.buf, uint32(len(values)))
	binary.BigEndian.PutUint32(c.buf[4:], crc32.Checksum(values, castagnoli))
	if c.err == nil {
		_, c.err = c.w.Write(c.buf)
	}
	c.buf = c.buf[:chunkHeadBytes]
}

func (c *chunkWriter) close() error {
	c.flush()
	if c.err == nil {
		_, c.err = c.w.Write(make([]byte, chunkHeadBytes))
	}
	return c.err
}

// readChunks reads all chunks and calls visit for each value, which visit must decode.
func readChunks(r io.Reader, visit func(*wire.Decoder) error) error {
	head := make([]byte, len(snapshotMagic))
	if _, err := io.ReadFull(r, head); err != nil {
		return short(err)
	}
	if string(head) != snapshotMagic {
		return &Damaged{"it has no snapshot header"}
	}
	var values []byte
	for {
		if _, err := io.ReadFull(r, head[:chunkHeadBytes]); err != nil {
			return short(err)
		}
		length, crc := binary.BigEndian.Uint32(head), binary.BigEndian.Uint32(head[4:])
		switch {
		case length == 0 && crc == 0:
			return nil
		case length == 0 || length > snapshotChunkBytesMax:
			return &Damaged{fmt.Sprintf("a chunk of %d bytes", length)}
		}
		var err error
		if values, err = readGrowing(r, values[:0], int(length)); err != nil {
			return short(err)
		}
		if crc32.Checksum(values, castagnoli) != crc {
			return &Damaged{"the checksum of a chunk does not match"}
		}
		d := wire.NewDecoder(values)
		for len(d.Rest()) > 0 {
			if err := visit(&d); err != nil {
				return err
			}
		}
	}
}

// readGrowing reads n bytes into buf. It allocates as data arrives, because n may be wrong.
func readGrowing(r io.Reader, buf []byte, n int) ([]byte, error) {
	for len(buf) < n {
		step := min(n-len(buf), max(snapshotChunkBytes, len(buf)))
		from := len(buf)
		buf = append(buf, make([]byte, step)...)
		if _, err := io.ReadFull(r, buf[from:]); err != nil {
			return nil, err
		}
	}
	return buf, nil
}

// short turns an unexpected end of the stream into [*Damaged].
func short(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return &Damaged{"it ends too early"}
	}
	return err
}
