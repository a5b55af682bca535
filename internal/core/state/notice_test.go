package state

import (
	"encoding/hex"
	"testing"

	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

func noticeEntry(n Notice) []byte {
	var b Batch
	b.Notice(n)
	return b.Entry(nil, Header{Server: 2, Boot: 3})
}

func TestNoticeHasNoEffect(t *testing.T) {
	want := Notice{Number: 7, Queued: true, Rank: 5}
	entry := noticeEntry(want)
	if got := hex.EncodeToString(entry); got != "96010203000001940007c305" {
		t.Errorf("the format has changed: %s", got)
	}
	if got, ok := NoticeOf(entry); !ok || got != want {
		t.Errorf("NoticeOf = %+v, %t", got, ok)
	}
	for level := feature.First; level <= LevelNewest; level++ {
		r := newReplicaAt(t, level)
		before := r.s.Digest()
		if _, commands := r.s.Begin(entry); commands != 1 || len(r.s.Step()) > 0 || r.s.Digest() != before {
			t.Errorf("level %d: the notice has an effect", level)
		}
	}
}

func FuzzNoticeOf(f *testing.F) {
	f.Add(noticeEntry(Notice{Number: 1, Queued: true}))
	f.Add(new(Batch).Entry(nil, Header{}))
	f.Fuzz(func(t *testing.T, entry []byte) {
		if n, ok := NoticeOf(entry); ok {
			if again, ok := NoticeOf(noticeEntry(n)); !ok || again != n {
				t.Errorf("%+v is decoded as %+v", n, again)
			}
		}
	})
}
