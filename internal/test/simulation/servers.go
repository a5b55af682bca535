package simulation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/ports/etcd"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/server"
)

// servers is a cluster of whole servers.
type servers struct {
	*cluster
	truth       *truth
	model       *sessionModel
	dialed      []*client.Client // clients that may hold a session
	historyAge  time.Duration    // 0 for the default, which no run reaches
	memoryLimit uint64           // if set, a server frees its tree before it loads a snapshot
	holdLevel   bool             // found the cluster at the floor level
	foreign     int64            // the last revision of the cluster that this one has taken over from, or 0

	sending func(*node, []byte) // if set, sees each entry as a server sends it to the leader
}

// The administrator of every simulated cluster.
const superUser, superPassword, superUserFile = "operator", "simulated", "/proc/self/cwd/super-user"

// newServers makes c run servers whose state begins as st.
func newServers(c *cluster, st *state.State) *servers {
	s := &servers{cluster: c, truth: newTruth(st, func(err error) { c.fail("%v", err) })}
	s.historyAge = oneOf(c.rng, 0, 0, shortHistoryAge)
	s.memoryLimit = oneOf[uint64](c.rng, 0, 0, 1<<30)
	s.model = newSessionModel(s)
	if err := os.WriteFile(superUserFile, []byte(superUser+":"+superPassword), 0o600); err != nil {
		panic(err)
	}
	c.launch, c.decided = s.launch, s.truth.apply
	return s
}

func (c *cluster) clientAddr(slot int) string    { return fmt.Sprintf("%sslot-%d:7181", c.name, slot) }
func (c *cluster) zooKeeperAddr(slot int) string { return fmt.Sprintf("%sslot-%d:2181", c.name, slot) }
func (c *cluster) etcdAddr(slot int) string      { return fmt.Sprintf("%sslot-%d:2379", c.name, slot) }

// allSlots returns the addresses that clients are configured with. Some have no server.
func allSlots(addr func(slot int) string) (addrs []string) {
	for slot := range nodesMax {
		addrs = append(addrs, addr(slot))
	}
	return addrs
}

func (s *servers) config(n *node) server.Config {
	cfg := server.Config{
		DataDir: n.dataDir(), ID: n.id, RaftAddr: n.raftAddr(), Join: n.joins, Clock: n.clock, SuperUserFile: superUserFile,
		ClientAddr: s.clientAddr(n.slot), ZooKeeperAddr: s.zooKeeperAddr(n.slot), EtcdAddr: s.etcdAddr(n.slot),
		HistoryAge: s.historyAge, MemoryLimit: s.memoryLimit, HoldLevel: s.holdLevel, AllowAnonymous: true,
	}
	if !n.joins {
		cfg.Members = s.founders
	}
	return cfg
}

func (s *servers) launch(in *instance) (service, error) {
	cfg := s.config(in.node)
	cfg.Listen, cfg.Fatal = in.listenOn(s.clients.Network), in.crash
	cfg.ReadHeap = func() overload.Heap { return overload.Heap{} } // the real one is that of all servers
	cfg.OpenLog = func(cfg consensus.Config, m consensus.Machine) (server.Log, error) {
		revise := cfg.Revise
		cfg.Revise = func(entry []byte, resend bool) []byte {
			revised := revise(entry, resend)
			if revised != nil {
				entry = revised
			}
			if s.sending != nil {
				s.sending(in.node, entry)
			}
			return revised
		}
		return in.openLog(cfg, m)
	}
	started, err := server.Start(cfg)
	if err != nil {
		return nil, err
	}
	return &program{started, etcd.Serve(started.Etcd(), zerolog.Nop())}, nil
}

// program is a server with its etcd port, as the serve command runs them.
type program struct {
	*server.Server
	etcd *etcd.Port
}

// Drain implements service.
func (p *program) Drain(ctx context.Context) error {
	p.etcd.Close(ctx)
	return p.Server.Drain(ctx)
}

// Close implements service.
func (p *program) Close() error {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	p.etcd.Close(now)
	return p.Server.Close()
}

func serverOf(in *instance) *server.Server { return in.service.(*program).Server }

// dial opens a session from a host, by default at any server.
func (s *servers) dial(ctx context.Context, host string, cfg client.Config) (*client.Client, error) {
	if cfg.Servers == nil {
		cfg.Servers = allSlots(s.clientAddr)
	}
	cfg.Name = host
	cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := s.clients.Host(host).Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return s.order.Wrap(conn), nil
	}
	cfg.DisableRenewal = true // a lost session must not go unnoticed
	c, err := client.Dial(ctx, cfg)
	if err != nil {
		return nil, err
	}
	s.dialed = append(s.dialed, c)
	return c, nil
}

// closeClient closes a session if it can, and otherwise leaves it to expire.
func closeClient(c *client.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), callWithin)
	defer cancel()
	_ = c.Close(ctx)
}

// setUp is like inSession for the administrator.
func (s *servers) setUp(f func(context.Context, *client.Client) error) bool {
	return s.inSession(client.Config{User: superUser, Password: client.NewSecret(superPassword), InsecureLogin: true}, f)
}

// inSession calls f with a session of a healthy cluster, and fails the run unless f succeeds.
func (s *servers) inSession(cfg client.Config, f func(context.Context, *client.Client) error) bool {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	cfg.SessionTimeout = sessionTimeout
	c, err := s.dial(ctx, "operator", cfg)
	if err == nil {
		err = errors.Join(f(ctx, c), c.Close(ctx))
	}
	if err != nil {
		s.fail("P12: a write fails without faults: %v", err)
	}
	return err == nil
}

// inSessions calls step until ctx is done. Now and then it abandons its session, as a process that
// crashes does, and opens another.
func (s *servers) inSessions(ctx context.Context, think time.Duration, step func(context.Context, *client.Client)) {
	for host := s.newClientHost(); wait(ctx, s.about(think)); {
		c, err := s.dial(ctx, host, client.Config{SessionTimeout: oneOf(s.rng, time.Second, 2*time.Second, sessionTimeout)})
		if err != nil {
			continue
		}
		for until := time.Now().Add(s.about(sessionLasts)); time.Now().Before(until) && c.Err() == nil && wait(ctx, s.about(think)); {
			call, cancel := context.WithTimeout(ctx, s.about(oneOf(s.rng, s.commitTime(), callWithin, callWithin)))
			step(call, c)
			cancel()
		}
		s.model.sample(c)
		c.Detach()
	}
}

// empties checks that sessions and their nodes disappear soon after all clients have gone.
func (s *servers) empties() {
	began := time.Now()
	extraSlack := s.model.slack - clockStepMax // it pads a server's lease, and then its sessions
	for deadline := began.Add(emptyWithin + 2*extraSlack); !s.failed(); time.Sleep(pollEvery) {
		clockStopped := time.Since(s.model.ticked) > clockStepMax
		if clockStopped && s.truth.st.Sessions().Detached() >= standstillSessions && time.Since(began) < standstillMax {
			deadline = deadline.Add(pollEvery)
		}
		switch expiring, ephemerals := s.truth.left(); {
		case expiring == 0 && len(ephemerals) > 0:
			s.fail("P4: no session is left, but these are: %q", ephemerals)
		case expiring == 0:
			return
		case time.Now().After(deadline):
			s.fail("P4: %v after all clients have gone %d sessions and TTL nodes live, with %q", time.Since(began), expiring, ephemerals)
		}
	}
}

// converges checks that all servers reach the state of the truth, and that snapshots preserve it.
func (s *servers) converges() {
	agreed := s.eventually("P9: the servers' states differ", func(context.Context) bool {
		return !slices.ContainsFunc(s.members(), func(n *node) bool {
			var digest string
			_ = n.do(func(in *instance) error { digest = serverOf(in).Status().Digest; return nil })
			return digest != strconv.FormatUint(s.truth.st.Digest(), 16)
		})
	})
	if !agreed || s.restored {
		return
	}
	entries := s.ledger.commands
	if err := replay(entries, s.truth.digests, 1+len(entries)/replaySnapshots); err != nil {
		s.fail("P9: %v", err)
	}
}
