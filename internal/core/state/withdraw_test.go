package state

import (
	"bytes"
	"testing"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestReviseKeepsOtherCommands(t *testing.T) {
	r := newReplica(t)
	id := r.open(10_000)
	entry := r.entry(func(b *Batch) {
		b.Write(id, 0, wire.CodeOK, request(wire.Create, 1, create("/withdrawn", znode.ModePersistent)))
		b.Write(id, 0, wire.CodeOK, request(wire.Create, 1, create("/refused", znode.ModePersistent)))
		b.Write(id, 0, wire.CodeOK, request(wire.Create, 2, create("/kept", znode.ModePersistent)))
	})
	fates := []Fate{Withdrawn, Refused}
	revised := Revise(entry, fates)
	if again := Revise(revised, fates); again != nil || HeaderOf(revised) != HeaderOf(entry) {
		t.Errorf("revising again gives %x, and the header is %+v", again, HeaderOf(revised))
	}
	if bytes.Contains(revised, []byte("/refused")) {
		t.Error("the refused write keeps its body")
	}
	r.s.Begin(revised)
	for i, want := range []int{0, 1, 2} {
		if effects := r.s.Step(); len(effects) != want {
			t.Errorf("command %d has effects %+v", i, effects)
		}
	}
	if tree := r.s.Tree(); tree.Get("/withdrawn") != nil || tree.Get("/refused") != nil || tree.Get("/kept") == nil {
		t.Error("want only /kept")
	}
}
