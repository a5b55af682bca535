package simulation

import (
	"context"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/consensus"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// servers is a cluster of whole servers.
type servers struct {
	*cluster
	truth    *truth
	sessions []*client.Client // clients that may hold a session
}

// newServers makes c run servers for a number of clients.
func newServers(c *cluster, clients int) *servers {
	s := &servers{cluster: c, truth: newTruth()}
	s.truth.expires, s.truth.broken = s.noneBelieves, func(err error) { c.fail("%v", err) }
	c.launch, c.decided = s.launch, s.truth.apply
	for i := range clients {
		c.clientHosts = append(c.clientHosts, clientHost(i))
	}
	return s
}

func clientHost(i int) string { return fmt.Sprintf("client-%d", i) }

func clientAddr(slot int) string    { return fmt.Sprintf("slot-%d:7181", slot) }
func zooKeeperAddr(slot int) string { return fmt.Sprintf("slot-%d:2181", slot) }
func etcdAddr(slot int) string      { return fmt.Sprintf("slot-%d:2379", slot) }

// allSlots returns the addresses that clients are configured with. Some have no server.
func allSlots(addr func(slot int) string) (addrs []string) {
	for slot := range nodesMax {
		addrs = append(addrs, addr(slot))
	}
	return addrs
}

func (s *servers) launch(in *instance) (service, error) {
	n := in.node
	cfg := server.Config{
		DataDir: n.dataDir(), ID: n.id, RaftAddr: n.raftAddr(), Join: n.joins,
		ClientAddr: clientAddr(n.slot), ZooKeeperAddr: zooKeeperAddr(n.slot), EtcdAddr: etcdAddr(n.slot), Listen: in.listenOn(s.clients.Network),
		Clock: n.clock, Fatal: in.crash,
		OpenLog: func(cfg consensus.Config, m consensus.Machine) (server.Log, error) { return in.openLog(cfg, m) },
	}
	if !n.joins {
		cfg.Members = s.founders
	}
	started, err := server.Start(cfg)
	if err != nil {
		return nil, err
	}
	started.Etcd().Serve(in.serveEtcd)
	return started, nil
}

func serverOf(in *instance) *server.Server { return in.service.(*server.Server) }

// dial opens a session for client i.
func (s *servers) dial(ctx context.Context, i int, cfg client.Config) (*client.Client, error) {
	cfg.Servers, cfg.Name, cfg.DialContext = allSlots(clientAddr), clientHost(i), s.clients.Host(clientHost(i)).Dial
	c, err := client.Dial(ctx, cfg)
	if err != nil {
		return nil, err
	}
	s.sessions = append(slices.DeleteFunc(s.sessions, func(old *client.Client) bool {
		state, _ := old.State()
		return state.Final()
	}), c)
	return c, nil
}

// noneBelieves checks that no client still relies on a session that the service expires.
func (s *servers) noneBelieves(id session.ID, zxid znode.Zxid) {
	for _, c := range s.sessions {
		if info := c.Session(); info.ID == id && info.Valid() {
			s.fail("P5: transaction %d expires session %v, on which its client relies for another %v", zxid, id, info.ValidFor())
		}
	}
}
