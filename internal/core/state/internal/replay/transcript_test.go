package replay

import (
	"fmt"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A checksum gains one of these digits per entriesPerDigit entries, which locates the first difference.
// It ends with the whole hash.
const (
	digits          = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	entriesPerDigit = 4
)

// variable matches the paths, numbers and filler in a message. Only the checksum covers those.
var variable = regexp.MustCompile(`\B/[\w/.~%-]+|0x[0-9a-f]+|\b[0-9a-f]{16}\b|-?[0-9]+|xxx+`)

// A transcript hashes what a scenario does at one level, and compares that with the recording.
type transcript struct {
	t        *testing.T
	level    state.Level
	recorded string
	messages map[string]bool
	seen     map[string]bool // messages with their variable parts

	hash     *xxhash.Digest
	buffer   []byte
	checksum []byte
	entries  []outcome
}

// An outcome summarizes an entry for a failure message.
type outcome struct {
	what   string
	code   wire.Code
	detail string
}

func (o outcome) String() string {
	return fmt.Sprintf("%.100s: %s %.300q", o.what, o.code.Name(), o.detail)
}

func (tr *transcript) numbers(all ...int64) {
	tr.buffer = tr.buffer[:0]
	for _, n := range all {
		tr.buffer = wire.AppendInt(tr.buffer, n)
	}
	tr.hash.Write(tr.buffer)
}

func (tr *transcript) flag(set bool) {
	if set {
		tr.numbers(1)
	}
}

func (tr *transcript) message(text string) {
	tr.hash.WriteString(text)
	if !tr.seen[text] && strings.Contains(text, " ") {
		tr.seen[text] = true
		tr.messages[variable.ReplaceAllString(text, "_")] = true
	}
}

func (tr *transcript) node(path string, stat znode.Stat) {
	tr.buffer = wire.AppendStat(append(tr.buffer[:0], path...), &stat)
	tr.hash.Write(tr.buffer)
}

// effect hashes e, and notes a refusal in o.
func (tr *transcript) effect(e *state.Effect, o *outcome) {
	tr.numbers(int64(e.Kind), int64(e.Code), int64(e.Zxid), int64(e.Session), int64(e.Server), int64(e.Boot),
		int64(e.Attempt), int64(e.Previous), e.TimeoutMS, int64(e.Last), int64(e.Number))
	tr.flag(e.Replayed)
	tr.flag(e.Replaced != nil)
	tr.hash.Write(e.Reply)
	for _, c := range e.Changes {
		tr.numbers(int64(c.Type))
		tr.hash.WriteString(c.Path)
	}
	for _, result := range e.Results {
		tr.node(result.Path, result.Stat)
	}
	if e.Failed != nil {
		tr.numbers(int64(e.Failed.Index), e.Failed.Actual)
		tr.hash.WriteString(e.Failed.Path)
	}
	if e.Etcd != nil {
		tr.etcdResult(e.Etcd)
	}
	code, failure := e.Rejection()
	detail := failure.Detail
	tr.message(detail)
	tr.message(e.Detail)
	if code == wire.CodeOK {
		code, detail = e.Code, e.Detail
	}
	o.code, o.detail = code, detail
}

func (tr *transcript) etcdResult(r *kv.Result) {
	tr.numbers(int64(r.Revision), r.Count, r.TTL, r.Remaining)
	tr.flag(r.Succeeded)
	for _, n := range r.Nodes {
		tr.node(n.Path(), n.Stat())
	}
	for i := range r.Results {
		tr.etcdResult(&r.Results[i])
	}
}

// endEntry hashes the state after an entry, and reports the scenario's first difference.
func (tr *transcript) endEntry(s *state.State, o outcome) {
	tr.numbers(int64(s.Digest()), s.Footprint())
	tr.entries = append(tr.entries, o)
	if state.Level(*trace) == tr.level {
		fmt.Printf("%s %v %016x\n", position(), o, tr.hash.Sum64())
	}
	if len(tr.entries)%entriesPerDigit != 0 {
		return
	}
	i := len(tr.checksum)
	tr.checksum = append(tr.checksum, digits[tr.hash.Sum64()%uint64(len(digits))])
	if i < len(tr.recorded) && tr.checksum[i] != tr.recorded[i] && !tr.t.Failed() {
		var latest strings.Builder
		for _, o := range tr.entries[len(tr.entries)-entriesPerDigit:] {
			fmt.Fprintf(&latest, "\n%v", o)
		}
		tr.t.Errorf("level %d: a result or digest first differs in these entries, up to %s:%s", tr.level, position(), &latest)
	}
}

func (tr *transcript) finish() string { return fmt.Sprintf("%s.%016x", tr.checksum, tr.hash.Sum64()) }

// position returns the line of the scenario that is running.
func position() string {
	for depth := 1; ; depth++ {
		_, path, line, _ := runtime.Caller(depth)
		if file := filepath.Base(path); file != "transcript_test.go" && file != "run_test.go" {
			return fmt.Sprint(file, ":", line)
		}
	}
}
