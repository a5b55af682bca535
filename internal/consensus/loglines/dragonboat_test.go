package loglines

import (
	"bytes"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"
)

// output collects log lines.
type output struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

func TestDragonboatsLinesReachTheLoggerAttachedLast(t *testing.T) {
	r := newReceiver()
	logger := newPackageLogger(r, "transport")
	logger.Warningf("deployment id does not match, nobody listens")
	first, second := new(output), new(output)
	detachFirst := r.attach(zerolog.New(first).Level(zerolog.InfoLevel))
	detachSecond := r.attach(zerolog.New(second).Level(zerolog.InfoLevel))
	for i := range 20 {
		logger.Warningf("deployment id does not match, dropped %d", i)
	}
	logger.Infof("about itself")
	logger.Debugf("per message")
	detachSecond()
	logger.Errorf("dropped an invalid snapshot %s", "of a peer")
	if n := strings.Count(second.String(), "does not match, dropped"); n != linesPerWindow || strings.Contains(second.String(), "about itself") {
		t.Errorf("the log opened last has\n%s", second)
	}
	if got := first.String(); strings.Contains(got, "does not match") || !strings.Contains(got, `"from":"dragonboat/transport","message":"dropped an invalid snapshot of a peer"`) {
		t.Errorf("the log opened first has\n%s", got)
	}
	func() {
		defer func() {
			if p := recover(); p != "cannot read 7" {
				t.Errorf("Panicf panicked with %v", p)
			}
		}()
		logger.Panicf("cannot read %d", 7)
	}()
	if got := first.String(); !strings.Contains(got, "cannot read 7") || !strings.Contains(got, "check the disk") {
		t.Errorf("Panicf wrote\n%s", got)
	}
	detachFirst()
	logger.Warningf("deployment id does not match, nobody listens")
}

// stuck is a writer whose reader has stopped reading.
type stuck chan struct{}

func (s stuck) Write(b []byte) (int, error) {
	s <- struct{}{}
	<-s
	return len(b), nil
}

// Only the goroutine that writes a line waits for its writer: no lock is held meanwhile.
func TestALoggerThatBlocksHoldsUpNobodyElse(t *testing.T) {
	r := newReceiver()
	logger := newPackageLogger(r, "transport")
	writer, next := make(stuck), new(output)
	defer r.attach(zerolog.New(writer))()
	var waiting sync.WaitGroup
	waiting.Go(func() { logger.Warningf(transportFaults[0]) })
	<-writer
	detach := r.attach(zerolog.New(next))
	logger.Warningf(transportFaults[0])
	detach()
	if !strings.Contains(next.String(), transportFaults[0]) {
		t.Errorf("the next log has %q", next.String())
	}
	writer <- struct{}{}
	waiting.Wait()
}

// Each election makes some twenty of these, also at a healthy start.
func TestStepsOfAnElectionAreNoWarnings(t *testing.T) {
	for _, c := range []struct {
		pkg, format string
		want        zerolog.Level
	}{
		{"raft", "%s became PreVote candidate", zerolog.DebugLevel},
		{"raft", "%s dropped ReadIndex, not ready", zerolog.DebugLevel},
		{"raft", "%s has lost quorum", zerolog.DebugLevel},
		{"transport", "%s became unreachable, affected %d nodes", zerolog.DebugLevel},
		{"transport", "deployment id does not match %d vs %d, message dropped", zerolog.WarnLevel},
		{"dragonboat", "dropped an incoming message", zerolog.DebugLevel},
		{"dragonboat", "failed to remove shard %s", zerolog.WarnLevel},
		{"rsm", "%s failed to load %s, %v", zerolog.WarnLevel},
		{"tan", "anything", zerolog.WarnLevel},
	} {
		if got := (&packageLogger{pkg: c.pkg}).level(c.format); got != c.want {
			t.Errorf("%s: %q is written at level %v, want %v", c.pkg, c.format, got, c.want)
		}
	}
}

func TestAPanicIsLoggedWithARemedy(t *testing.T) {
	for text, want := range map[string]string{
		"invalid commitTo index 7, lastIndex() 3": "do not start it again, " + replaceServer,
		"input/output error":                      "check the disk",
	} {
		if got := remedy(text); !strings.Contains(got, want) {
			t.Errorf("%s: %s", text, got)
		}
	}
}
