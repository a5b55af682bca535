package migration

import (
	"reflect"
	"testing"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// FuzzCommands applies any sequence of commands, and checks that commands and states round-trip.
func FuzzCommands(f *testing.F) {
	var seed []byte
	for i, c := range []Command{
		{Op: Begin, ID: 9, Members: []Member{{ID: 1, Voter: true}}},
		{Op: Report, Member: 1, Condition: Active},
		{Op: Follow, ID: 7, Member: 1, Epoch: 3},
		{Op: Copy, Follower: 7, Zxid: 5, CaughtUpMS: 6, Deleted: []string{"/b"}, Nodes: []znode.Record{{Path: "/a"}}, Sessions: []Session{{1, 4000}}},
	} {
		c.Version = uint64(i)
		seed = c.AppendTo(seed)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		var s State
		d := wire.NewDecoder(data)
		for c := DecodeCommand(&d); d.Err() == nil; c = DecodeCommand(&d) {
			if again := DecodeCommand(new(wire.NewDecoder(c.AppendTo(nil)))); !reflect.DeepEqual(again, c) {
				t.Fatalf("%+v became %+v", c, again)
			}
			if s.Check(c) == nil {
				s = s.Next(c, 8)
			}
			if again := DecodeState(new(wire.NewDecoder(s.AppendTo(nil)))); len(s.Members) > 0 && !reflect.DeepEqual(again, s) {
				t.Fatalf("%+v became %+v", s, again)
			}
			if !s.Phase.Serves() && s.NextStep() == "" {
				t.Fatalf("no next step in %+v", s)
			}
		}
	})
}
