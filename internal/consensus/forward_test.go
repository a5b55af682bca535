package consensus

import (
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"
)

func TestOnlyWantedProposalsAreForwarded(t *testing.T) {
	const self, leader, open, closed, resent = 1, 2, 7, 8, 9
	l := newLog(Config{ReplicaID: self, Revise: func(cmd []byte, resend bool) []byte {
		if string(cmd) == "abandoned" || string(cmd) == "once" && resend {
			return []byte("revised")
		}
		return nil
	}}, nil)
	defer l.cancel()
	l.leadership.set(leader, 1)
	l.submitter.submissions.await(open)
	l.submitter.submissions.await(resent)
	l.submitter.submissions.markResent(resent)
	for name, c := range map[string]struct {
		to   uint64
		from origin
		cmd  string
		want bool
	}{
		"wanted":             {leader, origin{self, 1, open}, "write", true},
		"former leader":      {3, origin{self, 1, open}, "write", false},
		"failed Submit":      {leader, origin{self, 1, closed}, "write", false},
		"revised since":      {leader, origin{self, 1, open}, "abandoned", false},
		"first attempt":      {leader, origin{self, 1, open}, "once", true},
		"second attempt":     {leader, origin{self, 1, resent}, "once", false},
		"of another replica": {leader, origin{3, 1, open}, "write", false},
	} {
		e := raftpb.Entry{Type: raftpb.EncodedEntry, Cmd: appendEntry(make([]byte, encodingBytes), c.from, []byte(c.cmd))}
		if got := l.submitter.mayForward(c.to, &e); got != c.want {
			t.Errorf("%s: forwarded = %t", name, got)
		}
	}
}
