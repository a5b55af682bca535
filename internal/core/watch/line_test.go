package watch

import (
	"testing"

	"github.com/coxswain-io/coxswain/znode"
)

func TestWhoIsNextInLine(t *testing.T) {
	for name, c := range map[string]struct {
		gone string
		left []string
		next string // "": nobody, or it is not said
	}{
		"the first has left":        {"lock-0000000007", []string{"lock-0000000010", "lock-0000000008"}, "lock-0000000008"},
		"nobody is left":            {"lock-0000000007", nil, ""},
		"one that waited has left":  {"lock-0000000007", []string{"lock-0000000003", "lock-0000000010"}, ""},
		"others with lower names":   {"lock-0000000007", []string{"candidate-0000000003", "lock-0000000010"}, ""},
		"others with higher names":  {"lock-0000000007", []string{"lock-0000000010", "read-0000000003"}, ""},
		"numbers get longer":        {"lock-9999999999", []string{"lock-10000000000"}, ""},
		"a longer number has left":  {"lock-10000000000", []string{"lock-9999999999"}, ""},
		"a longer number is behind": {"lock-9999999998", []string{"lock-9999999999", "lock-99999999990"}, "lock-9999999999"},
		"no line":                   {"a", []string{"b"}, ""},
		"short numbers":             {"lock-7", []string{"lock-8"}, ""},
		"a longer name is first":    {"lock-0000000007", []string{"lock-00000000080"}, ""},
		"the name is reused":        {"lock-0000000007", []string{"lock-0000000007"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			tree := znode.NewTree()
			for i, node := range append([]string{""}, c.left...) {
				path := "/line"
				if node != "" {
					path += "/" + node
				}
				if _, _, err := tree.Apply(znode.Txn{Zxid: znode.Zxid(i + 1)}, []znode.Op{{Kind: znode.OpCreate, Path: path}}, nil, nil); err != nil {
					t.Fatal(err)
				}
			}
			got := ""
			if next := NextInLine(tree, "/line/"+c.gone); next != nil {
				got = next.Path()[len("/line/"):]
			}
			if got != c.next {
				t.Errorf("%q, want %q", got, c.next)
			}
		})
	}
}
