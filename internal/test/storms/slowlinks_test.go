//go:build linux && interop

package storms

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/znode"
)

var deletions = flag.Int("slowlinks.deletions", 1, "into how many transactions the deletion is split")

const (
	slowWatchers = 150
	deletedKeys  = 40_000
	keysPath     = "/etcd/keys" // where the other protocols see etcd's keys
	holderTTL    = 10 * time.Second
)

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// A slowWatcher takes a lock and watches the keys, then calls ready. It returns when it has every
// deletion, with an error if it has lost an event, its connection or its lock.
type slowWatcher func(ctx context.Context, s *portsServer, dial dialFunc, lock string, ready func()) error

func run(t *testing.T, format string, args ...any) string {
	t.Helper()
	words := strings.Fields(fmt.Sprintf(format, args...))
	out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v: %s", words, err, out)
	}
	return string(out)
}

// slowLink returns a dialer whose connections receive at the given rate, through a queue of 100 ms.
func slowLink(t *testing.T, n, bytesPerSecond int) dialFunc {
	ip := net.IPv4(127, 1, 0, byte(n))
	run(t, "tc class add dev lo parent 1: classid 1:%x htb rate %dbps quantum 1500", n, bytesPerSecond)
	run(t, "tc qdisc add dev lo parent 1:%x bfifo limit %d", n, max(bytesPerSecond/10, 16<<10))
	run(t, "tc filter add dev lo parent 1: protocol ip u32 match ip dst %v/32 flowid 1:%x", ip, n)
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: ip}}).DialContext
}

var socketMemory = regexp.MustCompile(`skmem:\(r(\d+),.*?,w(\d+),`)

// kernelBytes returns the memory of the sockets that s has accepted.
func (s *portsServer) kernelBytes() (total int64) {
	for _, addr := range []string{s.native, s.zookeeper, s.http, s.etcd} {
		for _, match := range socketMemory.FindAllStringSubmatch(run(s.t, "ss --tcp --memory --numeric src %s", addr), -1) {
			for _, number := range match[1:] {
				n, _ := strconv.ParseInt(number, 10, 64)
				total += n
			}
		}
	}
	return total
}

// It changes the loopback device, so it needs a network namespace of its own: make suite NAME=slow-links.
func TestSlowLinksCostNoEventConnectionOrLock(t *testing.T) {
	if state := run(t, "ip link show lo"); strings.Contains(state, "UP") {
		t.Fatal("run this test in a new network namespace")
	}
	run(t, "ip link set lo up mtu 1500 gso_max_size 1500")
	run(t, "tc qdisc add dev lo root handle 1: htb")
	s := startWithPorts(t, "--memory-limit", "256MiB", "--etcd-max-txn-ops", "1000")
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	writer, err := clientv3.New(clientv3.Config{Endpoints: []string{s.etcd}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	key := func(i int) string { return fmt.Sprintf("job-%036d", i) }
	for first := 0; first < deletedKeys; first += 1000 {
		var puts []clientv3.Op
		for i := range 1000 {
			puts = append(puts, clientv3.OpPut(key(first+i), strings.Repeat("v", 100)))
		}
		if _, err := writer.Txn(ctx).Then(puts...).Commit(); err != nil {
			t.Fatal(err)
		}
	}

	var ready, done sync.WaitGroup
	names, watchers := []string{"native", "ZooKeeper", "HTTP", "etcd"}, []slowWatcher{watchNative, watchZooKeeper, watchHTTP, watchEtcd}
	for i := range slowWatchers {
		rate := int(50 << 10 * math.Pow(2048.0/50, float64(i/4*4)/(slowWatchers-2)))
		dial := slowLink(t, i+1, rate)
		ready.Add(1)
		isReady := sync.OnceFunc(ready.Done)
		done.Go(func() {
			defer isReady()
			if err := watchers[i%4](ctx, s, dial, fmt.Sprint("holder-", i), isReady); err != nil {
				t.Errorf("%s at %d KiB/s: %v", names[i%4], rate>>10, err)
			}
		})
	}
	ready.Wait()
	before, _ := testkit.ResidentBytes(s.PID(0))
	began := time.Now()
	for first, step := 0, deletedKeys / *deletions; first < deletedKeys; first += step {
		if _, err := writer.Delete(ctx, key(first), clientv3.WithRange(key(first+step))); err != nil {
			t.Error(err)
		}
	}
	go func() {
		done.Wait()
		cancel()
	}()
	var kernel int64
	for ; ctx.Err() == nil; pass(t, time.Second) {
		kernel = max(kernel, s.kernelBytes())
	}
	done.Wait()
	peak, err := testkit.PeakResidentBytes(s.PID(0))
	t.Logf("%d watchers took %.0f s; resident memory went from %d to %d MiB, and sockets took at most %.1f MiB",
		slowWatchers, time.Since(began).Seconds(), before>>20, peak>>20, float64(kernel)/(1<<20))
	if err != nil || peak+kernel > 256<<20 {
		t.Errorf("the memory limit was exceeded, or is unknown: %v", err)
	}
}

// dialOnce returns a dialer that fails after its first connection.
func dialOnce(dial dialFunc) dialFunc {
	var first sync.Mutex
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !first.TryLock() {
			return nil, errors.New("the connection was lost")
		}
		return dial(ctx, network, addr)
	}
}

func watchNative(ctx context.Context, s *portsServer, dial dialFunc, lock string, ready func()) error {
	c, err := client.Dial(ctx, client.Config{Servers: []string{s.native}, DialContext: dialOnce(dial), SessionTimeout: holderTTL})
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	held, err := recipes.NewLock(c, "/locks/"+lock).Acquire(ctx)
	if err != nil {
		return err
	}
	changes, err := c.AddWatch(ctx, keysPath, client.Recursive())
	if err != nil {
		return err
	}
	ready()
	for deleted := 0; deleted < deletedKeys; {
		select {
		case e, open := <-changes.C():
			if !open || e.Type == client.EventGap {
				return fmt.Errorf("a gap or the end after %d events: %v", deleted, changes.Err())
			}
			if e.Type == client.EventDeleted && strings.Contains(e.Path, "job-") {
				deleted++
			}
		case <-held.Context().Done():
			return fmt.Errorf("after %d events: %w", deleted, held.Err())
		}
	}
	return held.Err()
}

func watchZooKeeper(ctx context.Context, s *portsServer, dial dialFunc, lock string, ready func()) error {
	c := &juteclient.Client{Dial: dial, Timeout: holderTTL}
	if _, err := c.Connect(s.zookeeper); err != nil {
		return err
	}
	defer c.Cut()
	for _, r := range []jute.Request{
		{Op: jute.OpCreate, Path: "/" + lock, Mode: znode.ModeEphemeral, ACL: []jute.ACL{jute.OpenACL}},
		{Op: jute.OpAddWatch, Path: keysPath, WatchMode: jute.WatchModeRecursive},
	} {
		if reply, err := c.Do(r); err != nil || reply.Code != jute.CodeOK {
			return fmt.Errorf("%v: %+v, %v", r.Op, reply, err)
		}
	}
	ready()
	for deleted := 0; deleted < deletedKeys; c.Notified = nil {
		sent := time.Now()
		if _, err := c.Do(jute.Request{Op: jute.OpPing}); err != nil || time.Since(sent) > holderTTL*2/3 {
			return fmt.Errorf("after %d events, a ping took %v: %v", deleted, time.Since(sent), err)
		}
		for _, n := range c.Notified {
			if strings.Contains(n.Path, "job-") {
				deleted++
			}
		}
		if len(c.Notified) == 0 {
			select {
			case <-time.After(time.Second): // the interval of its pings
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	if reply, err := c.Do(jute.Request{Op: jute.OpExists, Path: "/" + lock}); err != nil || reply.Code != jute.CodeOK {
		return fmt.Errorf("the lock: %+v, %v", reply, err)
	}
	return nil
}

func watchHTTP(ctx context.Context, s *portsServer, dial dialFunc, lock string, ready func()) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	transport, session := &http.Transport{DialContext: dial}, ""
	defer transport.CloseIdleConnections()
	begin := func(method, path string) (io.ReadCloser, error) {
		r, _ := http.NewRequestWithContext(ctx, method, "http://"+s.http+path, nil)
		r.Header.Set("Accept", "text/plain")
		if session != "" {
			r.Header.Set("Coxswain-Session", session)
		}
		response, err := transport.RoundTrip(r)
		if err != nil {
			return nil, err
		}
		if response.StatusCode >= 300 {
			return nil, errors.Join(fmt.Errorf("%s %s: %s", method, path, response.Status), response.Body.Close())
		}
		return response.Body, nil
	}
	call := func(method, path string) (string, error) {
		body, err := begin(method, path)
		if err != nil {
			return "", err
		}
		defer body.Close()
		text, err := io.ReadAll(body)
		return strings.TrimSpace(string(text)), err
	}
	session, err := call("POST", "/v1/sessions?renew=requests&ttl="+holderTTL.String())
	if err != nil {
		return err
	}
	if _, err := call("POST", "/v1/locks/"+lock); err != nil {
		return err
	}
	stream, err := begin("GET", "/v1/watch"+keysPath+"?recursive=true")
	if err != nil {
		return err
	}
	defer stream.Close()
	go func() {
		for ctx.Err() == nil {
			next := time.After(holderTTL / 3)
			if _, err := call("PUT", "/v1/session"); err != nil {
				cancel(err)
			}
			<-next
		}
	}()
	ready()
	for lines, deleted := bufio.NewScanner(stream), 0; deleted < deletedKeys; {
		if !lines.Scan() || lines.Text() == "event: gap" {
			return fmt.Errorf("a gap or the end after %d events: %v", deleted, errors.Join(lines.Err(), context.Cause(ctx)))
		}
		if strings.Contains(lines.Text(), "job-") {
			deleted++
		}
	}
	_, err = call("PUT", "/v1/session")
	return err
}

func watchEtcd(ctx context.Context, s *portsServer, dial dialFunc, lock string, ready func()) error {
	dial = dialOnce(dial)
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{s.etcd}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return dial(ctx, "tcp", addr) }),
	}})
	if err != nil {
		return err
	}
	defer c.Close()
	session, err := concurrency.NewSession(c, concurrency.WithTTL(int(holderTTL.Seconds())), concurrency.WithContext(ctx))
	if err != nil {
		return err
	}
	if err := concurrency.NewMutex(session, lock).Lock(ctx); err != nil {
		return err
	}
	changes := c.Watch(ctx, "job-", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-changes
	ready()
	for deleted := 0; deleted < deletedKeys; {
		select {
		case response, open := <-changes:
			if !open || response.Err() != nil {
				return fmt.Errorf("the end after %d events: %v", deleted, response.Err())
			}
			deleted += len(response.Events)
		case <-session.Done():
			return fmt.Errorf("the lease was lost after %d events", deleted)
		}
	}
	return nil
}
