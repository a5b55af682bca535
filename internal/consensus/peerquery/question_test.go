package peerquery

import (
	"bytes"
	"maps"
	"reflect"
	"strings"
	"testing"
)

func TestQuestionsAndAnswersRoundTrip(t *testing.T) {
	q := Question{Replica: 1 << 60, Cluster: "c"}
	if got, err := DecodeQuestion(q.AppendTo(nil)); err != nil || got != q {
		t.Errorf("question %+v, %v", got, err)
	}
	for i := range 16 {
		a := Answer{Replica: 7, Cluster: strings.Repeat("x", ClusterNameMax), FirstStart: i&1 != 0, Final: i&2 != 0, HasRun: i&4 != 0, WaitsToJoin: i&8 != 0,
			Role: Role(i % 5)}
		if got, err := DecodeAnswer(a.AppendTo(nil)); err != nil || got != a {
			t.Errorf("answer %+v, %v", got, err)
		}
	}
	for _, b := range []string{"", "short", strings.Repeat("x", 600)} {
		if _, err := DecodeQuestion([]byte(b)); err == nil {
			t.Errorf("question of %d bytes accepted", len(b))
		}
		if _, err := DecodeAnswer([]byte(b)); err == nil {
			t.Errorf("answer of %d bytes accepted", len(b))
		}
	}
}

// A payload that is accepted as a question or an answer is written again as the same bytes.
func FuzzQuestion(f *testing.F) {
	f.Add(Question{Replica: 3, Cluster: "c"}.AppendTo(nil))
	for _, a := range []Answer{
		{}, {Replica: 1, Cluster: "c", FirstStart: true, Final: true}, {Replica: 2, Cluster: "other", HasRun: true, WaitsToJoin: true, Role: RoleRemoved},
	} {
		f.Add(a.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		if q, err := DecodeQuestion(payload); err == nil && !bytes.Equal(q.AppendTo(nil), payload) {
			t.Errorf("question %x came back as %x", payload, q.AppendTo(nil))
		}
		if a, err := DecodeAnswer(payload); err == nil && !bytes.Equal(a.AppendTo(nil), payload) {
			t.Errorf("answer %x came back as %x", payload, a.AppendTo(nil))
		}
	})
}

// An Info is written again with the same meaning, and a server whose list has other members never lets a first start go on.
func FuzzInfo(f *testing.F) {
	mine := map[uint64]string{1: "a:1", 2: "b:1"}
	other := map[uint64]string{1: "a:1", 2: "b:1", 3: "c:1"}
	for _, i := range []*Info{
		{RaftAddr: "b:1", Founders: mine, Stage: StageFound},
		{RaftAddr: "b:1", Founders: other, Dispute: &Dispute{Replica: 3, Founders: mine}, KnownAt: "a:1"},
	} {
		f.Add(i.Marshal())
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		i, err := DecodeInfo(payload)
		if err != nil {
			return
		}
		if again, err := DecodeInfo(i.Marshal()); err != nil || !reflect.DeepEqual(again, i) {
			t.Errorf("%q is %+v, which comes back as %+v, %v", payload, i, again, err)
		}
		view := Founding{Replica: 1, Members: mine, Stage: StageFound, Same: func(a, b string) bool { return a == b }}
		again, dispute := view.Compare(2, i)
		if again == "" && dispute == nil && len(i.Founders) > 0 && !maps.Equal(i.Founders, mine) {
			t.Errorf("%+v lets a first start go on", i)
		}
	})
}
