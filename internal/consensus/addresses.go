package consensus

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"strings"

	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// locator tracks servers that move to new Raft addresses.
type locator struct {
	*env
	dir       *dataDir
	transport *transport.Transport
	book      *addressbook.Book
	ranAt     string // this replica's address in its last run, until checkAddress updates it
}

// openBook returns an address book that starts with the stored addresses in known and saves its
// changes in dir. On the first start known is nil, and the configured members are used.
func (l *locator) openBook(dir *dataDir, known *addresses) *addressbook.Book {
	if known == nil {
		known = unmoved(l.cfg.Members, l.cfg.ReplicaID, l.cfg.RaftAddr)
	}
	l.dir, l.ranAt = dir, known.RanAt
	l.book = addressbook.New(known.Servers, func(entries map[uint64]addressbook.Entry) error {
		return dir.writeAddresses(&addresses{RanAt: l.ranAt, Servers: entries})
	})
	return l.book
}

// checkAddress checks given, the configured Raft address. It returns a refusal if the cluster
// expects this server at another address, or if the server still runs at its old one, because the
// data directory may then be a copy. If the server has moved, it saves the new address.
func (l *locator) checkAddress(given string) error {
	self, _ := l.book.Entry(l.cfg.ReplicaID)
	if raftaddr.Canonical(self.Addr) != raftaddr.Canonical(given) {
		if err := l.askAddresses(); err != nil {
			return err
		}
		self, _ = l.book.Entry(l.cfg.ReplicaID)
	}
	if !raftaddr.Same(l.ctx, self.Addr, given) {
		return l.cfg.otherAddressRefusal(addrsOf(l.book.Entries()), given)
	}
	if self.Addr == l.ranAt {
		return nil
	}
	if answer, err := l.transport.Ask(l.ctx, l.ranAt); err == nil && answer.Replica == l.cfg.ReplicaID && answer.Cluster == l.cfg.Cluster {
		return &Refusal{Reason: ReasonRunning, Detail: fmt.Sprintf("server %d is still running at its old address %s, so data directory %s is a copy; delete "+
			"the copy, or permanently stop that server and move its data directory", l.cfg.ReplicaID, l.ranAt, l.cfg.DataDir)}
	}
	l.cfg.Log.Info().Str("from", l.ranAt).Str("to", self.Addr).Msg("this server has moved")
	l.ranAt = self.Addr
	return l.dir.writeAddresses(&addresses{RanAt: l.ranAt, Servers: l.book.Entries()})
}

// otherAddressRefusal returns the error for a server whose configured Raft address (given) differs
// from its entry in the members' stored addresses.
func (c Config) otherAddressRefusal(stored map[uint64]string, given string) error {
	id, doubt := c.ReplicaID, ""
	if err := CompareMembers(c.DataDir, id, stored, c.Members); err != nil {
		doubt = err.Error() + " If it is: "
	}
	return &Refusal{Reason: ReasonRaftAddr, Detail: doubt + fmt.Sprintf("server %d is known to the cluster at %s, the configuration says %s. "+
		"If it has moved, run coxswain members update %d %s with the data directory of a running server, or with this one if none runs; "+
		"otherwise go back to the old address (--raft-addr, or --advertise-raft-addr)", id, stored[id], given, id, given)}
}

// askAddresses asks each peer once for the addresses that it knows, including this server's, and
// merges them into the address book.
func (l *locator) askAddresses() error {
	var err error
	askRunning(l.ctx, l.transport, l.cfg.question(), addrsOf(l.book.Entries()), func(id uint64, answer peerquery.Answer) {
		if err == nil {
			err = l.book.Learn(id, answer.Info.Servers, func(uint64, addressbook.Entry) bool { return true })
		}
	})
	return err
}

// UpdateMember records a stopped server's new Raft address on all running members, so that it can
// restart there. It needs no quorum, and returns a [*Refusal] if the change is unsafe.
func (l *Log) UpdateMember(ctx context.Context, id uint64, raftAddr string) error {
	return l.locator.move(ctx, id, raftAddr)
}

func (l *locator) move(ctx context.Context, id uint64, raftAddr string) error {
	if err := l.cfg.checkNewMember(id, raftAddr); err != nil {
		return err
	}
	servers := l.book.Entries()
	server, ok := servers[id]
	if !ok {
		return &Refusal{Reason: ReasonUnknownMember, Detail: fmt.Sprintf("there is no server %d: the members are %s", id, formatIDs(addrsOf(servers)))}
	}
	if id == l.cfg.ReplicaID {
		return &Refusal{Reason: ReasonSelf, Detail: fmt.Sprintf("cannot move server %d while it is running; stop it first, then retry with a running "+
			"server's data directory, or its own if all servers are stopped", id)}
	}
	if err := checkFree(servers, id, raftAddr); err != nil {
		return err
	}
	if answer, err := l.transport.Ask(ctx, server.Addr); err == nil && answer.Replica == id && answer.Cluster == l.cfg.Cluster && server.Addr != raftAddr {
		return &Refusal{Reason: ReasonRunning, Detail: fmt.Sprintf("server %d is still running at %s; stop it, retry, then start it with its new address", id, server.Addr)}
	}
	running, err := l.followers(ctx, id)
	if err != nil {
		return err
	}
	if err := l.book.Change(func(entries map[uint64]addressbook.Entry) { addressbook.Move(entries, id, raftAddr) }); err != nil {
		return err
	}
	l.cfg.Log.Info().Uint64("member", id).Str("from", server.Addr).Str("to", raftAddr).Msg("member has a new address")
	for other, addr := range running {
		if err := l.transport.SendAddresses(ctx, addr); err != nil {
			l.cfg.Log.Info().Err(err).Uint64("member", other).Msg("a member missed the address change; the moved server will notify it")
		}
	}
	return nil
}

// followers returns the addresses of the running peers, except the server being moved.
func (l *locator) followers(ctx context.Context, moving uint64) (map[uint64]string, error) {
	others := addrsOf(l.book.Entries())
	delete(others, moving)
	running := map[uint64]string{}
	askRunning(ctx, l.transport, l.cfg.question(), others, func(id uint64, _ peerquery.Answer) { running[id] = others[id] })
	return running, ctx.Err()
}

// checkFree rejects an address that another server uses.
func checkFree(servers map[uint64]addressbook.Entry, id uint64, addr string) error {
	for other, e := range servers {
		if other != id && raftaddr.Canonical(e.Addr) == raftaddr.Canonical(addr) {
			return &Refusal{Reason: ReasonAddress, Detail: fmt.Sprintf("raft address %s is used by server %d; choose another one", addr, other)}
		}
	}
	return nil
}

func addrsOf(servers map[uint64]addressbook.Entry) map[uint64]string {
	addrs := make(map[uint64]string, len(servers))
	for id, e := range servers {
		addrs[id] = e.Addr
	}
	return addrs
}

// MoveServers records new Raft addresses, by ID, in a stopped server's data directory, and returns
// all addresses. If the whole cluster moves, every directory needs every new address.
func MoveServers(dataDirectory string, moved map[uint64]string) (map[uint64]string, error) {
	if _, err := os.Stat(dataDirectory); err != nil {
		return nil, err
	}
	// Check this before calling openDataDir, which would create files in an unused directory.
	if !(Config{DataDir: dataDirectory}).hasIdentity() {
		return nil, &Refusal{Reason: ReasonUnknownMember, Detail: fmt.Sprintf("no server has run on data directory %s yet: "+
			"start it with its new address", dataDirectory)}
	}
	dir, err := openDataDir(dataDirectory, disk.NewOSFS())
	if err != nil {
		return nil, err
	}
	defer dir.close()
	id, err := dir.readIdentity()
	if err != nil {
		return nil, err
	}
	known, err := dir.readAddresses(id)
	if err != nil {
		return nil, err
	}
	servers := maps.Clone(known.Servers)
	for id, addr := range moved {
		if !raftaddr.Valid(addr) {
			return nil, &Refusal{Reason: ReasonAddress, Detail: fmt.Sprintf("invalid raft address %q: want a host:port that peers can reach", addr)}
		}
		if _, ok := servers[id]; !ok {
			return nil, &Refusal{Reason: ReasonUnknownMember, Detail: fmt.Sprintf("data directory %s has no record of server %d, only %s", dataDirectory, id, formatIDs(addrsOf(servers)))}
		}
		addressbook.Move(servers, id, addr)
	}
	for id, e := range servers {
		if err := checkFree(servers, id, e.Addr); err != nil {
			return nil, err
		}
	}
	return addrsOf(servers), dir.writeAddresses(&addresses{RanAt: known.RanAt, Servers: servers})
}

// AdvertisedAddr returns the value for [Config].RaftAddr, given a listen address and an optional
// advertised address. If the server listens on a wildcard and advertises nothing, the result is a
// loopback address if it is the only server (alone), and an error otherwise.
func AdvertisedAddr(listen, advertise string, alone bool) (string, error) {
	addr := cmp.Or(advertise, listen)
	if !raftaddr.EveryInterface(addr) {
		return addr, nil
	}
	host, port, err := net.SplitHostPort(addr)
	switch {
	case err != nil:
		return "", err
	case !alone || advertise != "":
		return "", &Refusal{Reason: ReasonConfig, Detail: fmt.Sprintf("raft address %s binds every interface and cannot be dialed by "+
			"peers; set --advertise-raft-addr HOST:%s", addr, port)}
	case strings.Contains(host, ":"):
		return net.JoinHostPort("::1", port), nil
	}
	return net.JoinHostPort("127.0.0.1", port), nil
}
