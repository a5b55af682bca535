package drills

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/wire"
)

const machinesPerSite = 3

// A site is one cluster of the pair, through all its restores and recoveries.
type site struct {
	*drill
	name    string
	other   *site
	addrs   string    // the client addresses of all its machines
	servers []*server // the members
	spare   []machine
	lastID  int
	backups []backup

	// These are from the latest time that it was up.
	record wire.MirrorState
	seen   contents

	lastFence   client.Zxid
	ids         contents // those that it must not issue again
	revokedHere contents // the items that a restore must not revive
	epoch       int      // see forgetHistory
	unconfirmed bool     // it has failed over, and the other site has been writable ever since
}

type machine struct{ client, raft string }

type server struct {
	machine
	id          int
	config, dir string
	firstStart  string // the line with members or join, which is never updated
	empty       bool   // its disk was lost
	process     *process
	clients     map[client.Level]*client.Client
}

type backup struct {
	file  string
	facts []*fact // it holds at least these
	epoch int
}

// idleMachines recycles ports. [ports.Free] would in time return those of a drill's stopped server.
var idleMachines = make(chan machine, 1000)

func (d *drill) newMachine() (m machine) {
	select {
	case m = <-idleMachines:
	default:
		m = machine{ports.One(d.t), ports.One(d.t)}
	}
	d.t.Cleanup(func() { idleMachines <- m })
	return m
}

func (d *drill) newSite(name string) *site {
	s := &site{drill: d, name: name}
	s.forgetHistory()
	var addrs, members []string
	for i := range machinesPerSite {
		m := d.newMachine()
		s.spare = append(s.spare, m)
		addrs = append(addrs, m.client)
		members = append(members, fmt.Sprintf("%d=%s", i+1, m.raft))
	}
	s.addrs = strings.Join(addrs, ",")
	d.log("# %s is %s", name, s.addrs)
	if d.random.IntN(6) > 0 { // single servers are cheaper, and may still grow
		s.newServer("")
		return s
	}
	for range members {
		s.newServer("members: " + strings.Join(members, ","))
	}
	return s
}

const configFormat = `id: %d
data-dir: %s
client-addr: %s
raft-addr: %s
admin-addr: off
super-user-file: super-user
allow-anonymous: true
tls-cert: server-1.pem
tls-key: server-1.key
raft-ca: raft-ca.pem
raft-cert: raft-1.pem
raft-key: raft-1.key
%s
`

func (s *site) newServer(firstStart string) *server {
	s.lastID++
	dir := fmt.Sprint(s.name, s.lastID)
	v := &server{machine: s.spare[0], id: s.lastID, config: dir + ".yaml", dir: dir, firstStart: firstStart}
	v.clients = map[client.Level]*client.Client{}
	s.t.Cleanup(v.disconnect)
	s.spare = s.spare[1:]
	s.servers = append(s.servers, v)
	s.writeFile(v.config, fmt.Sprintf(configFormat, v.id, v.dir, v.client, v.raft, firstStart))
	s.start(v)
	return v
}

func (v *server) member() string { return fmt.Sprintf("%d=%s", v.id, v.raft) }

func (s *site) intact() []*server {
	return slices.DeleteFunc(slices.Clone(s.servers), func(v *server) bool { return v.empty })
}

// live returns the intact servers that have not been killed.
func (s *site) live() []*server {
	return slices.DeleteFunc(s.intact(), func(v *server) bool { return v.process == nil })
}

func (s *site) isMajority(n int) bool { return 2*n > len(s.servers) }

func (s *site) up() bool { return s.isMajority(len(s.live())) }

func (s *site) start(servers ...*server) {
	for _, v := range servers {
		if v.process == nil {
			s.log("# start %s", v.dir)
			v.process = s.launch("coxswain", "serve", "--config", v.config)
		}
	}
}

func (s *site) kill(servers ...*server) {
	for _, v := range servers {
		s.log("# kill %s", v.dir)
		v.disconnect()
		v.process.kill()
		v.process = nil
	}
}

// withClient retries f with a client of v until it succeeds.
func (s *site) withClient(v *server, level client.Level, f func(context.Context, *client.Client) error) {
	s.await(v.process, v.dir+" is ready", v.process.ready)
	s.await(v.process, v.dir+" responds", func() bool {
		ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
		defer cancel()
		c, err := s.connect(ctx, v, level)
		if err == nil {
			err = f(ctx, c)
		}
		if err != nil {
			s.log("# %s: %v", v.dir, err)
			v.disconnect()
		}
		return err == nil
	})
}

func (s *site) connect(ctx context.Context, v *server, level client.Level) (*client.Client, error) {
	if c := v.clients[level]; c != nil {
		return c, nil
	}
	trust, err := client.LoadTLS(s.path("ca.pem"), "", "")
	s.must(err)
	c, err := client.Dial(ctx, client.Config{Servers: []string{v.client}, Level: level, TLS: trust, User: "root", Password: client.NewSecret(password)})
	if err == nil {
		v.clients[level] = c
	}
	return c, err
}

func (v *server) disconnect() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // the cluster may be down, and the sessions hold nothing
	for _, c := range v.clients {
		_ = c.Close(ctx)
	}
	clear(v.clients)
}

// awaitServers starts the intact servers, and waits until each has caught up.
func (s *site) awaitServers() {
	s.start(s.intact()...)
	for _, v := range s.intact() {
		s.withClient(v, client.Linearizable, func(ctx context.Context, c *client.Client) error { return c.Sync(ctx) })
	}
}

// awaitRaftPort waits until v listens for its peers, or has refused to start.
func (s *site) awaitRaftPort(v *server) {
	s.await(v.process, v.dir+" listens", func() bool {
		_, err := os.Stat(s.path(v.dir + "/boot")) // written once the port is open
		return err == nil || !v.process.running()
	})
}

// loseDisks is an outage after which a supervisor restarts the servers that have lost their disks.
func (s *site) loseDisks() {
	s.kill(s.servers...)
	for range s.servers {
		v := pick(s.drill, s.servers)
		s.log("# %s loses its disk", v.dir)
		s.must(os.RemoveAll(s.path(v.dir)))
		v.empty = true
	}
	for _, v := range s.servers {
		if v.empty && v.firstStart != "" && len(s.intact()) > 0 { // otherwise it would found a new cluster
			s.start(v)
			s.awaitRaftPort(v)
		}
	}
}

// repair brings the site up in the least destructive way.
func (s *site) repair() {
	switch intact := len(s.intact()); {
	case s.isMajority(intact):
		s.awaitServers()
	case intact > 0:
		s.recover()
	default:
		s.restore()
	}
}

func (s *site) addServer() {
	s.awaitServers()
	through := pick(s.drill, s.live())
	v := s.newServer("join: true")
	s.awaitRaftPort(v)
	s.succeed(s.coxswain("members", "add", v.member(), "--config", through.config))
	s.awaitServers()
}

func (s *site) replaceServer() {
	s.awaitServers()
	old := pick(s.drill, s.servers)
	if i := slices.IndexFunc(s.servers, func(v *server) bool { return v.empty }); i >= 0 {
		old = s.servers[i]
	}
	s.retire(old)
	s.succeed(s.coxswain("members", "remove", fmt.Sprint(old.id), "--config", pick(s.drill, s.live()).config))
	s.addServer()
}

func (s *site) retire(old *server) {
	s.kill(old)
	s.servers = slices.DeleteFunc(s.servers, func(v *server) bool { return v == old })
	s.spare = append(s.spare, old.machine)
}

// recover runs members recover, whether or not the cluster needs it.
func (s *site) recover() {
	survivor := pick(s.drill, s.intact())
	s.kill(survivor)
	needed := !s.isMajority(len(s.live()) + 1)
	r := s.coxswain("members", "recover", "--yes", "--sequence-gap=1000000", pick(s.drill, []string{"--config=" + survivor.config, "--data-dir=" + survivor.dir}))
	switch {
	case !needed && r.ok:
		s.fail("D1: %s was recovered beside a majority", survivor.dir)
	case !needed:
		s.awaitServers()
		return
	case !r.ok:
		s.fail("D3: %s has no majority, but cannot be recovered", s.name)
	}
	for _, v := range slices.Clone(s.servers) {
		if v != survivor {
			s.retire(v)
		}
	}
	s.awaitServers()
	s.forgetHistory()
	s.acceptRollback(nil)
}

func (s *site) backUp() {
	b := backup{file: s.newName("backup"), epoch: s.epoch}
	for _, f := range s.facts {
		if s.writable() && s.holds(f) { // a mirror may be changing a standby
			b.facts = append(b.facts, f)
		}
	}
	s.succeed(s.coxswain("backup", b.file, "--config", pick(s.drill, s.live()).config))
	s.backups = append(s.backups, b)
}
