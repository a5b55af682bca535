package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/coxswain-io/coxswain/server/process"
)

// clusterName resolves to the addresses of all servers.
const clusterName = "cluster.chaos.test"

// nameServers are the addresses that resolv.conf lists. Each namespace has its own pair.
var nameServers = []string{"127.0.0.2", "127.0.0.3"}

func serverName(i int) string { return fmt.Sprintf("server%d.chaos.test", i+1) }

// names serves the servers' host names inside their network namespaces.
type names struct {
	network    *Network
	resolvConf string       // path of a file that lists nameServers
	silent     atomic.Int32 // how many name servers, from the first, drop all queries
	sockets    []net.PacketConn
	serving    sync.WaitGroup
}

// serveNames starts the name servers, and changes places so that the servers know each other by
// name and see a private resolv.conf.
func serveNames(network *Network, dir string, places []process.Place) (*names, error) {
	n := &names{network: network, resolvConf: filepath.Join(dir, "resolv.conf")}
	var conf []byte
	for _, addr := range nameServers {
		conf = fmt.Appendln(conf, "nameserver", addr)
	}
	if err := os.WriteFile(n.resolvConf, conf, 0o644); err != nil {
		return nil, err
	}
	for i := range places {
		if err := n.listen(i); err != nil {
			return nil, errors.Join(err, n.close())
		}
		_, port, _ := net.SplitHostPort(places[i].Raft)
		places[i].Advertise = net.JoinHostPort(serverName(i), port)
		places[i].Through = append(slices.Clone(places[i].Through),
			"unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@"`, n.resolvConf)
	}
	return n, nil
}

// listen starts the name servers of one host.
func (n *names) listen(host int) error {
	for i, addr := range nameServers {
		socket, err := n.network.hosts[host].listenUDP(addr + ":53")
		if err != nil {
			return err
		}
		n.sockets = append(n.sockets, socket)
		n.serving.Go(func() {
			for query := make([]byte, mtu); ; {
				size, from, err := socket.ReadFrom(query)
				if err != nil {
					return
				}
				if response, err := n.respond(query[:size]); err == nil && i >= int(n.silent.Load()) {
					_, _ = socket.WriteTo(response, from) // the resolver retries
				}
			}
		})
	}
	return nil
}

func (n *names) respond(query []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil || len(m.Questions) != 1 {
		return nil, errors.New("malformed query")
	}
	q := m.Questions[0]
	m.Response, m.RecursionAvailable, m.RCode, m.Additionals = true, true, dnsmessage.RCodeNameError, nil
	for i := range n.network.Servers() {
		if name := q.Name.String(); name != serverName(i)+"." && name != clusterName+"." {
			continue
		}
		if m.RCode = dnsmessage.RCodeSuccess; q.Type == dnsmessage.TypeA {
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
				Body:   &dnsmessage.AResource{A: n.network.Addr(i).As4()},
			})
		}
	}
	return m.Pack()
}

func (n *names) close() (err error) {
	for _, socket := range n.sockets {
		err = errors.Join(err, socket.Close())
	}
	n.serving.Wait()
	return err
}

// namesDown silences name servers during a fault that makes the servers dial each other.
type namesDown struct {
	*site
	count int
	inner fault
}

func newFirstNameServerDown(s *site) fault {
	return &namesDown{s, 1, &returning{site: s, victim: s.pick(), writes: 100}}
}

// newAllNameServersDown restarts no server, because a new process has no earlier lookup to use.
func newAllNameServersDown(s *site) fault { return &namesDown{s, len(nameServers), newPause(s)} }

func (f *namesDown) begin(ctx context.Context) (string, error) {
	f.names.silent.Store(int32(f.count))
	told, err := f.inner.begin(ctx)
	return fmt.Sprintf("%d of %d name servers are silent; %s", f.count, len(nameServers), told), err
}

func (f *namesDown) end(ctx context.Context) error {
	defer f.names.silent.Store(0)
	return f.inner.end(ctx)
}
