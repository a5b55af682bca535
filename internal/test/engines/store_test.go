//go:build engines

package engines

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// storeCommands start member {n} of three with default settings. The sandbox has its own ports.
var storeCommands = map[string]string{
	"coxswain": `coxswain serve --id {n} --data-dir /var/lib/store{n} --etcd-addr 127.0.0.1:2379{n}
		--client-addr 127.0.0.1:2381{n} --admin-addr 127.0.0.1:2382{n} --raft-addr 127.0.0.1:2380{n}
		--members 1=127.0.0.1:23801,2=127.0.0.1:23802,3=127.0.0.1:23803`,
	"etcd": `peers-etcd --name {n} --data-dir /var/lib/store{n}
		--listen-client-urls http://127.0.0.1:2379{n} --advertise-client-urls http://127.0.0.1:2379{n}
		--listen-peer-urls http://127.0.0.1:2380{n} --initial-advertise-peer-urls http://127.0.0.1:2380{n}
		--initial-cluster 1=http://127.0.0.1:23801,2=http://127.0.0.1:23802,3=http://127.0.0.1:23803`,
}

var storeURLs = []string{"http://127.0.0.1:23791", "http://127.0.0.1:23792", "http://127.0.0.1:23793"}

// A store is three servers of coxswain or etcd, which run until the sandbox exits. It uses only
// signals and etcd's API, so that both get the same faults.
type store struct {
	t         *testing.T
	command   string
	servers   [3]*exec.Cmd
	peakBytes int64 // the largest resident set that measure has seen
}

func startStore(t *testing.T, name string) *store {
	s := &store{t: t, command: storeCommands[name]}
	s.start(0, 1, 2)
	return s
}

// start starts servers and waits until each serves a linearizable read.
func (s *store) start(servers ...int) {
	for _, i := range servers {
		log, err := os.OpenFile(fmt.Sprintf("/var/log/store%d.log", i+1), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		check(s.t, err)
		defer log.Close()
		args := strings.Fields(strings.ReplaceAll(s.command, "{n}", fmt.Sprint(i+1)))
		s.servers[i] = exec.Command(args[0], args[1:]...)
		s.servers[i].Stdout, s.servers[i].Stderr = log, log
		check(s.t, s.servers[i].Start())
	}
	for _, i := range servers {
		testkit.Within(s.t, bootTimeout, storeURLs[i]+" serves reads", func() bool {
			return s.call(i, func(ctx context.Context, c *clientv3.Client) error {
				_, err := c.Get(ctx, "ready")
				return err
			}) == nil
		})
	}
}

// call runs do on a new connection to server i, which no reconnect backoff delays.
func (s *store) call(i int, do func(context.Context, *clientv3.Client) error) error {
	c, err := clientv3.New(clientv3.Config{Endpoints: storeURLs[i : i+1], Logger: zap.NewNop()})
	check(s.t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
	defer cancel()
	return do(ctx, c)
}

// stop signals server i and waits for it to exit. All servers must be running.
func (s *store) stop(i int, signal os.Signal) {
	s.measure()
	check(s.t, s.servers[i].Process.Signal(signal))
	_ = s.servers[i].Wait() // the status reports the signal
}

// measure updates peakBytes. It fails the test if a server has exited.
func (s *store) measure() {
	for _, server := range s.servers {
		peak, err := testkit.PeakResidentBytes(server.Process.Pid)
		check(s.t, err)
		s.peakBytes = max(s.peakBytes, peak)
	}
}

func (s *store) leader() (i int) {
	testkit.Eventually(s.t, "the store has a leader", func() (leads bool) {
		i = (i + 1) % len(s.servers)
		check(s.t, s.call(i, func(ctx context.Context, c *clientv3.Client) error {
			status, err := c.Status(ctx, storeURLs[i])
			leads = err == nil && status.Leader == status.Header.MemberId
			return err
		}))
		return leads
	})
	return i
}

// revisions returns the mod revisions of the keys with a prefix on server i, by the rest of the key.
func (s *store) revisions(i int, prefix string) map[string]int64 {
	found := map[string]int64{}
	check(s.t, s.call(i, func(ctx context.Context, c *clientv3.Client) error {
		response, err := c.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return err
		}
		for _, pair := range response.Kvs {
			found[string(pair.Key[len(prefix):])] = pair.ModRevision
		}
		return nil
	}))
	return found
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
