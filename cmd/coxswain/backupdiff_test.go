package main

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/frontend/exportline"
	"github.com/coxswain-io/coxswain/znode"
)

// stored returns nodes in the order in which a backup has them.
func stored(nodes map[string]string) iter.Seq2[exportline.Node, error] {
	return func(yield func(exportline.Node, error) bool) {
		for _, path := range slices.SortedFunc(maps.Keys(nodes), znode.CompareStored) {
			if !yield(exportline.Node{Path: path, Data: []byte(nodes[path])}, nil) {
				return
			}
		}
	}
}

func TestDifferencesArePrintedByPathLikeThoseOfCoxDiff(t *testing.T) {
	before := map[string]string{"/": "", "/app": "1", "/app/gone": "<x>", "/app-b": "", "/same": "s"}
	after := map[string]string{"/": "", "/app": "2", "/app/new": "\xff", "/app-b": "b", "/same": "s"}
	for i := range 26 { // enough for several shards
		before["/many-"+string(rune('a'+i))] = "m"
		after["/many-"+string(rune('a'+i))] = "m"
	}
	different, err := differences(stored(before), stored(after))
	if err != nil {
		t.Fatal(err)
	}
	for asJSON, want := range map[bool]string{
		false: `-{"path":"app","data":"1"}
+{"path":"app","data":"2"}
-{"path":"app/gone","data":"<x>"}
+{"path":"app/new","base64":"/w=="}
-{"path":"app-b"}
+{"path":"app-b","data":"b"}
`,
		true: `{"from":{"path":"app","data":"1"},"to":{"path":"app","data":"2"}}
{"from":{"path":"app/gone","data":"<x>"}}
{"to":{"path":"app/new","base64":"/w=="}}
{"from":{"path":"app-b"},"to":{"path":"app-b","data":"b"}}
`,
	} {
		var out strings.Builder
		if err := printDifferences(&out, different, asJSON); err != nil || out.String() != want {
			t.Errorf("got\n%swant\n%s%v", &out, want, err)
		}
	}
	if none, err := differences(stored(before), stored(before)); err != nil || len(none) > 0 {
		t.Errorf("a backup differs from itself: %v, %v", none, err)
	}
}
