package backup

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"io"
)

const (
	magic          = "CXBACKUP\r\n" // the line ending detects a copy made in text mode
	blockHeadBytes = 8
	// blockBytes is the content size of the blocks that a Writer writes, and so the precision with
	// which damage is located.
	blockBytes = 256 << 10
	// blockBytesMax is the largest content size that a Reader accepts.
	blockBytesMax = 1 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// blockSum returns the checksum of a block. It covers the block's number, so that missing or
// reordered blocks are detected.
func blockSum(number uint64, content []byte) uint32 {
	var head [12]byte
	binary.BigEndian.PutUint64(head[:], number)
	binary.BigEndian.PutUint32(head[8:], uint32(len(content)))
	return crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, content)
}

// Writer writes a backup. Write accepts the bytes of the state snapshot.
type Writer struct {
	w      io.Writer
	number uint64 // number of the next block
	buf    []byte // the block being filled, including space for its header
}

// NewWriter writes the header, with the current format, and returns a Writer for the snapshot. The backup is complete after Close.
func NewWriter(w io.Writer, h Header) (*Writer, error) {
	h.Format = Format
	text, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	if _, err := io.WriteString(w, magic); err != nil {
		return nil, err
	}
	b := &Writer{w: w, buf: make([]byte, blockHeadBytes, blockHeadBytes+blockBytes)}
	b.buf = append(b.buf, text...)
	return b, b.flush()
}

// Write implements io.Writer.
func (b *Writer) Write(p []byte) (int, error) {
	written := 0
	for len(p) > 0 {
		n := min(len(p), blockHeadBytes+blockBytes-len(b.buf))
		b.buf = append(b.buf, p[:n]...)
		p = p[n:]
		if len(b.buf) == blockHeadBytes+blockBytes {
			if err := b.flush(); err != nil {
				return written, err
			}
		}
		written += n
	}
	return written, nil
}

// Close writes any buffered data and the end marker. It does not close the underlying writer.
func (b *Writer) Close() error {
	if len(b.buf) > blockHeadBytes {
		if err := b.flush(); err != nil {
			return err
		}
	}
	return b.flush()
}

func (b *Writer) flush() error {
	content := b.buf[blockHeadBytes:]
	binary.BigEndian.PutUint32(b.buf, uint32(len(content)))
	binary.BigEndian.PutUint32(b.buf[4:], blockSum(b.number, content))
	_, err := b.w.Write(b.buf)
	b.number++
	b.buf = b.buf[:blockHeadBytes]
	return err
}
