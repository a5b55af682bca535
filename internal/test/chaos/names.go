package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/coxswain-io/coxswain/internal/test/process"
)

// clusterName resolves to the addresses of all servers.
const clusterName = "cluster.chaos.test"

// nameServers is how many name servers resolv.conf lists. Each host has its own.
const nameServers = 2

// serverName is the name of host i. The spare server has that of the clients' host.
func serverName(i int) string { return fmt.Sprintf("server%d.chaos.test", i+1) }

// names serves the servers' host names inside their network namespaces.
type names struct {
	network    *Network
	resolvConf string       // path of a file that lists the name servers
	silent     atomic.Int32 // how many name servers, from the first, drop all queries
	sockets    []net.PacketConn
	serving    sync.WaitGroup

	mu     sync.Mutex
	counts map[string]int // for Summary.SilentNames
}

func (n *names) count(what string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts[what]++
}

// addr returns the loopback address of name server i. The clients' host is shared with other runs,
// so the address is derived from the network's subnet.
func (n *names) addr(i int) netip.Addr {
	subnet := n.network.Addr(0).As4()
	return netip.AddrFrom4([4]byte{127, subnet[1], subnet[2], byte(i + 1)})
}

// withFile returns a command prefix that replaces target with file, in a new mount namespace.
func withFile(file, target string) []string {
	return []string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" "$1" && shift && exec "$@"`, file, target}
}

// serveNames starts the name servers, and changes places so that the servers know each other by
// name and see a private resolv.conf.
func serveNames(network *Network, dir string, places []process.Place) (*names, error) {
	n := &names{network: network, resolvConf: filepath.Join(dir, "resolv.conf"), counts: map[string]int{}}
	var conf []byte
	for i := range nameServers {
		conf = fmt.Appendln(conf, "nameserver", n.addr(i))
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
		places[i].Through = slices.Concat(places[i].Through, withFile(n.resolvConf, "/etc/resolv.conf"))
	}
	return n, nil
}

// listen starts the name servers of one host.
func (n *names) listen(host int) error {
	for i := range nameServers {
		socket, err := n.network.hosts[host].listenUDP(n.addr(i).String() + ":53")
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
				if i < int(n.silent.Load()) {
					if host == n.network.Clients() {
						n.count("dropped client queries")
					}
					continue
				}
				if response, err := n.respond(query[:size]); err == nil {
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
	name := q.Name.String()
	for i := range n.network.hosts {
		inCluster := name == clusterName+"." && i < n.network.Servers()
		if name != serverName(i)+"." && !inCluster {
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

// writeHosts writes a hosts file that lists the servers.
func (n *names) writeHosts(file string) error {
	entries := []byte("127.0.0.1 localhost\n")
	for i := range n.network.Servers() {
		entries = fmt.Appendln(entries, n.network.Addr(i), serverName(i))
	}
	return os.WriteFile(file, entries, 0o644)
}

func (n *names) close() (err error) {
	for _, socket := range n.sockets {
		err = errors.Join(err, socket.Close())
	}
	n.serving.Wait()
	return err
}

// namesDown silences name servers during a fault that makes the servers dial each other. In a mixed
// run, Python and TypeScript clients must also keep their locks and complete every request.
type namesDown struct {
	*site
	count     int
	inner     fault
	libraries *holders
}

func newFirstNameServerDown(s *site) fault {
	return &namesDown{site: s, count: 1, inner: &returning{site: s, victim: s.pick(), writes: 100}}
}

// newAllNameServersDown restarts no server, because a new process has no earlier lookup to use.
func newAllNameServersDown(s *site) fault {
	return &namesDown{site: s, count: nameServers, inner: newPause(s)}
}

// newKillWithoutNameServers restarts its server only as the name servers return.
func newKillWithoutNameServers(s *site) fault {
	return &namesDown{site: s, count: nameServers, inner: newKill(s)}
}

func (f *namesDown) begin(ctx context.Context) (told string, err error) {
	f.libraries, err = f.startLibraryHolders(ctx)
	if err != nil {
		return "", err
	}
	f.names.silent.Store(int32(f.count))
	told, err = f.inner.begin(ctx)
	return fmt.Sprintf("%d of %d name servers are silent; %s", f.count, nameServers, told), err
}

func (f *namesDown) end(ctx context.Context) error {
	defer f.names.silent.Store(0)
	if _, err := f.libraries.stop(); err != nil {
		f.found = append(f.found, "liveness with silent name servers: "+err.Error())
	}
	return f.inner.end(ctx)
}
