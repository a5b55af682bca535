package disk

import (
	"bytes"
	"io"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"
)

func TestASnapshotIsReadAsItWasWritten(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	for _, size := range []int{0, 1, snapshotBlockBytes, 3*snapshotBlockBytes + 5} {
		want := make([]byte, size)
		_, _ = random.Read(want) // cannot be compressed, and never fails
		dir := t.TempDir()
		err := WriteSnapshot(dir, raftpb.Snapshot{Index: 255}, func(w io.Writer) error {
			_, err := w.Write(want)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, "snapshot-00000000000000FF.gbsnap")
		if err := CheckSnapshot(path); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
		var got []byte
		err = ReadSnapshot(path, func(r io.Reader) (err error) {
			got, err = io.ReadAll(r)
			return err
		})
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes: %d were read: %v", size, len(got), err)
		}
	}
}
