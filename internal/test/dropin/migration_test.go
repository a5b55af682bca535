//go:build interop

package dropin

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/coxswain-io/coxswain/internal/core/migration"
)

var switches = flag.Int("dropin.switches", 4, "switches and hand-backs for each ensemble in TestMigrationMatrix")

// move follows the runbook in docs/migration.md.
type move struct {
	*ensemble
	source      *machine
	first, last []*machine // stopped before and after the source
	follow      *job
}

// newMove starts a new cluster beside the ensemble.
func (e *ensemble) newMove(source *machine) *move {
	others := slices.DeleteFunc(slices.Clone(e.machines), func(m *machine) bool { return m == source })
	for _, m := range e.machines {
		if m.server != nil {
			m.server.stop(os.Kill)
		}
		e.ok(os.RemoveAll(m.dataDir()))
	}
	for _, m := range e.machines {
		m.startServer()
	}
	for _, m := range e.machines {
		if m.id > e.voters {
			e.run(*binary, "members", "add", "--data-dir", source.dataDir(), "--observer", fmt.Sprint(m.id, "=", m.raftAddr))
		}
		m.awaitPhase(migration.Waiting)
	}
	return &move{ensemble: e, source: source, first: others[:(e.voters-1)/2], last: others[(e.voters-1)/2:]}
}

func (m *machine) awaitPhase(phase migration.Phase) {
	m.Helper()
	m.awaitState("phase "+string(phase), func(s *migration.State) bool { return s.Phase == phase })
}

// retire tries again after a refusal, as an operator would.
func (m *machine) retire() {
	m.awaitState("retire to succeed", func(s *migration.State) bool {
		if !s.Allows(migration.Retire, uint64(m.id)) {
			return false
		}
		j := m.operate("retire")
		<-j.exited
		return j.ProcessState.Success()
	})
}

func (m *machine) stopRetired(signal os.Signal) {
	m.show("# stop ZooKeeper")
	m.zooKeeper.stop(signal)
	m.awaitState("the member to be fenced", func(s *migration.State) bool { return s.Member(uint64(m.id)).Gone() })
}

func retireAndStop(machines []*machine) {
	for _, m := range machines {
		m.retire()
		m.stopRetired(syscall.SIGTERM)
	}
}

// arm runs the steps up to retiring the source.
func (v *move) arm() {
	v.follow = v.source.operate("follow")
	v.follow.awaitOutput("Phase: ")
	retireAndStop(v.first)
	v.follow.awaitOutput("Phase: armed")
	v.source.retire()
}

func (v *move) takeOver(signal os.Signal) {
	v.arm()
	v.source.stopRetired(signal)
	v.follow.awaitExit(0, "has taken over")
}

func operateAll(machines []*machine, command string) (jobs []*job) {
	for _, m := range machines {
		jobs = append(jobs, m.operate(command))
	}
	return jobs
}

// returnBy runs abort or hand-back everywhere, and starts ZooKeeper.
func (e *ensemble) returnBy(command string) {
	for i, j := range operateAll(e.machines, command) {
		if j.awaitExit(0, "can be started"); !e.machines[i].zooKeeper.running() {
			e.machines[i].startZooKeeper()
		}
	}
	e.leader()
}

// freeze does what the last hand-back command to start does, so that a test can hold that phase.
func (v *move) freeze() {
	v.source.awaitState("the freeze", func(s *migration.State) bool {
		c := migration.Command{ID: 1, Op: migration.Freeze, Version: s.Version}
		return v.source.control(http.MethodPost, "command", c.AppendTo(nil), new(string)) && s.Phase == migration.Frozen
	})
}

func (v *move) roundTrip(signal os.Signal, verify func(string)) {
	v.takeOver(signal)
	retireAndStop(v.last)
	verify("the switch")
	v.returnBy("hand-back")
	verify("the hand-back")
}

// TestInteropMigration is also make migration-demo.
func TestInteropMigration(t *testing.T) {
	e := newEnsemble(t, layout{voters: 3})
	verify, source := e.startClients(), e.leader()
	source.operate("check", source.flags...).awaitExit(0, "session timeouts is "+clientTimeout.String())
	v := e.newMove(source)
	source.operate("retire").awaitExit(1, "Do not stop this member")
	v.roundTrip(syscall.SIGTERM, verify)
}

// TestMigrationMatrix varies the source's role and how it is stopped. The same sessions live
// through all switches of an ensemble.
func TestMigrationMatrix(t *testing.T) {
	for name, shape := range map[string]layout{
		"3.8-standalone":      {voters: 1},
		"3.8-five-namespaces": {voters: 5, namespaces: true},
		"3.8-observer":        {voters: 3, observers: 1},
		"3.9-log-dir":         {voters: 3, maven: true, logDir: true},
		"3.9-sasl-tls":        {voters: 3, maven: true, secured: true},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEnsemble(t, shape)
			verify := e.startClients()
			for i := range *switches {
				source := e.machines[(e.leader().id-1+i)%e.voters]
				e.newMove(source).roundTrip([]os.Signal{syscall.SIGTERM, os.Kill}[i%2], verify)
			}
		})
	}
}

func restartServers(machines ...*machine) {
	for _, m := range machines {
		m.server.stop(os.Kill)
	}
	for _, m := range machines {
		m.startServer()
	}
	for _, m := range machines {
		m.awaitState("the server", func(*migration.State) bool { return true })
	}
}

// restartCommand kills a coxswain zookeeper command on the source and runs it again.
func (v *move) restartCommand(command *job) *job {
	command.stop(os.Kill)
	return v.source.operate(command.Args[len(v.source.prefix)+2])
}

// superviseZooKeeper kills and restarts a member, which must exit again if it is retired.
func (m *machine) superviseZooKeeper() {
	myid, err := os.ReadFile(m.file(m.path("myid")))
	m.ok(err)
	m.zooKeeper.stop(os.Kill)
	if m.startZooKeeper(); strings.HasPrefix(string(myid), "retired") {
		m.zooKeeper.awaitExit(2, "is not a number")
	}
}

// TestMigrationKills kills one kind of participant in every phase, and resumes.
func TestMigrationKills(t *testing.T) {
	e := newEnsemble(t, layout{voters: 3, nodes: 10_000})
	verify := e.startGoClient()
	for name, kill := range map[string]func(*move){
		"the commands":         nil,
		"the source's server":  func(v *move) { restartServers(v.source) },
		"the other servers":    func(v *move) { restartServers(v.first[0], v.last[0]) },
		"the source":           func(v *move) { v.source.superviseZooKeeper() },
		"the remaining member": func(v *move) { v.last[0].superviseZooKeeper() },
	} {
		v := e.newMove(e.leader())
		v.roundTripWith(func(phase string, command *job) *job {
			t.Logf("killing %s in phase %s", name, phase)
			if kill != nil {
				kill(v)
			} else if command != nil {
				return v.restartCommand(command)
			}
			return command
		})
		verify("killing " + name + " in every phase")
	}
}

// roundTripWith calls fault in each phase with the source's command, which fault may replace.
// Suspending that command holds the phases that would otherwise pass at once.
func (v *move) roundTripWith(fault func(phase string, command *job) *job) {
	suspended := func(phase string, command *job, enter func()) *job {
		v.ok(command.Process.Signal(syscall.SIGSTOP))
		enter()
		command = fault(phase, command)
		v.ok(command.Process.Signal(syscall.SIGCONT))
		return command
	}
	fault("waiting", nil)
	follow := v.source.operate("follow")
	v.source.awaitState("the first part", func(s *migration.State) bool { return s.Parts > 0 })
	follow = suspended("copying", follow, func() {})
	v.source.awaitPhase(migration.Following)
	follow = fault("following", follow)
	v.leader()
	retireAndStop(v.first)
	v.source.awaitPhase(migration.Armed)
	follow = fault("armed", follow)
	v.await("ZooKeeper's quorum", func() bool { return v.source.mode() != "" && v.last[0].mode() != "" })
	v.source.retire()
	suspended("switching", follow, func() { v.source.stopRetired(os.Kill) }).awaitExit(0, "has taken over")
	retireAndStop(v.last)

	back := v.source.operate("hand-back")
	back.awaitOutput("Still serving")
	back = fault("serving", back)
	v.freeze()
	back = fault("frozen", back)
	back.awaitOutput("Waiting for the snapshot")
	suspended("handed-back", back, func() {
		for _, j := range operateAll(slices.Concat(v.first, v.last), "hand-back") {
			j.awaitExit(0, "can be started")
		}
	}).awaitExit(0, "can be started")
	v.returnBy("hand-back")
}

func TestMigrationAborts(t *testing.T) {
	e := newEnsemble(t, layout{voters: 3})
	verify := e.startGoClient()

	v := e.newMove(e.leader())
	v.arm()
	e.returnBy("abort")
	v.follow.awaitExit(1, "aborted")
	verify("an abort while armed")

	v = e.newMove(e.leader())
	v.arm()
	v.follow.stop(os.Kill)
	v.source.stopRetired(os.Kill)
	restartServers(e.machines...)
	e.returnBy("abort")
	verify("an abort with the source stopped")

	v = e.newMove(e.leader())
	v.takeOver(os.Kill)
	v.source.operate("abort").awaitExit(1, "coxswain has taken over")
	v.source.operate("hand-back").awaitExit(1, "retire and stop every member")
	retireAndStop(v.last)
	v.freeze()
	back := v.source.operate("hand-back")
	back.awaitOutput("Waiting for the snapshot")
	v.last[0].operate("abort").awaitExit(0, "serving again")
	back.awaitExit(1, "do not start ZooKeeper")
	verify("an aborted hand-back")
	e.returnBy("hand-back")
	verify("a second hand-back")
}

func TestMigrationWithLostMachine(t *testing.T) {
	e := newEnsemble(t, layout{voters: 3})
	verify := e.startGoClient()
	v := e.newMove(e.leader())
	v.arm()
	lost := v.last[0]
	v.source.operate("retire", "--dead", fmt.Sprint(lost.id)).awaitExit(1, "is running")
	lost.server.stop(os.Kill)
	lost.zooKeeper.stop(os.Kill)
	v.source.stopRetired(os.Kill)
	v.follow.awaitOutput("clients are waiting")
	e.await("retire --dead", func() bool {
		j := v.source.operate("retire", "--dead", fmt.Sprint(lost.id))
		<-j.exited
		return j.ProcessState.Success()
	})
	v.follow.awaitExit(0, "has taken over")
	verify("the switch")
	e.machines = []*machine{v.source, v.first[0]}
	e.returnBy("hand-back")
	verify("the hand-back")
}

// A restored myid lets two members form a quorum on outdated data, which no rule can prevent.
func TestMigrationReportsRevivedZooKeeper(t *testing.T) {
	e := newEnsemble(t, layout{voters: 3})
	v := e.newMove(e.leader())
	v.takeOver(os.Kill)
	revived := v.first[0]
	revived.server.stop(os.Kill)
	e.write(revived.path("myid"), "%d\n", revived.id)
	revived.startZooKeeper()
	v.source.server.awaitOutput("ZooKeeper is serving outdated data again")
}

func TestMigrationKafka(t *testing.T) {
	e := newEnsemble(t, layout{voters: 3})
	e.write("kafka.properties", `listeners=PLAINTEXT://127.0.0.1:%s
log.dirs=kafka
log.cleaner.enable=false
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
super.users=User:ANONYMOUS
zookeeper.connect=%s
zookeeper.session.timeout.ms=%d
`, e.freePort(), strings.Join(e.addrs(), ","), clientTimeout.Milliseconds())
	round, c := e.startApp("Kafka", "-Xmx512m"), e.connect()
	defer c.Close()
	registration := func() (text string) {
		for _, path := range []string{"/controller", "/brokers/ids/" + e.children(c, "/brokers/ids")[0]} {
			_, stat, err := c.Get(path)
			e.ok(err)
			text += fmt.Sprintf("%s czxid %#x session %#x; ", path, stat.Czxid, stat.EphemeralOwner)
		}
		return text
	}
	round("startup")
	original := registration()
	e.newMove(e.leader()).roundTrip(syscall.SIGTERM, func(after string) {
		if round(after); registration() != original {
			t.Fatalf("after %s: %s, want %s", after, registration(), original)
		}
	})
	t.Log("unchanged:", original)
}
