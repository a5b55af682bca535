package drills

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

var (
	seeds    = flag.String("drills.seeds", "1-6", "the seeds to run, as N or FIRST-LAST")
	parallel = flag.Int("drills.parallel", runtime.GOMAXPROCS(0)+1, "how many seeds run at once")
)

const (
	stepsPerSeed = 16

	// patience bounds whatever must succeed. It allows for a busy machine.
	patience = 40 * time.Second
)

func TestMain(m *testing.M) {
	binaries.Prebuild("cmd/coxswain", "cmd/cox")
	defer binaries.Remove()
	m.Run()
}

func TestDrills(t *testing.T) {
	bounds := strings.SplitN(*seeds, "-", 2)
	first, err := strconv.ParseUint(bounds[0], 10, 32)
	last, lastErr := strconv.ParseUint(bounds[len(bounds)-1], 10, 32)
	if err != nil || lastErr != nil || last < first {
		t.Fatalf("-drills.seeds: want N or FIRST-LAST, not %q", *seeds)
	}
	// With t.Parallel, all seeds would start at once, run in random order and ignore -failfast.
	slots := make(chan struct{}, max(1, *parallel))
	var running sync.WaitGroup
	for seed := first; seed <= last; seed++ {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint(seed), func(t *testing.T) { newDrill(t, seed).run() })
		})
	}
	running.Wait()
}

// A drill is the run of one seed.
type drill struct {
	t      *testing.T
	random *rand.Rand
	dir    string // the working directory of all programs
	sites  [2]*site
	mirror *process // the latest cox mirror run
	names  int      // how many have been given out

	facts    []*fact
	diverged bool   // a failover, restore or recovery has separated the clusters' histories
	maySplit bool   // it may have left both writable
	advice   string // the message that is being followed

	fences      map[client.Zxid]bool
	everRevoked contents

	transcript strings.Builder
}

func newDrill(t *testing.T, seed uint64) *drill {
	d := &drill{t: t, random: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir(), fences: map[client.Zxid]bool{}, everRevoked: contents{}}
	d.writeFile("super-user", "root:"+password)
	d.writeFile("password", password)
	d.succeed(d.coxswain("tls", "init", ".", "--server", "1=127.0.0.1"))
	a, b := d.newSite("a"), d.newSite("b")
	a.other, b.other = b, a
	d.sites = [2]*site{a, b}
	for _, s := range d.sites {
		s.awaitServers()
		d.succeed(s.cox("access", "required"))
	}
	d.succeed(a.cox("create", root))
	a.observe()
	a.addUser()
	a.draw()
	a.delayJob()
	b.catchUp()
	a.backUp()
	b.backUp()
	return d
}

func (d *drill) run() {
	for range stepsPerSeed {
		d.step()
		d.check()
	}
	d.repairPair()
	d.t.Log(&d.transcript)
}

// step takes one action that is possible in the current state, chosen by weight.
func (d *drill) step() {
	var actions []func()
	for _, s := range d.sites {
		offer := func(weight int, possible bool, action func()) {
			for i := 0; possible && i < weight; i++ {
				actions = append(actions, action)
			}
		}
		up, several := s.up(), len(s.servers) > 1
		for _, change := range []func(){s.write, s.addUser, s.revoke} {
			offer(1, up, change)
			offer(4, up && s.writable(), change)
		}
		offer(2, up && s.writable(), s.draw)
		offer(2, up && s.writable(), s.delayJob)
		offer(3, up && s.other.up() && !s.writable() && s.other.writable(), s.failOverUnwatched)
		offer(2, up && s.writable(), s.restoreTwice)
		for _, command := range mirrorCommands {
			offer(1, up, func() { s.try(command) })
		}
		offer(3, up && !s.writable(), func() { s.try("promote --from") })
		offer(2, up && d.diverged, func() { s.try("promote --from") })
		offer(2, up && d.diverged, func() { s.try("reset --from --force") })
		offer(2, up && s.other.up(), s.interruptSwitch)
		offer(2, d.mirror.running(), d.stopMirror)

		offer(1, up, s.backUp)
		offer(1, true, s.restore)
		offer(3, s.lastID > machinesPerSite, s.restore)
		offer(1, several && len(s.intact()) > 0, s.recover)
		offer(1, up && len(s.intact()) == len(s.servers) && len(s.spare) > 0, s.addServer)
		offer(3, up && len(s.servers) == machinesPerSite, s.replaceServer)
		offer(1, up && several, func() { s.kill(pick(d, s.servers)) })
		offer(1, up, func() { s.kill(s.servers...) })
		offer(1, up, s.loseDisks)
		offer(2, up && several, s.loseDisks)
		offer(12, !up, s.repair)
	}
	pick(d, actions)()
}

// repairPair follows docs/standby.md to a working pair, and proves it with a switch-over.
func (d *drill) repairPair() {
	d.log("# back to a working pair")
	for _, s := range d.sites {
		s.repair()
	}
	d.check()
	kept := pick(d, d.sites[:])
	if !kept.writable() && kept.other.writable() {
		kept = kept.other
	}
	if !kept.operate("switch --from", false).ok {
		if !kept.writable() {
			d.succeed(kept.operate("promote --force --rehearsal", true))
		}
		d.succeed(kept.other.operate("reset --from --force --discard-failover", true))
	}
	kept.repeatRevocations()
	d.succeed(kept.other.operate("switch --from", false))
	if !kept.other.writable() {
		d.fail("D3: %s is read-only after a switch-over to it", kept.other.name)
	}
	kept.other.write()
	kept.other.draw()
	kept.catchUp()
	d.await(kept.other.live()[0].process, "the jobs are due (D6)", func() bool { return kept.other.checkJobs() == 0 })
}

func pick[T any](d *drill, from []T) T { return from[d.random.IntN(len(from))] }

func (d *drill) newName(prefix string) string {
	d.names++
	return fmt.Sprint(prefix, d.names)
}

func (d *drill) path(name string) string { return filepath.Join(d.dir, name) }

func (d *drill) writeFile(name, text string) {
	d.must(os.WriteFile(d.path(name), []byte(text), 0o600))
}

func (d *drill) log(format string, args ...any) { fmt.Fprintf(&d.transcript, format+"\n", args...) }

func (d *drill) fail(format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if d.advice != "" {
		message += fmt.Sprintf("; D4: this followed the advice %q", d.advice)
	}
	d.t.Fatalf("%s: %s\n%s", d.t.Name(), message, &d.transcript)
}

func (d *drill) must(err error) {
	if err != nil {
		d.fail("%v", err)
	}
}

func (d *drill) succeed(r result) {
	if !r.ok {
		d.fail("D3: a documented step fails: %s", r.output)
	}
}

// await waits for something that p must bring about.
func (d *drill) await(p *process, what string, done func() bool) {
	deadline := time.Now().Add(patience)
	d.must(testkit.Wait(d.t.Context(), func() bool {
		hopeless := !p.running() || time.Now().After(deadline)
		if done() {
			return true
		}
		if hopeless {
			d.report(p)
			d.fail("D3: gave up waiting until %s", what)
		}
		return false
	}))
}
