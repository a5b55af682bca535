package backup_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var writeGolden = flag.Bool("golden.write", false, "write the backup of the current format into testdata")

// stateWith returns a state with that many nodes of dataBytes each.
func stateWith(t testing.TB, nodes, dataBytes int) *state.State {
	t.Helper()
	st := state.New()
	apply := func(add func(*state.Batch)) {
		var b state.Batch
		add(&b)
		_, n := st.Begin(b.Entry(nil, state.Header{Server: 1, Boot: 1, TimeMS: 1_700_000_000_000}))
		for range n {
			st.Step()
		}
	}
	apply(func(b *state.Batch) { b.Beat(1, false); b.Open(1, session.Secret{1}, 10_000, "test", nil) })
	id := session.ID(st.Zxid())
	for i := range nodes {
		data := bytes.Repeat([]byte{byte(i)}, dataBytes)
		apply(func(b *state.Batch) {
			request := wire.Request{Kind: wire.Create, Seq: session.Seq(i + 1), Ack: session.Seq(i), Ops: []znode.Op{{
				Kind: znode.OpCreate, Path: fmt.Sprintf("/node-%d", i), Data: data,
			}}}
			b.Write(id, 0, wire.CodeOK, wire.AppendRequest(nil, &request)[4:])
		})
	}
	if st.Tree().Len() != int64(nodes) {
		t.Fatalf("%d nodes, want %d", st.Tree().Len(), nodes)
	}
	return st
}

// written returns a backup of st.
func written(t testing.TB, st *state.State) []byte {
	t.Helper()
	var file bytes.Buffer
	snapshot := st.Snapshot()
	defer snapshot.Close()
	w, err := backup.NewWriter(&file, backup.Header{Zxid: st.Zxid(), Digest: backup.DigestText(st.Digest()), Time: time.Unix(1_700_000_000, 0), Release: "test"})
	if err == nil {
		err = errors.Join(snapshot.WriteTo(w, new(sync.RWMutex).RLocker(), nil), w.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestABackupHasTheWholeState(t *testing.T) {
	want := stateWith(t, 40, 20_000) // several blocks
	header, got, err := backup.ReadState(bytes.NewReader(written(t, want)))
	if err != nil {
		t.Fatal(err)
	}
	if got.Digest() != want.Digest() || got.Zxid() != want.Zxid() {
		t.Errorf("the state read has zxid %v and digest %x, want %v and %x", got.Zxid(), got.Digest(), want.Zxid(), want.Digest())
	}
	if header.Format != backup.Format || header.Zxid != want.Zxid() || header.Release != "test" {
		t.Errorf("header %+v", header)
	}
}

func TestEveryFlippedByteIsRefused(t *testing.T) {
	file := written(t, stateWith(t, 3, 10))
	for at := range file {
		for _, flip := range []byte{0x01, 0x80, 0xFF} {
			file[at] ^= flip
			_, _, err := backup.ReadState(bytes.NewReader(file))
			file[at] ^= flip
			if damaged := new(backup.Damaged); errors.As(err, &damaged) {
				if int64(at) < damaged.At || damaged.End != 0 && int64(at) >= damaged.End {
					t.Fatalf("byte %d was changed: %v", at, err)
				}
			} else if !errors.Is(err, backup.ErrNoBackup) || at >= 10 {
				t.Fatalf("byte %d was changed: %v", at, err)
			}
		}
	}
}

func TestTheDamagedBlockIsNamed(t *testing.T) {
	file := written(t, stateWith(t, 40, 20_000))
	file[600_000] ^= 1
	_, _, err := backup.ReadState(bytes.NewReader(file))
	damaged := new(backup.Damaged)
	if !errors.As(err, &damaged) || damaged.At > 600_000 || damaged.End <= 600_000 || damaged.End-damaged.At > 300<<10 {
		t.Errorf("byte 600000 was changed: %v", err)
	}
}

func TestAnIncompleteBackupIsRefused(t *testing.T) {
	file := written(t, stateWith(t, 3, 10))
	for n := range file {
		if _, _, err := backup.ReadState(bytes.NewReader(file[:n])); err == nil {
			t.Fatalf("the first %d of %d bytes are taken for a backup", n, len(file))
		}
	}
	if _, _, err := backup.ReadState(bytes.NewReader(append(file, 0))); err == nil || !strings.Contains(err.Error(), "trailing data") {
		t.Errorf("a backup with one more byte: %v", err)
	}
}

func TestABackupOfALaterFormatIsRefused(t *testing.T) {
	file := bytes.Replace(written(t, stateWith(t, 1, 1)), []byte(`"format":1`), []byte(`"format":9`), 1)
	length := int(file[12])<<8 | int(file[13])
	backup.Reseal(file[10:18+length], 0)
	if _, err := backup.NewReader(bytes.NewReader(file)); err == nil || !strings.Contains(err.Error(), "has format 9, this release reads 1 to 1") {
		t.Error(err)
	}
}

// Whatever the file, reading it ends, with an error or with the state that the header describes.
func FuzzReadState(f *testing.F) {
	f.Add(written(f, stateWith(f, 3, 10)))
	f.Add(written(f, state.New()))
	f.Add([]byte("CXBACKUP\r\n\xff\xff\xff\xff\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, file []byte) {
		file = bytes.Clone(file)
		backup.ResealAll(file) // else the checksums keep all changes away from the decoders
		header, st, err := backup.ReadState(bytes.NewReader(file))
		if err == nil && (st.Zxid() != header.Zxid || backup.DigestText(st.Digest()) != header.Digest) {
			t.Errorf("%+v has zxid %v and digest %x", header, st.Zxid(), st.Digest())
		}
		if r, err := backup.NewReader(bytes.NewReader(file)); err == nil {
			_, _ = io.Copy(io.Discard, r) // any error will do
		}
	})
}

// testdata has a backup of each format. Every release must read them. With -golden.write the test writes
// that of the current format.
func TestBackupsOfEarlierReleasesCanBeRead(t *testing.T) {
	path := fmt.Sprintf("testdata/format-%d.backup", backup.Format)
	if *writeGolden {
		if err := os.WriteFile(path, written(t, stateWith(t, 3, 10)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for format := 1; format <= backup.Format; format++ {
		file, err := os.ReadFile(fmt.Sprintf("testdata/format-%d.backup", format))
		if err != nil {
			t.Fatal(err)
		}
		header, st, err := backup.ReadState(bytes.NewReader(file))
		if err != nil || header.Format != format || st.Tree().Len() != 3 {
			t.Errorf("format %d: %+v, %v", format, header, err)
		}
	}
}

// What is read node by node is what a restore would have, in the order in which two backups can be compared.
func TestNodesAreReadOneByOne(t *testing.T) {
	golden, err := os.ReadFile("testdata/format-1.backup")
	if err != nil {
		t.Fatal(err)
	}
	for name, file := range map[string][]byte{"golden": golden, "large": written(t, stateWith(t, 2000, 700))} {
		_, st, err := backup.ReadState(bytes.NewReader(file))
		if err != nil {
			t.Fatal(err)
		}
		r, err := backup.NewReader(bytes.NewReader(file))
		if err != nil {
			t.Fatal(err)
		}
		count, last := int64(0), ""
		for node, err := range r.Nodes() {
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if want := st.Tree().Get(node.Path); want == nil || !bytes.Equal(want.Data(), node.Data) {
				t.Fatalf("%s: %s differs from that of the state", name, node.Path)
			}
			if last != "" && znode.CompareStored(last, node.Path) >= 0 {
				t.Fatalf("%s: %s comes after %s", name, node.Path, last)
			}
			count, last = count+1, node.Path
		}
		if count != st.Tree().Len()+1 {
			t.Errorf("%s: %d nodes with the root, the state has %d without it", name, count, st.Tree().Len())
		}
	}
}

func TestNodesEndWithTheErrorOfADamagedBackup(t *testing.T) {
	file := written(t, stateWith(t, 40, 20_000))
	for _, broken := range [][]byte{file[:len(file)-1], file[:600_000], append(bytes.Clone(file), 0)} {
		r, err := backup.NewReader(bytes.NewReader(broken))
		if err != nil {
			t.Fatal(err)
		}
		var last error
		for _, last = range r.Nodes() {
		}
		if damaged := new(backup.Damaged); !errors.As(last, &damaged) {
			t.Errorf("%d of %d bytes: %v", len(broken), len(file), last)
		}
	}
}
