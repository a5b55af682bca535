package backup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/znode"
)

// Damaged is the error for a corrupt or truncated backup.
type Damaged struct {
	At     int64 // offset of the damaged block
	End    int64 // offset of the block's end, or 0 if unknown
	Detail string
}

// Error implements error.
func (d *Damaged) Error() string {
	place := fmt.Sprintf("at byte %d", d.At)
	if d.End != 0 {
		place = fmt.Sprintf("between bytes %d and %d", d.At, d.End)
	}
	return fmt.Sprintf("the backup is damaged %s: %s", place, d.Detail)
}

// ErrNoBackup is returned for a file that does not begin like a backup.
var ErrNoBackup = errors.New("not a coxswain backup, or it is compressed or encrypted, or its first bytes are damaged")

// gzipMagic begins a gzip file; see RFC 1952.
const gzipMagic = "\x1f\x8b"

// gzipError is [ErrNoBackup] for a gzip file.
type gzipError struct{}

func (gzipError) Error() string {
	return "the file is compressed with gzip: pipe it through gunzip and pass - as the file name"
}

func (gzipError) Unwrap() error { return ErrNoBackup }

// Reader reads a backup. Read returns the bytes of the state snapshot, and io.EOF only after the
// whole file has been verified.
type Reader struct {
	Header Header

	r      io.Reader
	at     int64  // offset of the next block
	number uint64 // number of the next block
	block  []byte // reusable block buffer
	unread []byte // unread part of the current block
	err    error
}

// NewReader reads the header from r and returns a Reader for the rest. The Reader does not buffer
// ahead. After the last block it tries to read one more byte, to detect trailing data.
func NewReader(r io.Reader) (*Reader, error) {
	b := &Reader{r: r, at: int64(len(magic))}
	head := make([]byte, len(magic))
	if _, err := io.ReadFull(r, head); err != nil && !isShort(err) {
		return nil, err
	}
	if string(head[:len(gzipMagic)]) == gzipMagic {
		return nil, gzipError{}
	}
	if string(head) != magic {
		return nil, ErrNoBackup
	}
	text, err := b.next()
	if err == io.EOF {
		return nil, &Damaged{At: int64(len(magic)), Detail: "it has no header"}
	} else if err != nil {
		return nil, err
	}
	b.Header, err = decodeHeader(text)
	return b, err
}

// Read implements io.Reader. Its errors are [*Damaged] and those of the underlying reader.
func (b *Reader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for len(b.unread) == 0 {
		if b.err == nil {
			b.unread, b.err = b.next()
		}
		if b.err != nil {
			return 0, b.err
		}
	}
	n := copy(p, b.unread)
	b.unread = b.unread[n:]
	return n, nil
}

// next returns the content of the next block, or io.EOF after the last one. The content is valid
// until the next call.
func (b *Reader) next() ([]byte, error) {
	start := b.at
	short := func(err error) error {
		if !isShort(err) {
			return err
		}
		return &Damaged{At: start, Detail: "the file is truncated"}
	}
	var head [blockHeadBytes]byte
	if _, err := io.ReadFull(b.r, head[:]); err != nil {
		return nil, short(err)
	}
	length, sum := binary.BigEndian.Uint32(head[:]), binary.BigEndian.Uint32(head[4:])
	if length > blockBytesMax {
		return nil, &Damaged{At: start, Detail: fmt.Sprintf("a block has %d bytes, the limit is %d", length, blockBytesMax)}
	}
	if int(length) > cap(b.block) {
		b.block = make([]byte, length)
	}
	content := b.block[:length]
	if _, err := io.ReadFull(b.r, content); err != nil {
		return nil, short(err)
	}
	b.at += blockHeadBytes + int64(length)
	if blockSum(b.number, content) != sum {
		return nil, &Damaged{At: start, End: b.at, Detail: "the checksum does not match"}
	}
	b.number++
	if length > 0 {
		return content, nil
	}
	if n, err := io.ReadFull(b.r, head[:1]); n > 0 {
		return nil, &Damaged{At: b.at, Detail: "trailing data after the backup"}
	} else if !isShort(err) {
		return nil, err
	}
	return nil, io.EOF
}

func isShort(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// ReadState reads and verifies a whole backup, and returns the state in it. It loads the whole
// state, so it needs as much memory as a server would.
func ReadState(r io.Reader) (Header, *state.State, error) {
	b, err := NewReader(r)
	if err != nil {
		return Header{}, nil, err
	}
	st, err := state.Restore(b)
	if err != nil {
		return b.Header, nil, err
	}
	if err := b.finish(); err != nil {
		return b.Header, nil, err
	}
	if h := b.Header; h.Zxid != st.Zxid() || h.Digest != DigestText(st.Digest()) {
		return h, nil, fmt.Errorf("the backup is damaged: its header has zxid %v and digest %s, the state has %v and %s",
			h.Zxid, h.Digest, st.Zxid(), DigestText(st.Digest()))
	}
	return b.Header, st, nil
}

// finish verifies that only the end marker follows the state.
func (b *Reader) finish() error {
	n, err := io.Copy(io.Discard, b)
	if err == nil && n > 0 {
		err = &Damaged{At: b.at, Detail: "trailing data after the state"}
	}
	return err
}

// errEnough makes state.ReadNodes stop when the caller of [Reader.Nodes] breaks out of its loop.
var errEnough = errors.New("enough")

// Nodes iterates over the backup's nodes in the order of [znode.CompareStored]. It streams them, so
// it can read a backup of any size. An error ends the sequence. The iterator can be used only once.
func (b *Reader) Nodes() iter.Seq2[znode.Record, error] {
	return func(yield func(znode.Record, error) bool) {
		err := state.ReadNodes(b, func(node znode.Record) error {
			if !yield(node, nil) {
				return errEnough
			}
			return nil
		})
		if err == nil {
			err = b.finish()
		}
		if err != nil && err != errEnough {
			yield(znode.Record{}, err)
		}
	}
}

// DigestText formats a digest as in [Header].Digest.
func DigestText(digest uint64) string { return fmt.Sprintf("%x", digest) }
