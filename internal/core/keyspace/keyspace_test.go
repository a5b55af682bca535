package keyspace

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/coxswain-io/coxswain/znode"
)

func TestNamesAreStable(t *testing.T) {
	for key, want := range map[string]string{
		"/app/x": ".~app.~x", "db.host:80": "db.host:80", "a b!": "a!20b!21", "é~": "}c3}a9}7e", ".": ".!", "..": "..!", "...": "...",
	} {
		if got := Name(key); got != want {
			t.Errorf("Name(%q) = %q, want %q", key, got, want)
		}
	}
}

func checkKeys(t interface{ Fatalf(string, ...any) }, a, b string) {
	if got, want := strings.Compare(Name(a), Name(b)), strings.Compare(a, b); got != want {
		t.Fatalf("%q and %q compare as %d, their names as %d", a, b, want, got)
	}
	if key, ok := AppendKey(nil, Name(a)); a != "" && (!ok || string(key) != a) {
		t.Fatalf("%q comes back as %q, %t", a, key, ok)
	}
	if err := znode.ValidatePath("/" + Name(a)); err != nil && err.Code != znode.CodeTooLarge {
		t.Fatalf("%q: %v", a, err)
	}
	if key, ok := AppendKey(nil, a); ok && Name(string(key)) != a {
		t.Fatalf("%q is a second name of %q", a, key)
	}
}

func TestNamesSortLikeKeys(t *testing.T) {
	key := rapid.SliceOfN(rapid.SampledFrom([]byte("\x00 !\"-./027|}~\xff")), 0, 4)
	rapid.Check(t, func(t *rapid.T) {
		for range 50 {
			checkKeys(t, string(key.Draw(t, "a")), string(key.Draw(t, "b")))
		}
	})
}

func FuzzName(f *testing.F) {
	f.Add(".", "./")
	f.Add("}7d.~!", "..!")
	f.Fuzz(func(t *testing.T, a, b string) { checkKeys(t, a, b) })
}

func TestIsLease(t *testing.T) {
	for path, want := range map[string]bool{
		At(Root("")).Lease(7): true, At(Root("team")).Lease(-1): true,
		"/etcd/leases/7": false, "/app/etcd/leases/0000000000000007": false, "/etcd/leases/0000000000000000": false, "/": false,
	} {
		if IsLease(path) != want {
			t.Errorf("IsLease(%q) is not %t", path, want)
		}
	}
}
