package disk

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/golang/snappy"
	"github.com/lni/dragonboat/v4/raftpb"
)

// clientSessions is the prefix that Dragonboat writes before the state in a snapshot: the maximum
// and current number of its own client sessions, a feature that coxswain does not use. The maximum
// cannot change, because the data directory records it.
var clientSessions = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, 4096), 0)

// WriteSnapshot writes a snapshot to a new directory in the form that Dragonboat's
// tools.ImportSnapshot expects. write produces the state, and record gives its log position. The
// files are not synced, because the import copies them.
func WriteSnapshot(dir string, record raftpb.Snapshot, write func(io.Writer) error) (err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	record.Filepath = filepath.Join(dir, fmt.Sprintf("snapshot-%016X%s", record.Index, snapshotSuffix))
	file, err := os.OpenFile(record.Filepath, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if _, err := file.Write(make([]byte, snapshotHeaderBytes)); err != nil {
		return err
	}
	blocks := &blockWriter{w: file, sums: crc32.NewIEEE()}
	state := snappy.NewBufferedWriter(blocks)
	if _, err := state.Write(clientSessions); err != nil {
		return err
	}
	if err := write(state); err != nil {
		return err
	}
	if err := errors.Join(state.Close(), blocks.finish()); err != nil {
		return err
	}
	record.FileSize, record.Checksum = snapshotHeaderBytes+blocks.written+snapshotTailBytes, blocks.sums.Sum(nil)
	header, err := sealSnapshotHeader(raftpb.SnapshotHeader{
		PayloadChecksum: record.Checksum, ChecksumType: raftpb.CRC32IEEE, Version: snapshotVersion, CompressionType: raftpb.Snappy,
	})
	if err != nil {
		return err
	}
	if _, err := file.WriteAt(header, 0); err != nil {
		return err
	}
	content, err := record.Marshal()
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, snapshotMetadata), sealHostFile(content), 0o600)
}

// sealSnapshotHeader adds the checksum to header and returns it encoded, with its length, as the
// first bytes of a snapshot file.
func sealSnapshotHeader(header raftpb.SnapshotHeader) ([]byte, error) {
	record, err := header.Marshal()
	if err != nil {
		return nil, err
	}
	header.HeaderChecksum = binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(record))
	if record, err = header.Marshal(); err != nil {
		return nil, err
	}
	return append(binary.LittleEndian.AppendUint64(nil, uint64(len(record))), record...), nil
}

// blockWriter writes the blocks of a snapshot file, each with its checksum.
type blockWriter struct {
	w       io.Writer
	block   []byte
	written uint64
	sums    interface { // running checksum over the blocks' checksums
		io.Writer
		Sum([]byte) []byte
	}
}

// Write implements io.Writer.
func (b *blockWriter) Write(p []byte) (int, error) {
	written := 0
	for len(p) > 0 {
		n := min(len(p), snapshotBlockBytes-4-len(b.block))
		b.block = append(b.block, p[:n]...)
		p = p[n:]
		if len(b.block) == snapshotBlockBytes-4 {
			if err := b.flush(); err != nil {
				return written, err
			}
		}
		written += n
	}
	return written, nil
}

func (b *blockWriter) flush() error {
	if len(b.block) == 0 {
		return nil
	}
	sum := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(b.block))
	_, _ = b.sums.Write(sum) // a hash does not fail
	b.block = append(b.block, sum...)
	n, err := b.w.Write(b.block)
	b.written += uint64(n)
	b.block = b.block[:0]
	return err
}

// finish writes the last block and the tail.
func (b *blockWriter) finish() error {
	if err := b.flush(); err != nil {
		return err
	}
	_, err := b.w.Write(append(binary.LittleEndian.AppendUint64(nil, b.written), snapshotTailMagic...))
	return err
}

// ReadSnapshot calls read with the state in a snapshot file that [CheckSnapshot] has accepted.
func ReadSnapshot(path string, read func(io.Reader) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	header, err := readSnapshotHeader(f)
	if err != nil {
		return &SnapshotError{path, err}
	}
	var state io.Reader = &blockReader{r: io.LimitReader(f, info.Size()-snapshotHeaderBytes-snapshotTailBytes)}
	if header.CompressionType == raftpb.Snappy {
		state = snappy.NewReader(state)
	}
	state = bufio.NewReader(state)
	sessions := make([]byte, len(clientSessions))
	if _, err := io.ReadFull(state, sessions); err != nil {
		return &SnapshotError{path, err}
	}
	if n := binary.LittleEndian.Uint64(sessions[8:]); n != 0 {
		return &SnapshotError{path, fmt.Errorf("it has %d client sessions of the log, which coxswain does not use", n)}
	}
	return read(state)
}

// blockReader reads the blocks of a snapshot file without their checksums.
type blockReader struct {
	r      io.Reader
	block  []byte
	unread []byte
}

// Read implements io.Reader.
func (b *blockReader) Read(p []byte) (int, error) {
	if len(b.unread) == 0 {
		if b.block == nil {
			b.block = make([]byte, snapshotBlockBytes)
		}
		n, err := io.ReadFull(b.r, b.block)
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return 0, err
		}
		if n <= 4 {
			return 0, io.ErrUnexpectedEOF
		}
		b.unread = b.block[:n-4]
	}
	n := copy(p, b.unread)
	b.unread = b.unread[n:]
	return n, nil
}
