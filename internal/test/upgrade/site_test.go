//go:build linux

package upgrade_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// runWithin ends a run in which a program waits for something that never comes.
const runWithin = 90 * time.Second

// A site is the cluster of one run.
type site struct {
	deployment
	version
	t         *testing.T
	ctx       context.Context
	host      string // the loopback address that everything listens on
	cluster   *process.Cluster
	places    []process.Place
	peerLinks []*throttle         // into each server, if PeerRTT or PeerMbit is set
	addrs     map[string][]string // of each server, by protocol
	files     tlsfiles.Files      // zero without TLS
	clientTLS *tls.Config         // nil without TLS
	writer    *client.Client
	etcd      *clientv3.Client
}

func (w scenario) run(t *testing.T, v version) error {
	ctx, cancel := context.WithTimeout(t.Context(), runWithin)
	defer cancel()
	s := &site{deployment: w.deployment, version: v, t: t, ctx: ctx, host: "127.0.0.1"}
	if w.IPv6 {
		s.host = "::1"
	}
	s.start()
	for _, path := range numberedPaths("/data", 4*w.DataMiB) {
		if err := createAll(ctx, s.writer, []string{path}, make([]byte, 256<<10)); err != nil {
			return fmt.Errorf("adding data: %w", err)
		}
	}
	apps := s.newApplications(w.Programs)
	together(apps, (*application).prepare)
	s.t.Logf("the server uses %d MiB", s.metric(0, "coxswain_memory_used_bytes")>>20)
	if w.Failover {
		check(t, s.cluster.Kill(0))
		if _, err := s.writer.Set(ctx, "/", nil); err != nil { // waits for a leader
			return fmt.Errorf("writing after the kill: %w", err)
		}
	}
	// The script goes first, because a large deletion may overrun the history and give it a gap.
	together(apps[1:], (*application).disturb)
	together(apps[:1], (*application).disturb)
	together(apps, (*application).finish)
	return errors.Join(s.download(w.Downloads), s.checkServers(), s.resumeAfterCrash(), s.restartAfterUpdates(), failuresOf(apps))
}

func (s *site) newApplications(programs []program) (apps []*application) {
	for i, p := range programs {
		apps = append(apps, s.newApplication(p, fmt.Sprint("/app", i)))
	}
	return apps
}

func failuresOf(apps []*application) (err error) {
	for _, a := range apps {
		if a.err != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", a.Library, a.err))
		}
	}
	return err
}

// together runs a phase of the applications that have not failed yet.
func together(apps []*application, phase func(*application) error) {
	var running sync.WaitGroup
	for _, a := range apps {
		if a.err == nil {
			running.Go(func() { a.err = phase(a) })
		}
	}
	running.Wait()
}

func (s *site) freeAddr() string {
	_, port, err := net.SplitHostPort(ports.One(s.t))
	check(s.t, err)
	return net.JoinHostPort(s.host, port)
}

func (s *site) write(name, content string) string {
	file := filepath.Join(s.t.TempDir(), name)
	check(s.t, os.WriteFile(file, []byte(content), 0o600))
	return file
}

// addPlace chooses the addresses of a further server.
func (s *site) addPlace() process.Place {
	place := process.Place{Client: s.freeAddr(), Raft: ports.One(s.t), Admin: ports.One(s.t), Through: []string{"env"}}
	if s.PeerRTT > 0 || s.PeerMbit > 0 {
		inbound := new(throttle)
		inbound.setMbit(s.PeerMbit)
		s.peerLinks = append(s.peerLinks, inbound)
		place.Advertise = s.relayOver(inbound, place.Raft, route{RTT: s.PeerRTT})
	}
	s.addrs["native"] = append(s.addrs["native"], place.Client)
	for _, protocol := range []string{"zookeeper", "etcd", "http", "dns"} {
		addr := s.freeAddr()
		s.addrs[protocol] = append(s.addrs[protocol], addr)
		place.Through = append(place.Through, "COXSWAIN_"+strings.ToUpper(protocol)+"_ADDR="+addr)
	}
	s.places = append(s.places, place)
	return place
}

func (s *site) start() {
	n := 1
	if s.Failover {
		n = 3
	}
	s.addrs = map[string][]string{}
	for range n {
		s.addPlace()
	}
	var err error
	flags := []string{"--super-user-file", s.write("super-user", superUser+":"+superPassword)}
	if s.LimitMiB > 0 {
		flags = append(flags, "--memory-limit", strconv.Itoa(s.LimitMiB<<20))
	}
	if s.ContainerGrace > 0 {
		flags = append(flags, "--zookeeper-container-grace", s.ContainerGrace.String())
	}
	config := client.Config{Servers: s.addrs["native"], SessionTimeout: time.Minute}
	if s.TLS {
		s.files = certificates.NewAuthority(s.t, "site").Issue(s.t, s.t.TempDir(), s.host, serverName)
		flags = append(flags, "--tls-cert", s.files.Cert, "--tls-key", s.files.Key)
		config.TLS, err = client.LoadTLS(s.files.CA, "", "")
		check(s.t, err)
		s.clientTLS = config.TLS
	}
	s.cluster, err = process.StartAt(s.ctx, s.coxswain, s.dataDir(), s.places, flags...)
	check(s.t, err)
	s.t.Cleanup(func() { s.cluster.Close() })
	testkit.Until(s.ctx, s.t, "a level that today's client supports", func() bool {
		status, err := s.cluster.Status(s.ctx, 0)
		return err == nil && status.Level >= floorLevel
	})
	s.writer, err = client.Dial(s.ctx, config)
	check(s.t, err)
	s.t.Cleanup(s.writer.Detach)
	s.etcd = s.dialEtcd(s.addrs["etcd"][n-1])
}

func (s *site) dialEtcd(endpoints ...string) *clientv3.Client {
	c, err := clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: s.clientTLS, Logger: zap.NewNop()})
	check(s.t, err)
	s.t.Cleanup(func() { c.Close() })
	return c
}

// createKeys is createAll for etcd's keys.
func (s *site) createKeys(keys []string) error {
	for batch := range slices.Chunk(keys, 100) {
		var puts []clientv3.Op
		for _, key := range batch {
			puts = append(puts, clientv3.OpPut(key, ""))
		}
		if _, err := s.etcd.Txn(s.ctx).Then(puts...).Commit(); err != nil {
			return err
		}
	}
	return nil
}

func (s *site) metric(server int, name string) int64 {
	response, err := http.Get("http://" + s.places[server].Admin + "/metrics")
	if err != nil {
		s.t.Fatalf("%v\n%s", err, s.cluster.LogTail(server))
	}
	text, err := io.ReadAll(response.Body)
	check(s.t, errors.Join(err, response.Body.Close()))
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	line, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(line, 64)
	check(s.t, err)
	return int64(value)
}

// checkServers finds what clients cannot report: an exceeded memory limit, and evictions, which
// some libraries hide by reconnecting.
func (s *site) checkServers() (failures error) {
	for i := range s.places {
		if s.Failover && i == 0 {
			continue
		}
		if count := s.metric(i, "coxswain_slow_clients_evicted_total"); count > 0 {
			failures = errors.Join(failures, fmt.Errorf("server %d evicted %d clients", i+1, count))
		}
		failures = errors.Join(failures, checkPeak(s.cluster, i, s.LimitMiB))
	}
	return failures
}

// executableMiB is the resident part of the server's executable.
const executableMiB = 32

// checkPeak returns an error if server i has ever had more resident memory than its limit. Below
// 160 MiB, the fifth of the limit that every release reserves does not cover the executable.
func checkPeak(cluster *process.Cluster, i, limitMiB int) error {
	peak, err := testkit.PeakResidentBytes(cluster.PID(i))
	uncoveredMiB := max(0, executableMiB-limitMiB/5)
	if err == nil && limitMiB > 0 && peak>>20 >= int64(limitMiB+uncoveredMiB) {
		return fmt.Errorf("server %d used %d MiB, with a limit of %d", i+1, peak>>20, limitMiB)
	}
	return err
}
