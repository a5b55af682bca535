package export

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Data may need escapes, or appear in other fields, and the lines may be in any order.
func TestLoadReturnsWhatWasWritten(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"", "path", `"`, "\xff", "n1", "\n", "YQ==", "a", strings.Repeat("x", readAheadBytes/3)}
	var text strings.Builder
	out := json.NewEncoder(&text)
	_ = out.Encode(Header{Version: 1, Root: "/"}) // a strings.Builder has no errors
	want := map[string]*Node{}
	for _, i := range random.Perm(500) {
		n := &Node{Path: fmt.Sprint("n", i)}
		for range random.IntN(3) {
			n.Data = append(n.Data, pieces[random.IntN(len(pieces))]...)
		}
		n.Null = len(n.Data) == 0 && i%2 == 0
		want[n.Path] = n
		_ = out.Encode(NewLine(n))
	}
	f, err := Read(strings.NewReader(text.String()), Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var nodes []Node // compared afterwards, because they must not share the file's buffer
	for n, err := range f.Nodes() {
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, n)
	}
	if len(nodes) != len(want)+1 {
		t.Fatalf("read %d nodes, want %d and the root", len(nodes), len(want))
	}
	for _, n := range nodes[1:] {
		if !n.Same(want[n.Path]) {
			t.Errorf("%s has %.40q, want %.40q", n.Path, n.Data, want[n.Path].Data)
		}
	}
}

func TestLoadDetectsChangedFile(t *testing.T) {
	const text = `[{"key":"a","value":"YQ=="}]`
	for _, changed := range []string{strings.Replace(text, "YQ", "Yg", 1), text[:10]} {
		name := filepath.Join(t.TempDir(), "export")
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		in, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		f, err := Read(in, Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if err := os.WriteFile(name, []byte(changed), 0o600); err != nil {
			t.Fatal(err)
		}
		if n, err := f.Node(1); err == nil || !strings.Contains(err.Error(), "the file changed") {
			t.Errorf("after a change to %s: %q, %v", changed, n.Data, err)
		}
	}
}
