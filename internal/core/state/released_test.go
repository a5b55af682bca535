package state

import (
	"bufio"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// releasedTraffic has log entries, each after its length, and after every entry the sum of all effects so far in the release of 7b3f4b7, which
// knows only the first level. Among them are requests that the release did not know, damaged ones, and reserved paths.
const releasedTraffic = "testdata/released-traffic.gz"

// addEffect adds all of e to sum but the words for people, which are not replicated.
func addEffect(sum *xxhash.Digest, e *Effect) {
	fmt.Fprintln(sum, e.Kind, int(e.Code), uint64(e.Zxid), uint64(e.Session), e.Server, e.Boot, e.Attempt, e.TimeoutMS, e.Last, e.Number, e.Reply)
	for _, c := range e.Changes {
		fmt.Fprintln(sum, c.Type, c.Path)
		if c.New != nil {
			fmt.Fprintln(sum, c.New.Data(), c.New.Stat())
		}
	}
}

// Below the level of access control every entry is applied as the first release does it: other servers of the cluster may still run that.
func TestBeforeAccessControlEntriesAreAppliedAsBefore(t *testing.T) {
	for level := feature.First; level < feature.Access; level++ {
		s := New()
		for l := feature.First; l < level; l++ {
			applyTo(s, goldenEntry(func(b *Batch) { b.Raise(l, l+1, goldenCluster) }))
		}
		file, err := os.Open(releasedTraffic)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		unzipped, err := gzip.NewReader(file)
		if err != nil {
			t.Fatal(err)
		}
		in, sum, entries := bufio.NewReader(unzipped), xxhash.New(), 0
		for ; ; entries++ {
			size, err := binary.ReadUvarint(in)
			if err == io.EOF {
				break
			}
			entry, want := make([]byte, min(size, 1<<20)), make([]byte, 8)
			if _, err := io.ReadFull(in, entry); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(in, want); err != nil {
				t.Fatal(err)
			}
			_, n := s.Begin(entry)
			for range n {
				effects := s.Step()
				for i := range effects {
					if effects[i].Kind != Diverged {
						addEffect(sum, &effects[i])
					} else if level == feature.First { // the entries have the digests of that level
						t.Fatalf("entry %d: %s", entries, effects[i].Detail)
					}
				}
			}
			if sum.Sum64() != binary.BigEndian.Uint64(want) {
				t.Fatalf("level %d: entry %d is applied in another way: %x", level, entries, entry)
			}
		}
		if entries < 1000 || s.Level() != level {
			t.Errorf("%d entries, level %d", entries, s.Level())
		}
	}
}
