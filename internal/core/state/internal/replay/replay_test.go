package replay

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/core/state"
)

var (
	record = flag.Bool("replay.record", false, "rewrite the recordings; see the package comment")
	trace  = flag.Uint64("replay.trace", 0, "print each result at this feature level")
)

const advice = "released servers would apply the same log differently, so undo the change or put it behind a new feature level"

// scenarios run at the given levels. The expensive ones run only where their limits differ.
var scenarios = []struct {
	name   string
	play   func(*run)
	levels []state.Level
}{
	{"commands", commands, since(1)},
	{"sessions", sessions, since(1)},
	{"encodings", encodings, since(1)},
	{"arguments", arguments, since(1)},
	{"nodes", nodes, since(1)},
	{"numbers", numbers, since(5)},
	{"queues", queues, since(13)},
	{"job-keys", jobKeys, since(16)},
	{"job-results", jobResults, since(16)},
	{"job-records", jobRecords, since(16)},
	{"raises", raises, since(16)},
	{"buckets", buckets, since(13)},
	{"parents", parents, since(16)},
	{"records", records, since(2)},
	{"acls", acls, since(2)},
	{"permissions", permissions, since(3)},
	{"namespaces", namespaces, since(7)},
	{"tokens", tokens, since(7)},
	{"keys", keys, since(6)},
	{"quotas", quotas, since(3)},
	{"space", space, since(1)},
	{"headroom", headroom, since(12)},
	{"imports", imports, since(3)},
	{"restores", restores, since(1)},
	{"migrations", migrations, since(7)},
	{"mirrors", mirrors, since(8)},
	{"mirror-refusals", mirrorRefusals, since(9)},
	{"switch-overs", switchOvers, since(11)},
	{"mirrored-users", mirroredUsers, since(12)},
	{"etcd", etcd, since(9)},
	{"etcd-moves", etcdMoves, since(15)},
	{"uploads", uploads, since(16)},
	{"large-values", largeValues, append(since(10), 1)},
	{"large-trees", largeTrees, since(13)},
	{"large-batches", largeBatches, since(13)},
	{"allowances", allowances, append(since(12), 8, 9)},
	{"shared-keys", sharedKeys, append(since(13), 8, 9)},
	{"many-deletions", manyDeletions, since(11)},
	{"many-sessions", manySessions, since(11)},
	{"many-nodes", manyNodes, since(13)},
	{"many-keys", manyKeys, append(since(14), 10, 11)},
}

func since(first state.Level) (levels []state.Level) {
	for level := first; level <= state.LevelNewest; level++ {
		levels = append(levels, level)
	}
	return levels
}

func TestReplay(t *testing.T) {
	debug.SetGCPercent(400) // saves a quarter of the time
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join("testdata", s.name+".txt")
			var want recording
			if !*record {
				want = readRecording(t, file)
			}
			got := recording{messages: map[string]bool{}, checksums: map[state.Level]string{}}
			for _, level := range s.levels {
				r := newRun(t, level, want.checksums[level], got.messages)
				s.play(r)
				got.checksums[level] = r.transcript.finish()
			}
			if *record {
				got.write(t, file)
			} else {
				got.compare(t, want)
			}
		})
	}
}

// A recording is the outcome of one scenario.
type recording struct {
	messages  map[string]bool
	checksums map[state.Level]string
}

func readRecording(t *testing.T, file string) recording {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	r := recording{messages: map[string]bool{}, checksums: map[state.Level]string{}}
	for line := range strings.Lines(string(text)) {
		var level state.Level
		var value string
		if _, err := fmt.Sscanf(line, "level %d %s", &level, &value); err == nil {
			r.checksums[level] = value
		} else if _, err := fmt.Sscanf(line, "message %q", &value); err == nil {
			r.messages[value] = true
		} else {
			t.Fatalf("%s: invalid line %q", file, line)
		}
	}
	return r
}

func (r recording) write(t *testing.T, file string) {
	var text []byte
	for _, message := range slices.Sorted(maps.Keys(r.messages)) {
		text = fmt.Appendf(text, "message %q\n", message)
	}
	for _, level := range slices.Sorted(maps.Keys(r.checksums)) {
		text = fmt.Appendf(text, "level %d %s\n", level, r.checksums[level])
	}
	if err := os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}
}

func (r recording) compare(t *testing.T, want recording) {
	for _, message := range slices.Sorted(maps.Keys(want.messages)) {
		if !r.messages[message] {
			t.Errorf("only recorded: %q", message)
		}
	}
	for _, message := range slices.Sorted(maps.Keys(r.messages)) {
		if !want.messages[message] {
			t.Errorf("only now:      %q", message)
		}
	}
	var changed []state.Level
	for _, level := range since(1) {
		switch got, recorded := r.checksums[level], want.checksums[level]; {
		case got == recorded:
		case recorded == "":
			t.Errorf("level %d has no recording; see the package comment", level)
		default:
			changed = append(changed, level)
		}
	}
	if changed != nil {
		t.Errorf("Apply has changed at levels %v: %s", changed, advice)
	}
}
