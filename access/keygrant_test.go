package access

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

func TestKeyGrantSyntax(t *testing.T) {
	for line, want := range map[string]string{
		"r /etcd prefix=/app/":                "",
		"r /etcd prefix=":                     "",
		"cdrw /namespaces/a/etcd key=%20%25*": "",
		"r /etcd key=":                        "must be given as",
		"r /etcd key=%2":                      "two hex digits",
		"r /etcd key=%+1":                     "two hex digits",
		"r /etcd /app":                        "PERMISSIONS PATH",
		"r /etcd key=a key=b":                 "PERMISSIONS PATH",
		"r /app key=a":                        "holds no etcd keys",
		"r /namespaces/*/etcd key=a":          "holds no etcd keys",
	} {
		grants, err := ParseRole("r", line)
		if want == "" && (err != nil || grants[0].String() != line) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, %v; want error %q", line, grants, err, want)
		}
		if err := CheckPathRole("r", line); err == nil || err.Error() != `line 1: it must be "PERMISSIONS PATH"` {
			t.Errorf("%s: the rules below level 16 return %v", line, err)
		}
	}
}

func FuzzKeyGrant(f *testing.F) {
	f.Add("a b\u00a0%\xff", true)
	f.Add("prefix=%2", false)
	f.Fuzz(func(t *testing.T, key string, prefix bool) {
		g := Grant{Perms: Read, Pattern: "/etcd", Role: "r", Key: key, Prefix: prefix}
		if again, err := ParseRole("r", g.String()); err != nil || again[0] != g {
			t.Errorf("%+v round-trips to %+v, %v", g, again, err)
		}
		if g.ParseKeys(key) == nil && !g.NamesKeys() {
			t.Errorf("%q is accepted, but covers all of /etcd", key)
		}
	})
}

// TestKeyGrantModel compares key grants with their definition, on keys whose node names are
// prefixes of one another although the keys are not.
func TestKeyGrantModel(t *testing.T) {
	const alphabet = "\x00./0\xff"
	// Every gap between two grants contains one of the probes, which are longer than the granted keys.
	words, probes := []string{""}, []string{}
	for i := 0; len(words[i]) < 2; i++ {
		for j := range len(alphabet) {
			words = append(words, words[i]+alphabet[j:j+1])
		}
	}
	for _, word := range words {
		for _, suffix := range []string{"", "\x00", "\x01", "1"} {
			probes = append(probes, word+suffix)
		}
	}
	probes = probes[1:]
	granted := 0
	for seed := range uint64(4000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		word := func() string { return words[1+rng.IntN(1+rng.IntN(len(words)-1))] }
		c := &Caller{Identity: Identity{User: "u"}}
		for range 1 + rng.IntN(6) {
			c.grants = append(c.grants, Grant{Perms: Read, Pattern: "/etcd", Key: word(), Prefix: rng.IntN(3) > 0})
		}
		from, end := word(), words[rng.IntN(len(words))]
		all := true
		for _, key := range probes {
			want := slices.ContainsFunc(c.grants, func(g Grant) bool { return key == g.Key || g.Prefix && strings.HasPrefix(key, g.Key) })
			name := nodepath.EtcdName(key)
			if c.Allowed(Read, "/etcd/keys/"+name, nil) != want {
				t.Fatalf("seed %d: %v allow key %q: %t", seed, c.grants, key, !want)
			}
			if c.Allowed(Write, "/etcd/keys/"+name, nil) || c.Allowed(Read, "/etcd/leases/"+name, nil) || c.Allowed(Read, "/etcd2/keys/"+name, nil) {
				t.Fatalf("seed %d: %v allow more than reading key %q", seed, c.grants, key)
			}
			all = all && (want || key < from || end != "" && key >= end)
		}
		if end != "" && from >= end {
			continue
		}
		if c.GrantsKeys(Read, "/etcd", from, end) != all || c.GrantsKeys(Read, "/namespaces/a/etcd", from, end) {
			t.Fatalf("seed %d: %v cover [%q, %q): %t", seed, c.grants, from, end, !all)
		}
		if all {
			granted++
		}
	}
	if granted < 100 {
		t.Errorf("only %d ranges were granted", granted)
	}
}
