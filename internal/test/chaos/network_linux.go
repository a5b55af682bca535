package chaos

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// OpenNetwork makes a network of n servers and the clients. It needs the rights to make network namespaces (root) and
// /dev/net/tun. seed decides which packets are lost, where they are lost at random.
func OpenNetwork(n int, seed uint64) (*Network, error) {
	subnet, err := freeSubnet()
	if err != nil {
		return nil, err
	}
	var hosts []host
	addr := subnet.Addr()
	for i := range n + 1 {
		addr = addr.Next()
		h := host{addr: addr}
		name, at := "cx"+strconv.Itoa(os.Getpid())+"-"+strconv.Itoa(i), netip.PrefixFrom(addr, subnet.Bits())
		if i < n {
			h.namespace, h.device, err = newNamespace(name, at)
		} else {
			h.device, err = openTun(name, at)
		}
		if err != nil {
			for _, h := range hosts {
				err = errors.Join(err, h.close())
			}
			return nil, err
		}
		hosts = append(hosts, h)
	}
	return newNetwork(hosts, seed), nil
}

// newNamespace makes a network namespace with loopback and a device of which this process is the wire. The kernel removes it when
// the file is closed and no process is in it, so a killed run leaves nothing behind.
func newNamespace(name string, at netip.Prefix) (namespace, device *os.File, err error) {
	made := make(chan struct{})
	go func() {
		defer close(made)
		runtime.LockOSThread() // for good: the thread ends with this goroutine, and no other one gets into the namespace
		if err = unix.Unshare(unix.CLONE_NEWNET); err != nil {
			err = fmt.Errorf("network namespace: %w", err)
			return
		}
		if namespace, err = os.Open("/proc/thread-self/ns/net"); err != nil {
			return
		}
		if err = bringUp("lo", netip.MustParsePrefix("127.0.0.1/8")); err == nil {
			device, err = openTun(name, at)
		}
		if err != nil {
			err = errors.Join(err, namespace.Close())
		}
	}()
	<-made
	return namespace, device, err
}

// listenUDP opens a socket in the host's network namespace.
func (h host) listenUDP(addr string) (socket net.PacketConn, err error) {
	opened := make(chan struct{})
	go func() {
		defer close(opened)
		runtime.LockOSThread() // for good, as in newNamespace
		if h.namespace != nil {
			err = unix.Setns(int(h.namespace.Fd()), unix.CLONE_NEWNET)
		}
		if err == nil {
			socket, err = net.ListenPacket("udp4", addr)
		}
	}()
	<-opened
	return socket, err
}

// withResolvConf calls start in a new mount namespace, in which file replaces /etc/resolv.conf. The
// processes that start creates inherit the namespace.
func withResolvConf(file string, start func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // for good, as in newNamespace
		err := unix.Unshare(unix.CLONE_NEWNS)
		if err == nil {
			// Otherwise the next mount could propagate to the machine's namespace.
			err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
		}
		if err == nil {
			err = unix.Mount(file, "/etc/resolv.conf", "", unix.MS_BIND, "")
		}
		if err != nil {
			result <- fmt.Errorf("private resolv.conf: %w", err)
			return
		}
		result <- start()
	}()
	return <-result
}

// openTun makes a device of which this process is the wire. It is gone when the file is closed, or the process ends.
func openTun(name string, at netip.Prefix) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err == nil {
		err = bringUp(name, at)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("TUN device: %w", err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), nil
}

// bringUp gives a device of this thread's namespace its address.
func bringUp(name string, at netip.Prefix) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	for _, step := range []struct {
		request uint
		set     func(*unix.Ifreq) error
	}{
		{unix.SIOCSIFMTU, func(r *unix.Ifreq) error { r.SetUint32(mtu); return nil }},
		{unix.SIOCSIFADDR, func(r *unix.Ifreq) error { return r.SetInet4Addr(at.Addr().AsSlice()) }},
		{unix.SIOCSIFNETMASK, func(r *unix.Ifreq) error { return r.SetInet4Addr(net.CIDRMask(at.Bits(), 32)) }},
		{unix.SIOCSIFFLAGS, func(r *unix.Ifreq) error { r.SetUint16(unix.IFF_UP); return nil }},
	} {
		r, err := unix.NewIfreq(name)
		if err == nil {
			err = step.set(r)
		}
		if err == nil {
			err = unix.IoctlIfreq(fd, step.request, r)
		}
		if err != nil {
			return fmt.Errorf("device %s: %w", name, err)
		}
	}
	return nil
}

// freeSubnet is a private /24 that no interface of this machine uses, another one for each process that asks.
func freeSubnet() (netip.Prefix, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return netip.Prefix{}, err
	}
	for i := range subnets {
		k := (os.Getpid() + i) % subnets
		p := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(128 + k/256), byte(k % 256), 0}), 24)
		free := true
		for _, a := range addrs {
			used, err := netip.ParsePrefix(a.String())
			free = free && (err != nil || !p.Contains(used.Addr()))
		}
		if free {
			return p, nil
		}
	}
	return netip.Prefix{}, errors.New("no subnet below 10.128.0.0/9 is free")
}
