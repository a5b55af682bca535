package peerquery

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// clusterModel is a cluster whose level rises while its members come, go, and run different releases. There are no elections: whoever has
// the whole log may append to it.
type clusterModel struct {
	rng     *rand.Rand
	log     []uint64 // for each entry the level to which it raises, or 0
	servers []*serverModel
	risen   int
}

type serverModel struct {
	Levels
	running, member bool
	has             int         // how much of the log it has, and has applied
	links           map[int]int // for which level this server was marked when it connected to another
	checked         uint64      // every member has said that it knows this level, as an operator has asked for it
}

// start runs a release that knows levels up to newest; 0 is one without levels, which refuses any marked directory.
func (c *clusterModel) start(s *serverModel, newest uint64) {
	if s.running || s.Marked > max(newest, 1) {
		return
	}
	s.running, s.Newest = true, newest
	s.checked, s.links = 0, map[int]int{}
}

func (c *clusterModel) stop(i int) {
	c.servers[i].running = false
	for _, s := range c.servers {
		delete(s.links, i)
	}
}

// reaches sends a message, and reports whether it has reached the other server's log.
func (c *clusterModel) reaches(from, to int) bool {
	a, b := c.servers[from], c.servers[to]
	if from == to || !a.running || !b.running || !b.member {
		return false
	}
	if level, connected := a.links[to]; !connected || a.Newest > 0 && uint64(level) != a.Marked {
		if a.Newest > 0 && !a.MaySend(b.Newest) {
			delete(a.links, to)
			return false
		}
		a.links[to] = int(a.Marked)
	}
	if b.Newest > 0 {
		mark, accept := b.Receive(uint64(a.links[to]))
		if !accept {
			delete(a.links, to)
			return false
		}
		b.Marked = mark
	}
	return true
}

// catchUp makes a server apply the log up to an index.
func (c *clusterModel) catchUp(s *serverModel, upTo int) error {
	for ; s.has < upTo; s.has++ {
		if level := c.log[s.has]; level > 0 {
			if level > s.Newest || level > s.Marked {
				return fmt.Errorf("a server that knows levels up to %d, marked for %d, applies level %d", s.Newest, s.Marked, level)
			}
			s.State = max(s.State, level)
		}
	}
	return nil
}

func (c *clusterModel) step() error {
	i, j := c.rng.IntN(len(c.servers)), c.rng.IntN(len(c.servers))
	a, b := c.servers[i], c.servers[j]
	switch c.rng.IntN(12) {
	case 0:
		c.stop(i)
	case 1, 2:
		c.start(a, []uint64{0, 2, 3}[c.rng.IntN(3)])
	case 3: // added by b; only servers with levels ask for them
		if b.running && b.member && a.running && !a.member && (b.Newest == 0 || b.MaySend(a.Newest)) {
			a.member = true
		}
	case 4:
		if a.has < len(c.log) { // the log must not be lost with it
			a.member = false
		}
	case 5: // an operator asks for a level; between the answers of the members and what follows anything may happen
		level := 2 + c.rng.Uint64N(2)
		for k, s := range c.servers {
			if s.member && c.rng.IntN(4) > 0 { // he has upgraded most of them
				c.stop(k)
				c.start(s, 3)
			}
			if s.member && (!s.running || s.Newest < level) {
				return nil
			}
		}
		if a.member {
			a.checked = level
		}
	case 6:
		if a.running && a.member && a.checked > a.State {
			a.Marked = max(a.Marked, a.checked)
			if b.has == len(c.log) && (i == j || c.reaches(i, j)) && b.State < a.checked {
				c.log = append(c.log, a.checked)
				c.risen++
				return c.catchUp(b, len(c.log))
			}
		}
	default:
		if a.member && a.has >= b.has && c.reaches(i, j) {
			return c.catchUp(b, b.has+c.rng.IntN(a.has-b.has+1))
		}
	}
	return nil
}

// TestNoServerAppliesALevelThatItDoesNotKnow also shows that no server stays cut off: when all run the newest release, each gets the log.
func TestNoServerAppliesALevelThatItDoesNotKnow(t *testing.T) {
	risen := 0
	for seed := range uint64(3000) {
		c := &clusterModel{rng: rand.New(rand.NewPCG(seed, 0)), log: make([]uint64, 3)}
		for i := range 5 {
			s := &serverModel{Levels: Levels{Marked: 1, State: 1}, member: i < 3}
			if s.member {
				s.has = len(c.log)
			}
			c.servers = append(c.servers, s)
		}
		for range 300 {
			if err := c.step(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		whole := 0
		for i, s := range c.servers {
			c.stop(i)
			c.start(s, 3)
			if s.member && s.has == len(c.log) {
				whole = i
			}
		}
		for i, s := range c.servers {
			if s.member && s.has < len(c.log) && !c.reaches(whole, i) {
				t.Fatalf("seed %d: server %d %+v gets nothing from server %d %+v", seed, i, s, whole, c.servers[whole])
			}
		}
		risen += c.risen
	}
	if risen < 1000 {
		t.Errorf("the level has risen only %d times", risen)
	}
}
