//go:build interop && unix

package clients_test

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/recipes"
)

// A team is a job service in a namespace. Its workers' role covers only their queues and results.
type team struct {
	*jobService
	root *client.Client
}

func startTeam(t *testing.T, dir string) team {
	super, tokenFile := filepath.Join(t.TempDir(), "super"), filepath.Join(t.TempDir(), "token")
	check(t, os.WriteFile(super, []byte("root:secret"), 0o600))
	s := startJobService(t, dir, "--super-user-file", super)
	root, err := client.Dial(s.ctx, client.Config{
		Servers: s.cluster.Addrs(), User: "root", Password: client.NewSecret("secret"), SessionTimeout: 2 * time.Minute,
	})
	check(t, err)
	t.Cleanup(func() { root.Detach() })
	check(t, admin.NamespacesOf(root).Create(s.ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "team"}}))
	var grants []access.Grant
	for _, path := range []string{"/queues/jobs", "/queues/failed", "/results"} {
		grants = append(grants, access.Grant{Perms: access.All, Pattern: access.NamespacePath("team") + path})
	}
	check(t, errors.Join(admin.RolesOf(root).Put(s.ctx, "worker", grants...), admin.UsersOf(root).Put(s.ctx, "worker", "worker")))
	token, err := admin.UsersOf(root).NewToken(s.ctx, "worker", "default", time.Hour)
	check(t, errors.Join(err, os.WriteFile(tokenFile, []byte(token.Reveal()), 0o600), admin.Require(s.ctx, root, true)))
	s.env = append(s.env, "COX_TOKEN_FILE="+tokenFile, "COX_NAMESPACE=team")
	s.c, err = root.Namespace(s.ctx, "team")
	check(t, err)
	s.jobs = recipes.NewQueue(s.c, "/queues/jobs")
	return team{s, root}
}

func (s team) startAll(mode string) (workers []*workerProcess) {
	for _, language := range workerLanguages {
		workers = append(workers, s.start(language, mode))
	}
	return workers
}

// limitWrites also gives the workers the namespace's own role, without which they are not charged.
func (s team) limitWrites(rate int64) {
	check(s, admin.UsersOf(s.root).Put(s.ctx, "worker", "team"))
	check(s, admin.NamespacesOf(s.root).Change(s.ctx, "team", func(spec *admin.NamespaceSpec) { spec.WriteRate = rate }))
}

func (s team) hasThrottled() bool {
	return slices.ContainsFunc(s.cluster.places, func(place process.Place) bool {
		response, err := http.Get("http://" + place.Admin + "/metrics")
		check(s, err)
		defer response.Body.Close()
		metrics, err := io.ReadAll(response.Body)
		check(s, err)
		return regexp.MustCompile(`"write_rate".*} [1-9]`).Match(metrics)
	})
}

func (s team) awaitClaims(n int) {
	s.await("the claims", func() bool {
		claims := 0
		for item, err := range s.jobs.Items(s.ctx) {
			if check(s, err); item.State == recipes.ItemClaimed {
				claims++
			}
		}
		return claims >= n
	})
}

// finish expects the workers to run until they are stopped, and each job to succeed at one of attempts.
func (s team) finish(workers []*workerProcess, names []string, attempts ...string) {
	s.await("an empty queue", func() bool {
		for _, w := range workers {
			select {
			case <-w.exited:
				s.Fatalf("%s has ended:\n%s", w.Args, w.log.Bytes())
			default:
			}
		}
		return s.length() == 0
	})
	for _, w := range workers {
		s.stop(w)
	}
	outcomes, counts := s.outcomes(), map[string]int{}
	for _, name := range names {
		counts[outcomes[name]]++
		if !slices.Contains(attempts, outcomes[name]) {
			s.Errorf("job %s has the outcome %q", name, outcomes[name])
		}
	}
	s.Log("jobs by successful attempt:", counts)
}

// TestInteropWorkersFailNoHealthyJob disturbs workers in all languages, whose handlers never fail.
func TestInteropWorkersFailNoHealthyJob(t *testing.T) {
	dir := buildWorkers(t)
	for name, run := range map[string]func(team){
		"idle": func(s team) {
			workers, names := s.startAll("worker"), numbered("good", 40)
			time.Sleep(25 * time.Second) // a take over HTTP ends empty after 20 s
			s.add(names...)
			s.finish(workers, names, "1")
		},
		"throttling": func(s team) {
			names := numbered("good", 200)
			s.add(names...)
			s.limitWrites(5)
			s.finish(s.startAll("replica"), names, "1")
			if !s.hasThrottled() {
				s.Error("no write was throttled")
			}
		},
		"outage": func(s team) {
			workers, names := s.startAll("worker"), numbered("slow", 200)
			s.add(names...)
			s.awaitLength(len(names) - 50)
			check(s, errors.Join(s.cluster.Kill(0), s.cluster.Pause(1)))
			time.Sleep(30 * time.Second)
			check(s, errors.Join(s.cluster.Run(0), s.cluster.Resume(1), s.cluster.WaitReady(s.ctx, 0)))
			s.finish(workers, names, "1", "2") // a lost job counts like a crash
		},
		"deploys": func(s team) {
			workers, names := s.startAll("replica"), numbered("long", 100)
			s.add(names...)
			const refundsMax = 10 // per job, which every stop may interrupt
			for round := range refundsMax - len(workers) {
				i := round % len(workers)
				s.awaitClaims(len(names))
				s.stop(workers[i])
				workers[i] = s.start(workerLanguages[i], "replica")
			}
			for _, w := range workers { // each takes over the jobs of those before it
				s.stop(w)
			}
			s.finish(s.startAll("worker"), names, "1")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(startTeam(t, dir))
		})
	}
}
