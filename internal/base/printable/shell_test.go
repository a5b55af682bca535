package printable

import "testing"

func TestShellWord(t *testing.T) {
	for s, want := range map[string]string{"/var/zk-1.d": "/var/zk-1.d", "": "''", "a b": "'a b'", "/$(x)/y": "'/$(x)/y'", "it's": `'it'\''s'`} {
		if got := ShellWord(s); got != want {
			t.Errorf("ShellWord(%q) = %s, want %s", s, got, want)
		}
	}
}
