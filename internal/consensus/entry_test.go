package consensus

import (
	"bytes"
	"testing"
)

func TestEntriesRoundTrip(t *testing.T) {
	want := origin{replica: 3, boot: 1 << 40, seq: 77}
	b := appendEntry(nil, want, []byte("cmd"))
	if o, cmd, ok := splitEntry(b); !ok || o != want || string(cmd) != "cmd" {
		t.Errorf("%+v %q %v", o, cmd, ok)
	}
	for _, foreign := range [][]byte{nil, {2}, {1}, {1, 3, 0x80}, []byte("other")} {
		if _, _, ok := splitEntry(foreign); ok {
			t.Errorf("%x was taken for an entry", foreign)
		}
	}
}

// What is taken for an entry of the log gives the same origin and command when it is written again.
func FuzzEntry(f *testing.F) {
	f.Add(appendEntry(nil, origin{replica: 3, boot: 1 << 40, seq: 77}, []byte("cmd")))
	f.Add(appendEntry(nil, origin{}, nil))
	f.Add([]byte{entryFormat, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01, 1, 1})
	f.Add([]byte{entryFormat, 0x80, 0x00, 1, 1})
	f.Add([]byte{2})
	f.Fuzz(func(t *testing.T, b []byte) {
		o, cmd, ok := splitEntry(b)
		if !ok {
			return
		}
		if again, cmdAgain, ok := splitEntry(appendEntry(nil, o, cmd)); !ok || again != o || !bytes.Equal(cmdAgain, cmd) {
			t.Errorf("%x is %+v %x, which comes back as %+v %x, %v", b, o, cmd, again, cmdAgain, ok)
		}
	})
}
