package disk

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// chunks makes a segment of the log of chunks; each but the first byte of a part is the payload of one, that byte its kind.
func chunks(parts ...[]byte) []byte {
	var segment []byte
	for _, part := range parts {
		if room := blockBytes - len(segment)%blockBytes; room < chunkHeaderBytes+len(part) {
			segment = append(segment, make([]byte, room)...)
		}
		head := make([]byte, chunkHeaderBytes-1, chunkHeaderBytes+len(part))
		binary.LittleEndian.PutUint32(head, uint32(xxhash.Sum64(part)))
		binary.LittleEndian.PutUint16(head[4:], uint16(len(part)-1))
		segment = append(segment, append(head, part...)...)
	}
	return segment
}

// FuzzSegmentTail: wherever a log file is cut, the rest ends there: it is neither cut again nor refused. It allocates no more
// than a block and its buffer.
func FuzzSegmentTail(f *testing.F) {
	full, first, last := []byte("\x01a record"), []byte("\x02the first part"), []byte("\x04and the last")
	long := append([]byte{chunkFull}, make([]byte, blockBytes-200)...)
	for _, segment := range [][]byte{
		nil, chunks(full), chunks(full, full, first), chunks(full, first, last), chunks(first, full), chunks(last), chunks(long, full, full),
		append(chunks(full), make([]byte, 100)...), append(append(chunks(full), 1, 2, 3), chunks(full)...), chunks(full, full)[:20],
		append(append(chunks(full), chunks(full)[3:]...), chunks(full)...),
	} {
		f.Add(segment)
	}
	f.Fuzz(func(t *testing.T, segment []byte) {
		var end int64
		var err error
		testkit.AllocatesAtMost(t, 1<<20+blockBytes+64<<10, func() { end, err = intactLength(bytes.NewReader(segment)) })
		if err != nil {
			return
		}
		if end < 0 || end > int64(len(segment)) {
			t.Fatalf("%d of %d bytes are whole", end, len(segment))
		}
		if again, err := intactLength(bytes.NewReader(segment[:end])); again != end || err != nil {
			t.Errorf("cut at %d, %d bytes are whole, %v", end, again, err)
		}
		// One more record behind what is whole belongs to it, and does not change what is before.
		if room := blockBytes - end%blockBytes; room >= 100 {
			longer := append(segment[:end:end], chunks([]byte("\x01one more"))...)
			if again, err := intactLength(bytes.NewReader(longer)); again != int64(len(longer)) || err != nil {
				t.Errorf("of %d bytes that are whole and a record, %d of %d are whole, %v", end, again, len(longer), err)
			}
		}
	})
}

// snapshotHead makes the header of a snapshot file of a protobuf, with its checksum.
func snapshotHead(f *testing.F, h raftpb.SnapshotHeader) []byte {
	record := mustMarshal(f, &h)
	h.HeaderChecksum = binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(record))
	record = mustMarshal(f, &h)
	b := binary.LittleEndian.AppendUint64(nil, uint64(len(record)))
	return append(append(b, record...), make([]byte, snapshotHeaderBytes-8-len(record))...)
}

// FuzzSnapshotHeader: a header of a snapshot file is refused, or gives the checksum that is in it, at a cost that does not
// grow with what it declares.
func FuzzSnapshotHeader(f *testing.F) {
	good := raftpb.SnapshotHeader{Version: snapshotVersion, ChecksumType: raftpb.CRC32IEEE, PayloadChecksum: []byte{1, 2, 3, 4}}
	f.Add(snapshotHead(f, good))
	f.Add(snapshotHead(f, good)[:100])
	f.Add(snapshotHead(f, raftpb.SnapshotHeader{Version: 1}))
	f.Add(binary.LittleEndian.AppendUint64(nil, 1<<63))
	f.Fuzz(func(t *testing.T, head []byte) {
		head = append(head, make([]byte, max(0, snapshotHeaderBytes-len(head)))...)
		testkit.AllocatesAtMost(t, 4*len(head)+64<<10, func() {
			if header, err := readSnapshotHeader(bytes.NewReader(head)); err == nil && !bytes.Contains(head, header.PayloadChecksum) {
				t.Errorf("the checksum %x is not in the header", header.PayloadChecksum)
			}
		})
	})
}

// snapshotFile makes a snapshot file of one block.
func snapshotFile(f *testing.F, payload []byte) []byte {
	sum := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(payload))
	all := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(sum))
	head := snapshotHead(f, raftpb.SnapshotHeader{Version: snapshotVersion, ChecksumType: raftpb.CRC32IEEE, PayloadChecksum: all})
	tail := binary.LittleEndian.AppendUint64(nil, uint64(len(payload)+len(sum)))
	return slices.Concat(head, payload, sum, tail, snapshotTailMagic)
}

// headerOf is what Dragonboat reads of the header of a snapshot file that was found good.
func headerOf(t *testing.T, content []byte) (h raftpb.SnapshotHeader) {
	if err := h.Unmarshal(content[8 : 8+binary.LittleEndian.Uint64(content)]); err != nil {
		t.Fatal(err)
	}
	return h
}

// FuzzSnapshotFile: a snapshot file is good as it was written, and refused if it is cut at any place or with one bit changed
// anywhere, unless the header says the same with it: some bits of its encoding mean nothing.
func FuzzSnapshotFile(f *testing.F) {
	for _, size := range []int{1, 100, 4096} {
		file := snapshotFile(f, bytes.Repeat([]byte{'x'}, size))
		for _, bit := range []int{0, 70, 8 * 60, 8 * 1023, 8 * 1024, 8 * (len(file) - 1), 8 * (len(file) - 20)} {
			f.Add(file, bit)
		}
	}
	path := filepath.Join(f.TempDir(), "snapshot.gbsnap")
	check := func(t *testing.T, content []byte) error {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return checkSnapshotFile(path)
	}
	f.Fuzz(func(t *testing.T, content []byte, bit int) {
		if bit < 0 || bit/8 >= len(content) || check(t, content) != nil {
			return
		}
		if err := check(t, content[:bit/8]); err == nil {
			t.Errorf("cut after %d of %d bytes it is taken for good", bit/8, len(content))
		}
		before := headerOf(t, content)
		content = slices.Clone(content)
		content[bit/8] ^= 1 << (bit % 8)
		if err := check(t, content); err == nil && !reflect.DeepEqual(headerOf(t, content), before) {
			t.Errorf("with bit %d changed it is taken for good", bit)
		}
	})
}

func mustMarshal(t testing.TB, m interface{ Marshal() ([]byte, error) }) []byte {
	t.Helper()
	b, err := m.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Whatever Dragonboat's file about its host says, it is refused, or the directory is ready for this host.
func FuzzHostFile(f *testing.F) {
	owner := raftpb.RaftDataStatus{Hostname: "before", Address: "a:1"}
	content, err := owner.Marshal()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(content)
	f.Add([]byte{})
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, content []byte) {
		if err := os.WriteFile(filepath.Join(dir, hostOwnerName), sealHostFile(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if AdoptHostname(dir, "here", 1, NewOSFS()) != nil {
			return
		}
		text, err := os.ReadFile(filepath.Join(dir, hostOwnerName))
		if err != nil {
			t.Fatal(err)
		}
		var owner raftpb.RaftDataStatus
		if err := owner.Unmarshal(text[hostFileSumBytes:]); err != nil || owner.Hostname != "" && !strings.EqualFold(owner.Hostname, "here") || checkHostFiles(dir) != nil {
			t.Errorf("%x has become %x: host %q, %v", content, text, owner.Hostname, err)
		}
	})
}
