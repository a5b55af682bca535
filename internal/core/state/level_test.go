package state

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

var goldenCluster = ClusterID{0xc0, 0xff, 0xee, 15: 1}

func TestTheLevelRisesOnce(t *testing.T) {
	r := newReplica(t)
	if r.s.Level() != feature.First || r.s.Cluster().String() != "" {
		t.Errorf("a new state has level %d and cluster %q", r.s.Level(), r.s.Cluster())
	}
	before := r.s.Digest()
	r.want(r.do(func(b *Batch) { b.Raise(2, 3, goldenCluster) })) // proposed at another level
	r.want(r.do(func(b *Batch) { b.Raise(1, 1, goldenCluster) }))
	if r.s.Digest() != before {
		t.Error("a command for another level has changed the state")
	}
	r.want(r.do(func(b *Batch) { b.Raise(1, feature.Identity, goldenCluster) }), "raised")
	risen := r.s.Digest()
	r.want(r.do(func(b *Batch) { b.Raise(1, feature.Identity, ClusterID{9}) })) // a second proposal
	if r.s.Level() != feature.Identity || r.s.Cluster() != goldenCluster || r.s.Digest() != risen || risen == before {
		t.Errorf("level %d of cluster %s", r.s.Level(), r.s.Cluster())
	}
}

func TestAnUnknownLevelIsNotApplied(t *testing.T) {
	r := newReplica(t)
	before := r.s.Digest()
	r.want(r.do(func(b *Batch) { b.Raise(1, LevelNewest+1, goldenCluster) }), "unsupported")
	if r.s.Digest() != before {
		t.Error("the state has changed")
	}
}

// goldenLevel is what was first written at a level: the command that raises to it, and the snapshot of the golden state after that.
func goldenLevel(t *testing.T, level Level) (s *State, lines string) {
	s = goldenState(t)
	raise := goldenEntry(func(b *Batch) { b.Raise(level-1, level, goldenCluster) })
	for l := feature.First; l < level; l++ {
		applyTo(s, goldenEntry(func(b *Batch) { b.Raise(l, l+1, goldenCluster) }))
	}
	return s, fmt.Sprintf("raise %x\nsnapshot %x\n", raise, snapshotOf(t, s))
}

// testdata/level-N.txt has what level N has added to the bytes of revision 3. It never changes. A new level adds its file by -golden.write.
func TestGoldenLevels(t *testing.T) {
	for level := feature.First + 1; level <= LevelNewest; level++ {
		s, lines := goldenLevel(t, level)
		file := fmt.Sprintf("testdata/level-%d.txt", level)
		if _, err := os.Stat(file); *writeGolden && os.IsNotExist(err) {
			if err := os.WriteFile(file, []byte(lines), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if kept, err := os.ReadFile(file); err != nil || string(kept) != lines {
			t.Errorf("the bytes of level %d have changed: %v\ngot\n%swant\n%s", level, err, lines, kept)
		}
		restored, err := Restore(bytes.NewReader(readGolden(t, file)["snapshot"]))
		if err != nil {
			t.Fatal(err)
		}
		if restored.Level() != level || restored.Cluster() != goldenCluster || restored.Digest() != s.Digest() {
			t.Errorf("the snapshot of level %d has level %d, cluster %s, digest %x, want %x",
				level, restored.Level(), restored.Cluster(), restored.Digest(), s.Digest())
		}
	}
}

func TestSnapshotsOfUnknownLevelsAreRefused(t *testing.T) {
	s := New()
	for level, want := range map[Level]string{LevelNewest + 1: "run a newer release", feature.First: "feature level 1"} {
		var b bytes.Buffer
		out := newChunkWriter(&b)
		head := out.begin(8, sectionHeader)
		for _, field := range []uint64{SnapshotVersion, 0, 0, 0, 0, uint64(level)} {
			head = wire.AppendUint(head, field)
		}
		out.end(wire.AppendBytes(head, s.cluster[:]))
		if err := out.close(); err != nil {
			t.Fatal(err)
		}
		if _, err := Restore(&b); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("level %d: %v", level, err)
		}
	}
}

// A cluster that begins with the state of another one has the same level and an identity of its own, which all its first members have.
func TestARefoundedClusterHasANewIdentity(t *testing.T) {
	var ids []ClusterID
	for range 2 {
		s, _ := goldenLevel(t, feature.Identity)
		if err := s.Refound(); err != nil {
			t.Fatal(err)
		}
		if s.Level() != feature.Identity {
			t.Errorf("it has level %d", s.Level())
		}
		ids = append(ids, s.Cluster())
	}
	if ids[0] != ids[1] || ids[0] == goldenCluster || !wire.Cluster(ids[0]).Related(wire.Cluster(goldenCluster)) {
		t.Errorf("the first members have the identities %v; the old cluster has %s", ids, goldenCluster)
	}
	first := New()
	if err := first.Refound(); err != nil || first.Cluster() != (ClusterID{}) {
		t.Errorf("at the first level: %v, %v", first.Cluster(), err)
	}
}

// Below its level an increment is answered as by the releases that do not know it.
func TestAnIncrementNeedsItsLevel(t *testing.T) {
	r := newReplica(t)
	id := r.open(session.MaxTimeoutMS)
	incr := znode.Op{Kind: znode.OpIncr, Path: "/n", Delta: 2, Flags: znode.CreateIfAbsent}
	r.want(r.write(id, wire.Incr, 1, incr), "reply Unimplemented")
	r.want(r.write(id, wire.Multi, 2, incr), "reply Unimplemented")
	for l := feature.First; l < feature.Incr; l++ {
		r.want(r.do(func(b *Batch) { b.Raise(l, l+1, goldenCluster) }), "raised")
	}
	r.want(r.write(id, wire.Incr, 3, incr), "2: Created /n", "reply ok 2")
	r.want(r.write(id, wire.Multi, 4, incr), "3: DataChanged /n", "reply ok 3")
	if n := r.s.Tree().Get("/n"); string(n.Data()) != "4" {
		t.Errorf("the sum is %q", n.Data())
	}
}
