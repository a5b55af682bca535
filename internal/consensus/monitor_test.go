package consensus

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/service/problem"
)

// What the log says about the cluster. A story is what server 1 sees, second by second; the others are heard each second while
// they are up.
func TestWhatTheLogSaysOfTheCluster(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	timeout := &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT}
	type seen struct {
		seconds      int // a negative number: this server stands still for so long, and then sees the rest
		leader, term uint64
		up           []uint64 // other servers
	}
	for name, c := range map[string]struct {
		failure  error  // why there is no connection to those that are down
		servers  uint64 // 3 if not given
		observes bool   // server 1 does
		observer uint64 // the other one, if there is one
		rtts     map[uint64]float64
		stalled  bool // the disk of server 1
		story    []seen
		want     []string
	}{
		"an ordinary start and an election": {
			story: []seen{{2, 0, 0, []uint64{2, 3}}, {20, 3, 2, []uint64{3}}, {2, 0, 2, []uint64{2}}, {20, 2, 3, []uint64{2}}},
			want:  []string{"info: server 3 leads, term 2", "info: server 2 leads, term 3"},
		},
		"two of three die": {
			failure: refused,
			story:   []seen{{10, 3, 2, []uint64{2, 3}}, {41, 0, 2, nil}, {10, 2, 3, []uint64{2}}},
			want: []string{"info: server 3 leads, term 2", "error: no quorum: servers 2 and 3 do not answer; reads and writes are rejected",
				"info: quorum is back after 41 s", "info: server 2 leads, term 3"},
		},
		"two of three are stopped, their machines answer": {
			story: []seen{{10, 1, 2, []uint64{2, 3}}, {9, 0, 2, nil}},
			want:  []string{"info: server 1 leads, term 2", "error: no quorum: servers 2 and 3 do not answer; reads and writes are rejected"},
		},
		"three of five die": {
			failure: refused, servers: 5,
			story: []seen{{10, 3, 2, []uint64{2, 3}}, {9, 0, 2, []uint64{4}}},
			want:  []string{"info: server 3 leads, term 2", "error: no quorum: servers 2, 3 and 5 do not answer; reads and writes are rejected"},
		},
		"this server is cut off": {
			failure: timeout,
			story:   []seen{{10, 3, 2, []uint64{2, 3}}, {60, 0, 2, nil}, {10, 3, 2, []uint64{2, 3}}},
			want: []string{"info: server 3 leads, term 2",
				"error: no quorum: this server cannot reach servers 2 and 3, which may continue without it; it rejects reads and writes",
				"info: quorum is back after 60 s", "info: server 3 leads, term 2"},
		},
		"only the link to the leader fails": {
			failure: timeout, rtts: map[uint64]float64{2: 0.001},
			story: []seen{{10, 3, 2, []uint64{3}}, {5, 0, 2, nil}},
			want:  []string{"info: server 3 leads, term 2", "error: no quorum: this server cannot reach a leader; it rejects reads and writes"},
		},
		"the leader's disk hangs": {
			stalled: true,
			story:   []seen{{20, 1, 2, nil}},
			want:    []string{"info: server 1 leads, term 2"},
		},
		"the other one of two dies": {
			failure: refused, servers: 2,
			story: []seen{{10, 1, 2, []uint64{2}}, {9, 0, 2, nil}},
			want:  []string{"info: server 1 leads, term 2", "error: no quorum: server 2 does not answer; reads and writes are rejected"},
		},
		"all run and elect nobody": {
			story: []seen{{10, 3, 2, []uint64{2, 3}}, {30, 0, 2, []uint64{2, 3}}},
			want:  []string{"info: server 3 leads, term 2", "error: no leader although a majority of servers is reachable; reads and writes are rejected"},
		},
		"started alone, for long": {
			failure: refused,
			story:   []seen{{29, 0, 2, nil}, {1, 3, 3, []uint64{2, 3}}, {2, 0, 3, nil}},
			want:    []string{"info: server 3 leads, term 3"},
		},
		"started alone, for longer": {
			failure: refused,
			story:   []seen{{40, 0, 2, nil}},
			want:    []string{"error: no quorum: servers 2 and 3 do not answer; reads and writes are rejected"},
		},
		"the leader itself was stopped": {
			story: []seen{{10, 1, 2, []uint64{2, 3}}, {-60, 1, 2, nil}, {3, 1, 2, []uint64{2, 3}}},
			want:  []string{"info: server 1 leads, term 2"},
		},
		"one that follows dies and comes back": {
			failure: refused,
			story:   []seen{{10, 1, 2, []uint64{2, 3}}, {20, 1, 2, []uint64{2}}, {20, 1, 2, []uint64{2, 3}}},
			want:    []string{"info: server 1 leads, term 2", "warn: server 3 does not answer", "info: server 3 answers again after 21 s"},
		},
		"an observer dies": {
			failure: refused, observer: 4,
			story: []seen{{10, 1, 2, []uint64{2, 3, 4}}, {20, 1, 2, []uint64{2, 3}}},
			want:  []string{"info: server 1 leads, term 2", "warn: observer 4 does not answer"},
		},
		"an observer does not count for the quorum": {
			failure: refused, observer: 4,
			story: []seen{{10, 1, 2, []uint64{2, 3, 4}}, {9, 0, 2, []uint64{4}}},
			want:  []string{"info: server 1 leads, term 2", "error: no quorum: servers 2 and 3 do not answer; reads and writes are rejected"},
		},
		"an observer is left alone": {
			observes: true,
			story:    []seen{{10, 3, 2, []uint64{3}}, {9, 0, 2, nil}},
			want:     []string{"info: server 3 leads, term 2", "error: no quorum: this non-voting server cannot reach a leader; it rejects reads and writes"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			out := new(lines)
			m := newMonitor(zerolog.New(out), problem.New(zerolog.New(out)), 1)
			now, heard := m.since, map[uint64]time.Time{}
			for _, s := range c.story {
				if s.seconds < 0 {
					now = now.Add(time.Duration(-s.seconds) * time.Second)
				}
				for range s.seconds {
					others := map[uint64]string{}
					for id := uint64(2); id <= cmp.Or(c.servers, 3); id++ {
						others[id] = fmt.Sprintf("10.0.0.%d:7182", id)
					}
					observers := map[uint64]string{}
					if c.observer != 0 {
						observers[c.observer] = "10.1.0.1:7182"
					}
					m.observe(now, observation{s.leader, s.term, !c.observes, others, observers, func(id uint64) time.Time { return heard[id] }, func(id uint64) error {
						if slices.Contains(s.up, id) {
							return nil
						}
						return c.failure
					}, c.rtts, c.stalled})
					for _, id := range s.up {
						heard[id] = now.Add(time.Millisecond)
					}
					now = now.Add(time.Second)
				}
			}
			var got []string
			for line := range strings.Lines(out.String()) {
				var said struct{ Level, Message string }
				if err := json.Unmarshal([]byte(line), &said); err != nil {
					t.Fatal(err)
				}
				got = append(got, said.Level+": "+said.Message)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("the log says\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(c.want, "\n\t"))
			}
		})
	}
}

func TestMonitorNamesServersThatFailDuringAnOutage(t *testing.T) {
	problems := problem.New(zerolog.Nop())
	m := newMonitor(zerolog.Nop(), problems, 1)
	began := m.since
	s := observation{
		votes: true, others: map[uint64]string{2: "b:1", 3: "c:1"},
		heard:   func(uint64) time.Time { return began.Add(time.Second) },
		failure: func(uint64) error { return &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT} },
	}
	for elapsed := time.Second; elapsed < time.Minute; elapsed += time.Second {
		m.observe(began.Add(elapsed), s)
	}
	got := problems.Current()
	if len(got) != 3 || !strings.Contains(got[0].What, "cannot reach servers 2 and 3") || got[2].What != "server 3 does not answer" {
		t.Errorf("problems: %+v", got)
	}
}
