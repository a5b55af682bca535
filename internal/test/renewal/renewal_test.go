//go:build unix

package renewal

import (
	"context"
	_ "embed"
	"encoding/pem"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

// lifetime is that of each certificate and token. They are renewed when half of it has passed.
const lifetime = 40 * time.Second

var (
	//go:embed testdata/renewing.py
	pythonWorker []byte
	//go:embed testdata/worker.mjs
	nodeWorker []byte
)

func TestMain(m *testing.M) {
	binaries.Prebuild("cmd/coxswain", "cmd/cox")
	defer binaries.Remove()
	m.Run()
}

func TestClientsOutliveThreeLifetimesOfEveryCredential(t *testing.T) {
	s, ctx := startSite(t), t.Context()
	began := time.Now()
	s.run(nil, "coxswain", "tls", "client", s.certs, "neglected")
	s.renewCertificates()
	s.renewSecrets()
	neglected := s.dial("neglected")
	checkLogs, finish := s.startWork(users)

	warned := false
	for quarter := 1; quarter <= 3*4; quarter++ {
		for time.Since(began) < time.Duration(quarter)*lifetime/4 {
			warned = s.warnsOfNeglected() || warned
			checkLogs()
			s.check(sleep.For(ctx, time.Second))
		}
		switch quarter % 4 {
		case 0:
			s.renewCertificates()
		case 2:
			s.rotateAuthorities()
		default:
			s.renewSecrets()
		}
	}

	finish()

	if !warned {
		t.Error("cox status gave no warning before the neglected certificate expired")
	}
	if state, _ := neglected.State(); state == client.Connected {
		t.Error("the client with the expired certificate is connected")
	}
	if _, err := client.Health(ctx, s.config("neglected")); !strings.Contains(fmt.Sprint(err), "expired certificate") {
		t.Errorf("connecting with the expired certificate: %v", err)
	}
}

func TestClientsKeepWorkingAfterAFaultyRenewal(t *testing.T) {
	s := startSite(t)
	_, finish := s.startWork([]string{"certificate"})
	s.certs = t.TempDir() // no server trusts its CA
	s.issueCertificates()
	faulty := filepath.Join(s.certs, "client-certificate")
	s.install("client-certificate.pem", s.read(faulty+".pem"), s.read(faulty+".key"))
	testkit.Eventually(t, "the servers to log rejected handshakes", func() bool {
		logs := ""
		for i := range servers {
			logs += string(s.read(s.cluster.LogFile(i)))
		}
		return strings.Count(logs, `"port":"HTTP"`) >= 2 && strings.Count(logs, `"port":"client"`) >= 5
	})
	finish()
}

func TestClientsTrustCertificatesThatAreNotRoots(t *testing.T) {
	s := startSite(t)
	var trusted []byte
	for i := range servers {
		leaf, _ := pem.Decode(s.read(fmt.Sprintf("server-%d.pem", i+1)))
		trusted = append(trusted, pem.EncodeToMemory(leaf)...)
	}
	s.install("trusted.pem", trusted)
	s.clientCA = "trusted.pem"
	_, finish := s.startWork([]string{"certificate"})
	finish()
}

// startWork starts a worker for each language and user. checkLogs fails the test if one has logged an
// error. finish verifies that none has lost a lock, its place in line, an event or an item.
func (s *site) startWork(users []string) (checkLogs, finish func()) {
	t, ctx, admin := s.T, s.Context(), s.dial("root")
	s.install("renewing.py", pythonWorker)
	s.install("worker.mjs", nodeWorker)
	s.check(admin.Create(ctx, root+"/tick", nil))
	line, err := recipes.NewLock(admin, root+"/locks/line").Acquire(ctx)
	s.check(err)
	var workers []*worker
	for language, start := range map[string]func(*worker){
		"go": s.startGo, "cox": s.startCox,
		"python":     func(w *worker) { s.startScript(w, s.python, "renewing.py") },
		"typescript": func(w *worker) { s.startScript(w, "node", "worker.mjs") },
	} {
		for _, user := range users {
			w := s.newWorker(language, user, admin.LastZxid())
			start(w)
			workers = append(workers, w)
		}
	}
	allFinished := func(ticks int) bool {
		all := true
		for _, w := range workers {
			all = s.finished(w, ticks) && all
		}
		return all
	}
	testkit.Eventually(t, "every worker to hold and wait", func() bool {
		return !allFinished(0) && len(s.contenders(admin)) == 1+2*len(workers)
	})
	contenders := s.contenders(admin)
	stopTicking := s.tick(admin, workers)
	return func() { allFinished(0) }, func() {
		ticks := stopTicking()
		if now := s.contenders(admin); !maps.Equal(now, contenders) {
			t.Errorf("the holders and waiters have changed from\n%v to\n%v", contenders, now)
		}
		s.check(line.Release(ctx))
		testkit.Eventually(t, "every worker to finish", func() bool { return allFinished(ticks) })
		t.Logf("%d workers saw %d ticks each", len(workers), ticks)
	}
}

// warnsOfNeglected reports whether cox status announces the expiry of the certificate that is never
// renewed. It must not warn about any other certificate.
func (s *site) warnsOfNeglected() (warns bool) {
	cmd := exec.Command(binaries.Path(s, "cox"), "status")
	cmd.Env = s.env("root")
	out, err := cmd.CombinedOutput()
	status := string(out)
	if !strings.Contains(status, "raft address") { // a slow disk alone makes it exit with 1
		s.Fatalf("cox status: %v\n%s", err, status)
	}
	for line := range strings.Lines(status) {
		switch {
		case strings.Contains(line, `certificate of "neglected"`):
			warns = strings.Contains(line, "expires") && strings.Contains(status, "coxswain tls client DIR neglected")
		case strings.Contains(line, "certificate of"), strings.Contains(line, "certificate for"):
			s.Fatalf("cox status warns about a renewed certificate:\n%s", status)
		}
	}
	return warns
}

// contenders returns the czxids of all holders and waiters, by path.
func (s *site) contenders(c *client.Client) map[string]client.Zxid {
	found := map[string]client.Zxid{}
	for e, err := range c.List(s.Context(), root+"/locks", client.WithStats()) {
		s.check(err)
		if e.Stat.Kind == client.KindEphemeral {
			found[e.Path] = e.Stat.Czxid
		}
	}
	return found
}

// tick gives the workers numbered events and items until stop is called, which returns how many.
func (s *site) tick(c *client.Client, workers []*worker) (stop func() int) {
	ticking, cancel := context.WithCancel(s.Context())
	ticks := 0
	var running errgroup.Group
	running.Go(func() error {
		for sleep.For(ticking, time.Second) == nil {
			ticks++
			value := fmt.Append(nil, ticks)
			if _, err := c.Set(s.Context(), root+"/tick", value); err != nil {
				return err
			}
			for _, w := range workers {
				if _, err := recipes.NewQueue(c, root+"/queues/"+w.name).Put(s.Context(), value); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return func() int {
		cancel()
		s.check(running.Wait())
		return ticks
	}
}
