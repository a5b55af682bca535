package layout

import "testing"

func TestSplitSequence(t *testing.T) {
	for _, want := range []struct{ prefix, sequence string }{
		{"", ""}, {"a-123456789", ""}, {"0123456789a", ""}, {"", "0123456789"},
		{"a:", "0123456789"}, {"a/", "9876543210"}, {"é", "01234567890"},
	} {
		if prefix, sequence := SplitSequence(want.prefix + want.sequence); prefix != want.prefix || sequence != want.sequence {
			t.Errorf("got %q and %q, want %q", prefix, sequence, want)
		}
	}
}

func TestParseContender(t *testing.T) {
	for prefix, want := range map[string]Contender{
		"lock-": {}, "read-": {Shared: true},
		"_c_1-lock-": {Library: Curator}, "_c_1-latch-": {Library: CuratorLatch},
		"_c_1-__WRIT__": {Library: CuratorRW}, "_c_1-__READ__": {Library: CuratorRW, Shared: true},
		"1f__lock__": {Library: Kazoo}, "1f__rlock__": {Library: Kazoo, Shared: true},
	} {
		want.Prefix, want.Sequence = prefix, "0000000007"
		if got, ok := ParseContender(prefix + want.Sequence); !ok || got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	for _, name := range []string{"held", "lock-7", "block-0000000007", "0000000007"} {
		if _, ok := ParseContender(name); ok {
			t.Errorf("%s is a contender", name)
		}
	}
}

// An alias must never count as a contender, or a holder would be listed twice.
func FuzzParseContender(f *testing.F) {
	for _, name := range []string{"lock-0000000001", "read-9999999999", "candidate-0000000000", "a__lock__0000000002", "x--1-0000000003", "_c_1-lease-0000000004"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		c, ok := ParseContender(name)
		if ok && (c.Prefix+c.Sequence != name || IsAlias(name) || IsWriteLock(name) || IsCuratorLease(name) || IsKazooLease(name)) {
			t.Errorf("%q parses as %+v", name, c)
		}
		for _, library := range Libraries {
			alias := c.Alias(library)
			if _, contends := ParseContender(alias); contends || IsAlias(alias) != (alias != "") {
				t.Errorf("%q has the alias %q", name, alias)
			}
		}
	})
}
