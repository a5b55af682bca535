package transport

import (
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
)

// No replica can claim the address of another one.
func TestTheAddressOfAReplicaIsLearntWhenItHasAnsweredThere(t *testing.T) {
	replicaAt := func(id uint64) string {
		tr, _ := bareTransport(t, listen(t), nil, id, nil, func(peerquery.Question) peerquery.Answer { return peerquery.Answer{Replica: id} })
		return tr.cfg.Listener.Addr().String()
	}
	two, three := replicaAt(2), replicaAt(3)
	to, in := bareTransport(t, listen(t), nil, 1, nil, nil)
	from, _ := bareTransport(t, listen(t), nil, 9, nil, nil)
	conn, err := from.GetConnection(t.Context(), to.cfg.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	// says sends one message and returns the address that came with it.
	says := func(id uint64, addr string) string {
		t.Helper()
		m := message(raftpb.Heartbeat, "")
		m.From = id
		sendBatch(t, conn, addr, m)
		return (<-in.batches).SourceAddress
	}
	idle := func() bool {
		to.mu.Lock()
		defer to.mu.Unlock()
		return len(to.asking) == 0
	}
	silent := listen(t) // closes connections without an answer
	go func() {
		for c, err := silent.Accept(); err == nil; c, err = silent.Accept() {
			c.Close()
		}
	}()
	for _, lie := range []string{three, silent.Addr().String(), "nonsense", ""} {
		for range 2 {
			if got := says(2, lie); got != "" {
				t.Errorf("replica 2 is believed to be at %q", got)
			}
			waitFor(t, "the question to be over", idle)
		}
	}
	if got := says(2, two); got != "" {
		t.Errorf("believed before it was asked: %q", got)
	}
	waitFor(t, "the answer", func() bool { return to.filter.knows(2) })
	if got := says(2, two); got != two {
		t.Errorf("replica 2 is not believed to be at %s, where it has answered", two)
	}
	if got := says(2, three); got != "" {
		t.Errorf("replica 2 is believed to have moved to %q", got)
	}
}
