//go:build linux

package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// serverName exists only in the hosts file of a program's mount namespace.
const serverName = "coxswain.localhost"

// build sets up a route to a port of each server:
//
//	program ──▶ relay, for distance and narrow links ──▶ HAProxy ──▶ server
//
// It returns the addresses that the program dials, and a command that must wrap the program.
func (s *site) build(r route, protocol string) (servers, wrapper []string) {
	addrs := s.addrs[protocol]
	if r.OnlyLast {
		addrs = addrs[len(addrs)-1:]
	}
	for i, addr := range addrs {
		if r.Proxy {
			addr = s.startProxy(addr, protocol == "http")
		}
		if local := r.NearFirst && i == 0; !local && (r.RTT > 0 || r.ReadKiB > 0) {
			addr = s.startRelay(addr, r)
		}
		_, port, err := net.SplitHostPort(addr)
		check(s.t, err)
		switch r.Address {
		case absoluteName:
			addr = serverName + ".:" + port
		case partlySilent:
			s.silence(net.JoinHostPort(s.otherHost(), port))
			addr = serverName + ":" + port
		}
		servers = append(servers, addr)
	}
	if r.Address == literalAddress {
		return servers, nil
	}
	hosts := fmt.Sprintf("%s %s %[2]s.\n", s.host, serverName)
	if r.Address == partlySilent {
		hosts += fmt.Sprintln(s.otherHost(), serverName)
	}
	const mount = `mount --bind "$0" /etc/hosts && mount --bind "$1" /etc/nsswitch.conf && shift && exec "$@"`
	return servers, []string{"unshare", "--mount", "sh", "-c", mount, s.write("hosts", hosts), s.write("nsswitch.conf", "hosts: files\n")}
}

// otherHost is the loopback address of the family that the site does not use.
func (s *site) otherHost() string {
	if s.IPv6 {
		return "127.0.0.1"
	}
	return "::1"
}

// silence makes addr drop connection attempts, as Linux does while a listener's queue is full.
func (s *site) silence(addr string) {
	socket, err := s.listen(addr).SyscallConn()
	check(s.t, err)
	check(s.t, socket.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }))
	check(s.t, err)
	queued, err := net.Dial("tcp", addr)
	check(s.t, err)
	s.t.Cleanup(func() { queued.Close() })
}

func (s *site) listen(addr string) *net.TCPListener {
	var config net.ListenConfig
	config.SetMultipathTCP(false) // such listeners ignore some socket options
	listener, err := config.Listen(s.ctx, "tcp", addr)
	check(s.t, err)
	s.t.Cleanup(func() { listener.Close() })
	return listener.(*net.TCPListener)
}

const proxyConfig = `global
    maxconn 2000
    nbthread 1
listen coxswain
    mode %s
    bind fd@3 %s
    timeout connect 10s
    timeout client 5m
    timeout server 5m
    server one %s %s
`

// startProxy returns the address of an HAProxy in front of addr. It parses and re-encrypts HTTP,
// and forwards other protocols unchanged.
func (s *site) startProxy(addr string, isHTTP bool) string {
	// HAProxy inherits the socket, so it cannot fail to bind, and clients need not wait for it to start.
	front := s.listen(s.freeAddr())
	defer front.Close()
	socket, err := front.File()
	check(s.t, err)
	defer socket.Close()
	mode, frontOptions, backOptions := "tcp", "", ""
	if isHTTP {
		mode = "http"
	}
	if isHTTP && s.TLS {
		cert, certErr := os.ReadFile(s.files.Cert)
		key, keyErr := os.ReadFile(s.files.Key)
		check(s.t, errors.Join(certErr, keyErr))
		// The directory of a repeated test contains a #, which would start a comment.
		frontOptions = fmt.Sprintf("ssl alpn h2,http/1.1 crt %q", s.write("proxy.pem", string(cert)+string(key)))
		backOptions = fmt.Sprintf("ssl ca-file %q", s.files.CA)
	}
	config := s.write("haproxy.cfg", fmt.Sprintf(proxyConfig, mode, frontOptions, addr, backOptions))
	proxy := exec.CommandContext(s.t.Context(), "/usr/sbin/haproxy", "-f", config)
	proxy.ExtraFiles = []*os.File{socket}
	proxy.Stderr = s.t.Output()
	proxy.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(s.t, proxy.Start())
	s.t.Cleanup(func() { _ = proxy.Wait() }) // its context kills it
	return front.Addr().String()
}

// chunkBytes is the most that a relay reads at once.
const chunkBytes = 32 << 10

// startRelay returns an address that forwards to addr with the route's delay and speeds.
func (s *site) startRelay(addr string, r route) string {
	return s.relayOver(&link{bytesPerSecond: r.SendKiB << 10}, addr, r)
}

// relayOver is like startRelay, but uplink sets the speed towards addr.
func (s *site) relayOver(uplink carrier, addr string, r route) string {
	listener := s.listen(s.freeAddr())
	go func() {
		for n := 0; ; n++ {
			front, err := listener.Accept()
			if err != nil {
				return
			}
			back, err := net.Dial("tcp", addr)
			if err != nil {
				front.Close()
				continue
			}
			_ = back.(*net.TCPConn).SetReadBuffer(2 * chunkBytes) // otherwise the kernel reads ahead
			context.AfterFunc(s.ctx, func() { back.Close() })
			go forward(back, front, r.RTT/2, uplink)
			go forward(front, back, r.RTT/2, &link{bytesPerSecond: (r.ReadKiB << 10) * (10 + n%30) / 10})
		}
	}()
	return listener.Addr().String()
}

// A carrier takes the time that a network needs for a chunk.
type carrier interface{ carry(bytes int) }

// A throttle limits each connection separately, so heartbeats do not wait behind entries. Its speed
// can change while it is in use.
type throttle struct {
	bytesPerSecond atomic.Int64 // unlimited if 0
	carried        atomic.Int64 // bytes, over all connections
}

func (t *throttle) carry(bytes int) {
	if speed := t.bytesPerSecond.Load(); speed > 0 {
		time.Sleep(time.Duration(bytes) * time.Second / time.Duration(speed))
	}
	t.carried.Add(int64(bytes))
}

func (t *throttle) setMbit(mbit int) { t.bytesPerSecond.Store(int64(mbit) * 1_000_000 / 8) }

// A link carries one chunk at a time.
type link struct {
	mu             sync.Mutex
	bytesPerSecond int // unlimited if 0
}

func (l *link) carry(bytes int) {
	if l.bytesPerSecond > 0 {
		l.mu.Lock()
		defer l.mu.Unlock()
		time.Sleep(time.Duration(bytes) * time.Second / time.Duration(l.bytesPerSecond))
	}
}

// forward copies with a delay, at the speed of a link, and then closes to.
func forward(to, from net.Conn, delay time.Duration, over carrier) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 64)
	go func() {
		defer to.Close()
		for c := range chunks {
			time.Sleep(time.Until(c.due))
			_, _ = to.Write(c.data) // the other direction notices a broken connection
		}
	}()
	defer close(chunks)
	buffer := make([]byte, chunkBytes)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		chunks <- chunk{append([]byte(nil), buffer[:n]...), time.Now().Add(delay)}
		over.carry(n)
	}
}
