//go:build interop && unix

package clients_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/recipes"
)

var workerLanguages = []string{"go", "blocking", "asyncio", "typescript"}

// A jobService is a cluster with the workers that testdata/jobs.py describes.
type jobService struct {
	testing.TB
	ctx     context.Context
	dir     string
	env     []string
	cluster servers
	c       *client.Client
	jobs    *recipes.Queue
}

// buildWorkers returns a directory with the server and the workers.
func buildWorkers(t testing.TB) string {
	dir := clients.NodeProject(t)
	check(t, binaries.Build(dir, "cmd/coxswain", "cmd/cox", "internal/test/clients/worker"))
	copyScript(t, dir, "jobs.mjs")
	copyScript(t, dir, "jobs.py")
	return dir
}

func startJobService(t testing.TB, dir string, flags ...string) *jobService {
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	s := &jobService{TB: t, ctx: ctx, dir: dir}
	data := t.TempDir()
	check(t, os.Symlink(filepath.Join(dir, "coxswain"), filepath.Join(data, "coxswain")))
	s.cluster, s.env = startCluster(ctx, t, data, flags...)
	var err error
	s.c, err = client.Dial(ctx, client.Config{Servers: s.cluster.Addrs(), SessionTimeout: time.Minute})
	check(t, err)
	t.Cleanup(func() { s.c.Detach() })
	s.jobs = recipes.NewQueue(s.c, "/queues/jobs")
	return s
}

type workerProcess struct {
	*exec.Cmd
	log    bytes.Buffer
	exited chan struct{}
}

// start returns once the worker handles SIGTERM.
func (s *jobService) start(language, mode string) *workerProcess {
	command := map[string][]string{"go": {filepath.Join(s.dir, "worker")}, "typescript": {"node", "jobs.mjs"}}[language]
	if command == nil {
		command = []string{clients.Python(s), "jobs.py"}
	}
	w := &workerProcess{Cmd: exec.Command(command[0], append(command[1:], mode, language)...), exited: make(chan struct{})}
	w.Dir, w.Env, w.Stderr = s.dir, s.env, &w.log
	output, err := w.StdoutPipe()
	check(s, errors.Join(err, w.Start()))
	_, err = bufio.NewReader(output).ReadString('\n')
	s.supervise(w)
	if err != nil {
		<-w.exited
		s.Fatalf("the %s worker did not start: %s", language, w.log.Bytes())
	}
	return w
}

// supervise kills a started worker at the end of the test, and shows its log after a failure.
func (s *jobService) supervise(w *workerProcess) {
	go func() { w.Wait(); close(w.exited) }()
	s.Cleanup(func() {
		w.kill()
		if s.Failed() {
			s.Logf("%s:\n%s", w.Args, w.log.Bytes()[max(0, w.log.Len()-20_000):])
		}
	})
}

func (w *workerProcess) kill() {
	w.Process.Kill()
	<-w.exited
}

// stop sends SIGTERM, and expects a clean exit.
func (s *jobService) stop(w *workerProcess) {
	err := w.Process.Signal(syscall.SIGTERM)
	select {
	case <-w.exited:
	case <-s.ctx.Done():
		w.kill()
	}
	if err != nil || !w.ProcessState.Success() {
		s.Fatalf("%s: %v, %v\n%s", w.Args, err, w.ProcessState, w.log.Bytes()[max(0, w.log.Len()-2000):])
	}
}

func (s *jobService) add(names ...string) {
	for batch := range slices.Chunk(names, 500) {
		var ops []client.Op
		for _, name := range batch {
			ops = append(ops, s.jobs.PutOp([]byte(name)))
		}
		_, err := s.c.Multi(s.ctx, ops...)
		check(s, err)
	}
}

// addInterrupted adds jobs that have been delivered once.
func (s *jobService) addInterrupted(names ...string) {
	s.add(names...)
	for range names {
		job, err := s.jobs.Take(s.ctx)
		check(s, err)
		defer func() { check(s, job.Release(s.ctx)) }()
	}
}

func (s *jobService) await(what string, done func() bool) {
	s.Helper()
	for range client.Until(s.ctx, time.Tick(5*time.Millisecond)) {
		if done() {
			return
		}
	}
	s.Fatalf("waiting for %s: %v", what, s.ctx.Err())
}

func (s *jobService) length() int {
	n, err := s.jobs.Len(s.ctx)
	check(s, err)
	return int(n)
}

func (s *jobService) awaitLength(most int) {
	s.await(fmt.Sprint("at most ", most, " jobs"), func() bool { return s.length() <= most })
}

// outcomes returns each job's successful attempt, or "failed". A job must have at most one outcome.
func (s *jobService) outcomes() map[string]string {
	outcomes := map[string]string{}
	for _, parent := range []string{"/results", "/queues/failed/items"} {
		for node, err := range s.c.List(s.ctx, parent, client.WithData()) {
			if errors.Is(err, client.ErrNoNode) || node.Path == parent {
				continue
			}
			check(s, err)
			name, outcome := path.Base(node.Path), string(node.Data)
			if parent != "/results" {
				name, outcome = string(node.Data), "failed"
			}
			if earlier, twice := outcomes[name]; twice {
				s.Errorf("job %s has the outcomes %s and %s", name, earlier, outcome)
			}
			outcomes[name] = outcome
		}
	}
	return outcomes
}

func (s *jobService) reset() {
	for _, root := range []string{"/results", "/queues"} {
		if _, err := s.c.DeleteTree(s.ctx, root); !errors.Is(err, client.ErrNoNode) {
			check(s, err)
		}
	}
}

func numbered(kind string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(kind, "-", i))
	}
	return names
}

// TestInteropWorkersAccountForEveryJob runs 2,000 jobs on workers in all languages, once while they
// are only stopped, and once while they and the leader are also killed.
func TestInteropWorkersAccountForEveryJob(t *testing.T) {
	dir, names := buildWorkers(t), numbered("good", 2000)
	for i := 0; i < len(names); i += 20 {
		names[i], names[i+10] = fmt.Sprint("bad-", i), fmt.Sprint("flaky-", i)
	}
	for _, faults := range []string{"stops", "kills"} {
		t.Run(faults, func(t *testing.T) {
			s := startJobService(t, dir)
			var workers []*workerProcess
			for _, language := range workerLanguages {
				workers = append(workers, s.start(language, "worker"))
			}
			const batch = 125 // 16 rounds: each worker is hit four times while it is busy
			counts := map[string]int{}
			for round := range len(names) / batch {
				before := s.length()
				s.add(names[round*batch:][:batch]...)
				s.awaitLength(before + batch*3/4)
				i := round % len(workers)
				if faults == "kills" && round/len(workers)%2 == 0 {
					workers[i].kill()
					counts["worker kills"]++
				} else {
					s.stop(workers[i])
					counts["stops"]++
				}
				if faults == "kills" && round%5 == 2 {
					leader, err := s.cluster.Leader(s.ctx)
					check(t, err)
					check(t, errors.Join(s.cluster.Kill(leader), s.cluster.Run(leader), s.cluster.WaitReady(s.ctx, leader)))
					counts["leader kills"]++
				}
				workers[i] = s.start(workerLanguages[i], "worker")
			}
			s.awaitLength(0)
			for _, w := range workers {
				s.stop(w)
			}
			outcomes := s.outcomes()
			for _, name := range names {
				kind, _, _ := strings.Cut(name, "-")
				got, want := outcomes[name], map[string]string{"good": "1", "flaky": "2", "bad": "failed"}[kind]
				if got == "" || got != want && (faults == "stops" || kind == "bad") {
					t.Errorf("job %s has the outcome %q, want %q", name, got, want)
				}
				if got == "failed" {
					counts[kind+" jobs in the failed queue"]++
				} else {
					counts["results"]++
				}
			}
			for _, what := range slices.Sorted(maps.Keys(counts)) {
				t.Log(counts[what], what)
			}
		})
	}
}

// TestInteropWorkerSparesNeighboursOfACrash restarts a worker that three of its eight jobs keep crashing.
func TestInteropWorkerSparesNeighboursOfACrash(t *testing.T) {
	dir := buildWorkers(t)
	for i, language := range workerLanguages {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			s := startJobService(t, dir)
			healthy, harmful := numbered("slow", 5), numbered("crash", 3)
			s.add(slices.Concat(harmful[:1], healthy[:i+1], harmful[1:2], healthy[i+1:], harmful[2:])...)
			w, crashes := s.start(language, "worker"), 0
			s.await("an empty queue", func() bool {
				select {
				case <-w.exited:
					w = s.start(language, "worker")
					crashes++
				default:
				}
				return s.length() == 0
			})
			outcomes := s.outcomes()
			for _, name := range healthy {
				if outcomes[name] == "" || outcomes[name] == "failed" {
					t.Errorf("job %s has the outcome %q", name, outcomes[name])
				}
			}
			for _, name := range harmful {
				if outcomes[name] != "failed" {
					t.Errorf("job %s has the outcome %q", name, outcomes[name])
				}
			}
			if crashes > 3*len(harmful) {
				t.Errorf("%d jobs with three attempts have caused %d crashes", len(harmful), crashes)
			}
		})
	}
}

// TestInteropWorkerFinishesItsJobsAfterSIGTERM also expects the stop to cost no other job an attempt.
func TestInteropWorkerFinishesItsJobsAfterSIGTERM(t *testing.T) {
	s := startJobService(t, buildWorkers(t))
	for _, language := range workerLanguages {
		s.reset()
		s.add(numbered("slow", 200)...)
		w := s.start(language, "worker")
		s.awaitLength(199)
		s.stop(w)
		for item, err := range s.jobs.Items(s.ctx) {
			if check(t, err); item.Attempts > 0 {
				t.Errorf("%s left %s %s after %d attempts", language, item.Name, item.State, item.Attempts)
			}
		}
		if done, left := len(s.outcomes()), s.length(); left == 0 || done+left != 200 {
			t.Errorf("%s finished %d jobs and left %d", language, done, left)
		}
	}
}

// TestInteropWorkerStopsAmongInterruptedJobs expects a stop to cost the jobs that have not started no attempt.
func TestInteropWorkerStopsAmongInterruptedJobs(t *testing.T) {
	s := startJobService(t, buildWorkers(t))
	for _, language := range workerLanguages {
		s.reset()
		s.addInterrupted(numbered("slow", 20)...)
		w := s.start(language, "worker")
		s.awaitLength(19)
		s.stop(w)
		for item, err := range s.jobs.Items(s.ctx) {
			if check(t, err); item.Attempts != 1 {
				t.Errorf("%s left %s %s after %d attempts", language, item.Name, item.State, item.Attempts)
			}
		}
		if done, left := len(s.outcomes()), s.length(); left == 0 || done+left != 20 {
			t.Errorf("%s finished %d jobs and left %d", language, done, left)
		}
	}
}

// TestInteropWorkerContinuesBesideALongJob expects that of an interrupted job too, after a pause.
func TestInteropWorkerContinuesBesideALongJob(t *testing.T) {
	dir := buildWorkers(t)
	for _, language := range workerLanguages {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			s := startJobService(t, dir)
			s.addInterrupted("endless")
			s.add("good")
			w := s.start(language, "worker")
			s.awaitLength(1)
			w.kill()
			if outcome := s.outcomes()["good"]; outcome != "1" || !strings.Contains(w.log.String(), "was interrupted before") {
				t.Errorf("the other job has the outcome %q; the log:\n%s", outcome, w.log.Bytes())
			}
		})
	}
}

// BenchmarkWorkerAgainstPool alternates between a worker and a hand-written pool, each with eight
// slots and 1,500 empty jobs, once per iteration. It reports the median rates, and the worker's
// rate and CPU time relative to the pool's.
func BenchmarkWorkerAgainstPool(b *testing.B) {
	dir, names := buildWorkers(b), numbered("good", 1500)
	for _, language := range workerLanguages {
		b.Run(language, func(b *testing.B) {
			s := startJobService(b, dir)
			rates, cpu := map[string][]float64{}, map[string][]float64{}
			measure := func(mode string) {
				s.reset()
				s.add(names...)
				w := s.start(language, mode)
				s.awaitLength(len(names) - 300) // warms up
				began, jobs := time.Now(), s.length()
				s.awaitLength(0)
				rates[mode] = append(rates[mode], float64(jobs)/time.Since(began).Seconds())
				w.kill()
				cpu[mode] = append(cpu[mode], (w.ProcessState.UserTime() + w.ProcessState.SystemTime()).Seconds())
			}
			for modes := []string{"pool", "worker"}; b.Loop(); slices.Reverse(modes) {
				measure(modes[0])
				measure(modes[1])
			}
			median := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
			b.ReportMetric(median(rates["pool"]), "pool-jobs/s")
			b.ReportMetric(median(rates["worker"]), "worker-jobs/s")
			b.ReportMetric(median(rates["worker"])/median(rates["pool"]), "rate-ratio")
			b.ReportMetric(median(cpu["worker"])/median(cpu["pool"]), "cpu-ratio")
			b.ReportMetric(0, "ns/op")
		})
	}
}
