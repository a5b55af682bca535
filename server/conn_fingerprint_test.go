package server

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/wire"
)

// searchingMachine records whether an applied entry contains needle.
type searchingMachine struct {
	consensus.Machine
	needle []byte
	found  *atomic.Bool
}

func (m searchingMachine) Apply(entries []consensus.Entry) {
	if slices.ContainsFunc(entries, func(e consensus.Entry) bool { return bytes.Contains(e.Cmd, m.needle) }) {
		m.found.Store(true)
	}
	m.Machine.Apply(entries)
}

func TestFingerprintComesFromServerNotClient(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		first, second := create("/a", bytes.Repeat([]byte("a"), 20_000)...), create("/a", bytes.Repeat([]byte("b"), 20_000)...)
		first.Idempotency.Key, second.Idempotency.Key = "key", "key"
		hash := state.RequestFingerprint(0, &first)
		var logged atomic.Bool
		s := startOne(t, func(c *Config) {
			openLog := c.OpenLog
			c.OpenLog = func(config consensus.Config, m consensus.Machine) (Log, error) {
				return openLog(config, searchingMachine{m, hash[:], &logged})
			}
		})
		p := open(t, s)
		p.ask(first)
		p.want("1 OK")
		if !logged.Load() {
			t.Error("the log lacks the write's fingerprint")
		}

		// Follow another request with what follows it in a command: an attempt and a fingerprint.
		second.Xid, second.Seq, second.Ack = 2, 2, 1
		frame, mark := wire.BeginFrame(nil)
		frame = append(frame, wire.AppendRequest(nil, &second)[4:]...)
		frame[4] += 3 // the length of the request's array; its first new field is the trace
		frame = wire.AppendBytes(wire.AppendUint(wire.AppendNil(frame), 1), hash[:])
		p.send(wire.EndFrame(frame, mark))
		p.want("2 KeyReused")
	})
}
