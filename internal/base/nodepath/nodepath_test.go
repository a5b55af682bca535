package nodepath_test

import (
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

func TestParentNameJoin(t *testing.T) {
	for _, c := range []struct{ path, parent, name string }{
		{"/", "/", ""}, {"/a", "/", "a"}, {"/a/b", "/a", "b"}, {"/é/b-0000000001", "/é", "b-0000000001"},
	} {
		if parent, name := nodepath.Parent(c.path), nodepath.Name(c.path); parent != c.parent || name != c.name {
			t.Errorf("%s is %q below %q", c.path, name, parent)
		}
		if joined := nodepath.Join(c.parent, c.name); joined != c.path {
			t.Errorf("%q below %q is %q", c.name, c.parent, joined)
		}
	}
}

func TestJoinTakesParentsWithASlash(t *testing.T) {
	if joined := nodepath.Join("/a/", "b"); joined != "/a/b" {
		t.Error(joined)
	}
}

func TestWithin(t *testing.T) {
	for _, c := range []struct {
		path, root string
		want       bool
	}{
		{"/a", "/", true}, {"/", "/", true}, {"/", "/a", false}, {"/a", "/a", true}, {"/a/b", "/a", true}, {"/ab", "/a", false},
		{"/a-b", "/a", false}, {"/b/a", "/a", false}, {"/a", "/a/b", false},
	} {
		if got := nodepath.Within(c.path, c.root); got != c.want {
			t.Errorf("%s within %s: %t", c.path, c.root, got)
		}
	}
}

func TestRelative(t *testing.T) {
	for _, c := range []struct{ path, root, want string }{
		{"/", "/", ""}, {"/a/b", "/", "a/b"}, {"/a", "/a", ""}, {"/a/b/c", "/a", "b/c"}, {"/a/b", "/a/", "b"},
	} {
		if got := nodepath.Relative(c.path, c.root); got != c.want {
			t.Errorf("%s below %s: %q, want %q", c.path, c.root, got, c.want)
		}
	}
}

func TestCompareIsTheOrderOfAWalk(t *testing.T) {
	walk := []string{"", "/", "/a", "/a/b", "/a/b/c", "/a/c", "/a-b", "/a-b/c", "/aa", "/b"}
	shuffled := slices.Clone(walk)
	slices.Reverse(shuffled)
	slices.SortFunc(shuffled, nodepath.Compare)
	if !slices.Equal(shuffled, walk) {
		t.Errorf("%q", shuffled)
	}
}

func TestPrintable(t *testing.T) {
	for path, want := range map[string]string{
		"": "", "/ä b": "/ä b", "/a\x1b[2J": `"/a\x1b[2J"`, "/a\u202e": `"/a\u202e"`, "/a\xff": `"/a\xff"`, "/a\n": `"/a\n"`,
	} {
		if got := nodepath.Printable(path); got != want {
			t.Errorf("%q: %s", path, got)
		}
	}
}
