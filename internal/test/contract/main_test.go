package contract

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

var binDir = flag.String("contract.bin", "", "directory with the coxswain and cox to test; default: build them")

const (
	// long bounds a wait that is expected to succeed, and is the default session timeout.
	long = time.Minute
	// brief bounds a wait that is expected to time out.
	brief = 100 * time.Millisecond
)

// All tests share one cluster. Tests that stop a server restart it and do not run in parallel.
var (
	cluster    *process.Cluster
	deployment *Deployment
	operator   *client.Client
)

func TestMain(m *testing.M) {
	flag.Parse()
	if err := runWithCluster(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runWithCluster(m *testing.M) error {
	builtIn := len(Protocols)
	dir, err := os.MkdirTemp("", "contract")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if *binDir == "" {
		*binDir = binaries.Prebuild("cmd/coxswain", "cmd/cox")
		defer binaries.Remove()
	}
	if !testing.Short() {
		if err := AddLibraries(); err != nil {
			return err
		}
		tokenProtocols = append(tokenProtocols, Protocols[builtIn:]...)
	}
	places, err := process.Loopback(3)
	if err != nil {
		return err
	}
	if deployment, err = NewDeployment(filepath.Join(*binDir, "cox"), dir, places); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), long)
	defer cancel()
	if cluster, err = process.StartAt(ctx, filepath.Join(*binDir, "coxswain"), dir, places); err != nil {
		return err
	}
	defer cluster.Close()
	if err := deployment.Secure(ctx, cluster); err != nil {
		return err
	}
	if operator, err = deployment.DialAdministrator(ctx, client.Config{SessionTimeout: long}); err != nil {
		return err
	}
	stop, err := startNeighbour(ctx)
	if err != nil {
		return err
	}
	defer stop()
	m.Run()
	return nil
}

// scenario is a subtest that runs as one user, with a node, a lock and an election of its own.
type scenario struct {
	*testing.T
	ctx                  context.Context
	user                 string
	node, lock, election string
	deployment           *Deployment
	operator             *client.Client // with the same root as the user's clients
	created              client.Zxid    // of the three nodes
}

func newScenario(t *testing.T, user string) *scenario {
	return newScenarioIn(t, deployment, operator, user)
}

func newScenarioIn(t *testing.T, deployment *Deployment, operator *client.Client, user string) *scenario {
	binaries.Use(t)
	ctx, cancel := context.WithTimeout(t.Context(), long)
	t.Cleanup(cancel)
	name := "/" + rand.Text()
	s := &scenario{T: t, ctx: ctx, user: user, node: KeysRoot + name, lock: LockRoot + name, election: ElectionRoot + name}
	if s.deployment, s.operator = deployment, operator; user == Member {
		s.deployment, s.operator = deployment.inNamespace(operator, Namespace)
	}
	results, err := s.operator.Multi(ctx, client.CreateOp(s.node, nil), client.CreateOp(s.lock, nil), client.CreateOp(s.election, nil))
	s.ok("create", err)
	s.created = results[0].Stat.Czxid
	return s
}

func testUsers() []string {
	if testing.Short() {
		return []string{Confined}
	}
	return []string{Administrator, Confined, Member}
}

// run runs test in parallel subtests, one per user.
func run(t *testing.T, name string, users []string, test func(*scenario)) {
	for _, user := range users {
		t.Run(name+"/"+user, func(t *testing.T) {
			t.Parallel()
			test(newScenario(t, user))
		})
	}
}

func eachProtocol(t *testing.T, users []string, test func(*scenario, Protocol)) {
	for _, p := range Protocols {
		run(t, p.Name, users, func(s *scenario) { test(s, p) })
	}
}

// eachPathProtocol is like eachProtocol, for the protocols that can name any path.
func eachPathProtocol(t *testing.T, users []string, test func(*scenario, Protocol)) {
	for _, p := range Protocols {
		if p.Name != Etcd.Name {
			run(t, p.Name, users, func(s *scenario) { test(s, p) })
		}
	}
}

// eachPair runs test with two clients that start at different servers, for all protocol pairs.
func eachPair(t *testing.T, test func(s *scenario, first, second Client)) {
	eachPairIf(t, func(_, _ Protocol) bool { return true }, test)
}

func eachPairIf(t *testing.T, applies func(a, b Protocol) bool, test func(s *scenario, first, second Client)) {
	for _, a := range Protocols {
		for _, b := range Protocols {
			if !applies(a, b) {
				continue
			}
			run(t, a.Name+"+"+b.Name, testUsers(), func(s *scenario) {
				test(s, s.dial(a, s.options(0)), s.dial(b, s.options(1)))
			})
		}
	}
}

func (s *scenario) options(firstServer int) Options {
	return Options{Endpoints: s.deployment.From(firstServer), Token: s.deployment.Tokens[s.user], TTL: long}
}

func (s *scenario) dial(p Protocol, o Options) Client {
	s.Helper()
	c, err := p.Dial(s.ctx, s.deployment, o)
	s.ok("login over "+p.Name, err)
	s.Cleanup(func() { _ = c.Close(s.ctx) }) // ctx is done: this only frees local resources
	return c
}

func (s *scenario) ok(what string, err error) {
	s.Helper()
	s.want(what, err, nil)
}

func (s *scenario) want(what string, got, want error) {
	s.Helper()
	if !errors.Is(got, want) {
		s.Fatalf("%s: got error %v, want %v", what, got, want)
	}
}

// sameStat compares stats. Times count only if both have them, which those from etcd do not.
func sameStat(a, b client.Stat) bool {
	if a.CtimeMS == 0 || b.CtimeMS == 0 {
		a.CtimeMS, a.MtimeMS = b.CtimeMS, b.MtimeMS
	}
	return a == b
}

// change writes s.node as the operator.
func (s *scenario) change() client.Zxid {
	s.Helper()
	stat, err := s.operator.Set(s.ctx, s.node, []byte("changed"))
	s.ok("set", err)
	return stat.Mzxid
}

// watcher is a running watch on the node of a scenario.
type watcher struct {
	events chan client.Event
	err    error // valid once events is closed
}

func (s *scenario) watch(c Client) *watcher {
	w := &watcher{events: make(chan client.Event)}
	go func() {
		defer close(w.events)
		w.err = c.Watch(s.ctx, s.node, s.created, func(e client.Event) { w.events <- e })
	}()
	s.Cleanup(func() {
		for range w.events {
		}
	})
	return w
}

func (s *scenario) wantEvent(w *watcher, zxid client.Zxid) {
	s.Helper()
	e, open := <-w.events
	if !open {
		s.Fatalf("watch ended before event %v: %v", zxid, w.err)
	}
	if e.Zxid != zxid || e.Type != client.EventDataChanged || e.Path != s.node {
		s.Fatalf("got event %+v, want a change to %s at %v", e, s.node, zxid)
	}
}
