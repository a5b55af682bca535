//go:build unix

package renewal

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

var (
	//go:embed testdata/rejected.py
	pythonCalls []byte
	//go:embed testdata/rejected.mjs
	nodeCalls []byte
)

// scriptCalls is how many calls each of those scripts makes.
const scriptCalls = 11

func TestEveryCallReportsAnExpiredOrRevokedCredential(t *testing.T) {
	s := startSite(t)
	s.renewSecrets()
	s.run(nil, "coxswain", "tls", "client", s.certs, "neglected")
	s.installCertificates(0, time.Hour)
	s.run(nil, "coxswain", "tls", "client", s.certs, "certificate")
	s.installCertificates(0, lifetime)
	calls := s.startCalls("certificate", "token", "member", "password", "neglected")
	config := s.config("certificate")
	config.Renew = true
	config.SessionTimeout = 2 * time.Second // it would be the first to end
	renewing, err := client.Dial(s.Context(), config)
	s.check(err)
	defer renewing.Detach()

	// The credentials of the first two expire by themselves.
	s.cox("root", "user token member --revoke default")
	s.cox("root", "user password password --new-password-file root.secret")
	s.cox("root", "user delete neglected")
	s.check(s.cluster.Stop(0)) // it cannot reject anything
	s.awaitFailures(calls)

	if err := s.getWithin(renewing, time.Second); !errors.Is(err, client.ErrAuthFailed) || !strings.Contains(err.Error(), "expired certificate") {
		t.Errorf("with Renew, got %v, want ErrAuthFailed that names the certificate", err)
	}
	s.run(nil, "coxswain", "tls", "client", s.certs, "certificate")
	s.installCertificates(0, time.Hour)
	testkit.Eventually(s, "the late renewal to take effect", func() bool { return s.getWithin(renewing, time.Second) == nil })
}

// getWithin returns the error of one read.
func (s *site) getWithin(c *client.Client, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(s.Context(), timeout)
	defer cancel()
	return errorOf(c.Get(ctx, root+"/tick"))
}

func TestEveryCallOutlastsAWrongAuthority(t *testing.T) {
	s := startSite(t)
	original := s.read("ca.pem")
	s.certs = t.TempDir()
	s.run(nil, "coxswain", "tls", "init", s.certs, "--server", "1=127.0.0.1")
	s.run(nil, "coxswain", "tls", "client", s.certs, "certificate")
	issued := filepath.Join(s.certs, "client-certificate")
	s.install("client-certificate.pem", s.read(issued+".pem"), s.read(issued+".key"))
	s.install("ca.pem", original, s.read(filepath.Join(s.certs, "ca.pem")))
	s.restartServers()
	calls, c := s.startCalls("certificate"), s.dial("certificate")
	both := s.read("ca.pem")

	s.install("ca.pem", original)
	s.restartServers()
	if err := s.getWithin(c, 5*time.Second); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, client.ErrAuthFailed) {
		t.Errorf("got %v, want only a timeout", err)
	}
	s.install("ca.pem", both)
	s.restartServers()
	for w := range calls {
		if log := string(s.read(w.log.Name())); strings.Contains(log, "AuthFailed") {
			t.Errorf("%s has given up:\n%s", w.name, log)
		}
	}
}

// restartServers restarts one server after another, so that every client reconnects.
func (s *site) restartServers() {
	for i := range servers {
		s.check(s.cluster.Stop(i))
		s.check(s.cluster.Run(i))
		s.check(s.cluster.WaitReady(s.Context(), i))
	}
}

// startCalls starts the long-running calls of each client as each user, and returns their numbers.
// They never succeed, and each logs a line when it fails.
func (s *site) startCalls(users ...string) map[*worker]int {
	ctx, admin, cox := s.Context(), s.dial("root"), binaries.Path(s, "cox")
	s.install("rejected.py", pythonCalls)
	s.install("rejected.mjs", nodeCalls)
	s.check(admin.Create(ctx, root+"/tick", nil))
	s.check(recipes.NewLock(admin, root+"/locks/line").Acquire(ctx))
	s.check(recipes.NewSemaphore(admin, root+"/semaphores/line", 1).Acquire(ctx, 1))
	s.check(recipes.NewElection(admin, root+"/elections/line").Campaign(ctx, nil))
	s.check(recipes.NewBarrier(admin, root+"/barrier").Raise(ctx))

	calls := map[*worker]int{}
	for _, user := range users {
		for language, program := range map[string][]string{"python": {s.python, "rejected.py"}, "typescript": {"node", "rejected.mjs"}} {
			w := s.newWorker(language, user, 0)
			s.start(w, nil, program[0], program[1], root, w.name)
			calls[w] = scriptCalls
		}
		w := s.newWorker("cox", user, 0)
		for _, command := range []string{"watch /tick", "queue take empty", "lock line -- true"} {
			if user == "certificate" && command == "watch /tick" {
				continue // it renews its session, and so waits for a new certificate
			}
			s.start(w, nil, cox, strings.Fields("--json -n team "+command)...)
			calls[w]++
		}
		w = s.newWorker("go", user, 0)
		calls[w] = s.startGoCalls(w)
	}
	testkit.Eventually(s, "every client to wait for the lock", func() bool { return len(s.contenders(admin)) == 1+len(calls) })
	return calls
}

// awaitFailures verifies that each of the calls reports AuthFailed.
func (s *site) awaitFailures(calls map[*worker]int) {
	defer func() {
		for w, n := range calls {
			if log := string(s.read(w.log.Name())); strings.Count(log, "AuthFailed") != n {
				s.Errorf("%s: want AuthFailed from %d calls:\n%s", w.name, n, log)
			}
		}
	}()
	for w, n := range calls {
		testkit.Eventually(s, "the calls of "+w.name, func() bool { return strings.Count(string(s.read(w.log.Name())), "AuthFailed") >= n })
	}
}

func (s *site) startGoCalls(w *worker) int {
	ctx, config := s.Context(), s.config(w.user)
	config.Renew = w.user != "certificate" // with it, calls wait for a new certificate
	c, err := client.Dial(ctx, config)
	s.check(err)
	s.Cleanup(c.Detach)
	watch, err := c.AddWatch(ctx, root+"/tick")
	s.check(err)
	cache, err := recipes.NewCache(ctx, c, root+"/tick")
	s.check(err)
	setting, err := recipes.NewConfig[int](c, root+"/config/absent").Watch(ctx)
	s.check(err)
	terms, err := recipes.NewElection(c, root+"/elections/absent").Observe(ctx)
	s.check(err)
	instances, err := recipes.NewRegistry(c, root+"/services").Watch(ctx, "absent")
	s.check(err)
	registration, err := c.Register(ctx, root+"/"+w.name, nil)
	s.check(err)
	calls := map[string]func() error{
		"get":       func() error { return getUntilFailure(ctx, c) },
		"watch":     func() error { return drain(watch.C(), watch.Err) },
		"cache":     func() error { return drain(cache.Done(), cache.Err) },
		"config":    func() error { return drain(setting.Done(), setting.Err) },
		"instances": func() error { return drain(instances.Done(), instances.Err) },
		"observe":   func() error { return drain(terms.C(), terms.Err) },
		"register":  func() error { return awaitEnd(registration) },
		"barrier":   func() error { return recipes.NewBarrier(c, root+"/barrier").Wait(ctx) },
		"take":      func() error { return errorOf(recipes.NewQueue(c, root+"/queues/empty").Take(ctx)) },
		"lock":      func() error { return errorOf(recipes.NewLock(c, root+"/locks/line").Acquire(ctx)) },
		"semaphore": func() error { return errorOf(recipes.NewSemaphore(c, root+"/semaphores/line", 1).Acquire(ctx, 1)) },
		"campaign":  func() error { return errorOf(recipes.NewElection(c, root+"/elections/line").Campaign(ctx, nil)) },
	}
	var running sync.WaitGroup
	s.Cleanup(func() {
		c.Detach()
		running.Wait()
	})
	for name, call := range calls {
		running.Go(func() {
			if err := call(); errors.Is(err, client.ErrAuthFailed) {
				fmt.Fprintln(w.log, name, "AuthFailed")
			} else {
				fmt.Fprintln(w.log, name, err)
			}
		})
	}
	return len(calls)
}

func getUntilFailure(ctx context.Context, c *client.Client) error {
	for sleep.For(ctx, 500*time.Millisecond) == nil {
		if _, err := c.Get(ctx, root+"/tick"); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func awaitEnd(r *client.Registration) error {
	for {
		state, changed := r.State()
		if state.Final() {
			return r.Err()
		}
		<-changed
	}
}

func drain[T any](values <-chan T, reason func() error) error {
	for range values {
	}
	return reason()
}

func errorOf[T any](_ T, err error) error { return err }
