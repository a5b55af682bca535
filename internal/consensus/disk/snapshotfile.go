package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"regexp"

	"github.com/lni/dragonboat/v4/raftpb"
)

// Names in the directory of a snapshot, snapshot-INDEX/snapshot-INDEX.gbsnap.
const (
	snapshotSuffix = ".gbsnap"
	// snapshotFlag exists until the log has recorded the snapshot.
	snapshotFlag = "dragonboat.snapshot.message"
	// snapshotMetadata is written before the directory gets its final name. Received snapshots have
	// none.
	snapshotMetadata = "snapshot.metadata"
)

var snapshotDirName = regexp.MustCompile(`^snapshot-[0-9A-F]{16}$`)

// Dragonboat's snapshot file, version 2:
//
//	header  1 KiB, zero-padded: length, protobuf with its own CRC-32 and that of the block CRCs
//	blocks  2 MiB each, followed by its CRC-32
//	tail    length of the blocks, magic number
//
// Dragonboat verifies blocks as it reads them, and panics without naming the file. It verifies
// neither the tail nor the header checksums, so the file is checked at startup first.
const (
	snapshotHeaderBytes = 1024
	snapshotBlockBytes  = 2<<20 + 4
	snapshotTailBytes   = 16
	snapshotVersion     = 2
)

var snapshotTailMagic = []byte{0x3F, 0x5B, 0xCB, 0xF1, 0xFA, 0xBA, 0x81, 0x9F}

// SnapshotError reports an unusable snapshot file.
type SnapshotError struct {
	Path string
	Err  error // what is wrong with it
}

// Error implements error.
func (e *SnapshotError) Error() string {
	return fmt.Sprintf("snapshot %s is damaged: %v", e.Path, e.Err)
}

// Unwrap returns what is wrong with the file.
func (e *SnapshotError) Unwrap() error { return e.Err }

// CheckSnapshot reads a whole snapshot file. Its error is a [*SnapshotError].
func CheckSnapshot(path string) error {
	if err := checkSnapshotFile(path); err != nil {
		return &SnapshotError{path, err}
	}
	return nil
}

func checkSnapshotFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() < snapshotHeaderBytes+snapshotTailBytes {
		return fmt.Errorf("it has only %d bytes", info.Size())
	}
	header, err := readSnapshotHeader(f)
	if err != nil {
		return err
	}
	sums := crc32.NewIEEE()
	left := info.Size() - snapshotHeaderBytes - snapshotTailBytes
	payload := left
	block := make([]byte, min(left, snapshotBlockBytes))
	for at := int64(snapshotHeaderBytes); left > 0; {
		b := block[:min(left, snapshotBlockBytes)]
		if _, err := io.ReadFull(f, b); err != nil {
			return err
		}
		if sum := len(b) - 4; sum <= 0 || crc32.ChecksumIEEE(b[:sum]) != binary.BigEndian.Uint32(b[sum:]) {
			return fmt.Errorf("checksum of the block at byte %d does not match", at)
		}
		sums.Write(b[len(b)-4:])
		left -= int64(len(b))
		at += int64(len(b))
	}
	var tail [snapshotTailBytes]byte
	if _, err := io.ReadFull(f, tail[:]); err != nil {
		return err
	}
	if !bytes.Equal(tail[8:], snapshotTailMagic) || binary.LittleEndian.Uint64(tail[:]) != uint64(payload) {
		return errors.New("its end is missing or damaged")
	}
	// The payload checksum covers the block checksums.
	if !bytes.Equal(sums.Sum(nil), header.PayloadChecksum) {
		return errors.New("checksum of all blocks does not match")
	}
	return nil
}

func readSnapshotHeader(r io.Reader) (header raftpb.SnapshotHeader, err error) {
	var b [snapshotHeaderBytes]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return header, err
	}
	n := binary.LittleEndian.Uint64(b[:])
	if n > snapshotHeaderBytes-8 || len(bytes.Trim(b[8+n:], "\x00")) > 0 {
		return header, errors.New("its header is damaged")
	}
	if err := header.Unmarshal(b[8 : 8+n]); err != nil {
		return header, fmt.Errorf("its header is damaged: %w", err)
	}
	// The header checksum is computed with its own field empty.
	sum := header.HeaderChecksum
	header.HeaderChecksum = nil
	record, err := header.Marshal()
	if err != nil {
		return header, err
	}
	if len(sum) != 4 || crc32.ChecksumIEEE(record) != binary.BigEndian.Uint32(sum) {
		return header, errors.New("checksum of its header does not match")
	}
	if header.Version != snapshotVersion || header.ChecksumType != raftpb.CRC32IEEE {
		return header, fmt.Errorf("it has format version %d, this release supports version %d", header.Version, snapshotVersion)
	}
	return header, nil
}
