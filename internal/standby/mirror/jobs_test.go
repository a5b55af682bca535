package mirror

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

var jobSeeds = flag.Uint64("jobs.seeds", 1, "number of seeds for TestJobsSurviveKillsAndAPromotion")

// A job's data is its name. A job of the queue "counted" or of a schedule increments doneRoot/NAME
// and stores its result in resultRoot/NAME when it finishes. The worker acknowledges those of "batched"
// by itself.
const (
	queuesRoot   = root + "/queues"
	countedQueue = queuesRoot + "/counted" // its jobs fail in place
	batchedQueue = queuesRoot + "/batched" // its jobs move to failedQueue
	failedQueue  = queuesRoot + "/failed"
	doneRoot     = root + "/done"
	resultRoot   = root + "/results"
)

// A jobLedger records what producers and handlers have seen in both clusters.
type jobLedger struct {
	*testing.T
	mu        sync.Mutex
	chance    *rand.Rand
	began     time.Time         // when the schedules were created
	ids       map[string]string // by name
	succeeded map[string]bool   // a handler has returned nil
	events    map[string]int    // to show that the run has used every feature
}

func (l *jobLedger) intN(n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.chance.IntN(n)
}

func (l *jobLedger) note(event string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.events[event]++
	}
}

func (l *jobLedger) identify(name, id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if first, known := l.ids[name]; known && first != id {
		l.Errorf("%s had the ID %s, and now has %s", name, first, id)
	}
	l.ids[name] = id
}

// A jobSite runs producers, workers and an operator on one cluster.
type jobSite struct {
	*jobLedger
	cluster *servertest.Cluster
	c       *client.Client
	healthy atomic.Bool // handlers no longer fail
	workers [3]func(kill bool)

	stored []string // names of the jobs that the cluster has confirmed; guarded by mu

	// These are also guarded by mu.
	counted []countedJob
	aborted map[string]bool // by name; false if the outcome is unknown
	squeeze int             // incremented before and after each full quota
}

// A countedJob is a job of countedQueue that its producer no longer adds.
type countedJob struct {
	name, id string
	squeeze  int // the site's value before the job was added
}

func newJobSite(l *jobLedger, servers int) *jobSite {
	cluster := servertest.StartVirtual(l.T, servers)
	return &jobSite{jobLedger: l, aborted: map[string]bool{}, cluster: cluster, c: cluster.Client(l.T, func(c *client.Config) { c.Renew = true })}
}

func (s *jobSite) handle(ctx context.Context, job *recipes.Delivery) error {
	name := string(job.Data())
	if !job.Due().IsZero() {
		name = fmt.Sprint(name, job.Due().Unix())
	}
	s.identify(name, job.ID())
	token := []byte(fmt.Sprint(name, " ", job.Attempt(), " ", job.Fence()))
	if job.Origin() == countedQueue {
		_ = job.Progress(ctx, token) // the next call gets the same error
	}
	if err := sleep.For(ctx, time.Duration(s.intN(600))*time.Millisecond); err != nil {
		return err
	}
	switch fate := s.intN(10); {
	case s.healthy.Load():
	case fate < 3:
		return errors.New("try again")
	case fate == 3:
		err := job.Fail(ctx, errors.New("give up"))
		s.note("fail", err)
		return err
	case fate == 4:
		err := job.Postpone(ctx, time.Second)
		s.note("postpone", err)
		return err
	case fate == 5:
		if <-ctx.Done(); ctx.Err() == context.DeadlineExceeded {
			s.note("timeout", nil)
		}
		return nil // this must not acknowledge the job
	}
	if job.Origin() == countedQueue {
		_, err := job.Finish(ctx, token, time.Hour,
			client.IncrOp(doneRoot+"/"+name, 1, client.OrCreate()), client.CreateOp(resultRoot+"/"+name, token, client.IfAbsent()))
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.succeeded[name] = true
	return nil
}

// startWorker starts a process that consumes both queues. If it is killed, it sends nothing more.
func (s *jobSite) startWorker() (stop func(kill bool)) {
	alive, die := context.WithCancel(context.Background())
	c := s.cluster.Client(s.T, func(c *client.Config) {
		c.SessionTimeout, c.Renew = 4*time.Second, true
		c.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if alive.Err() != nil {
				return nil, net.ErrClosed
			}
			conn, err := s.cluster.DialContext(ctx, network, addr)
			if err == nil {
				context.AfterFunc(alive, func() { _ = conn.Close() })
			}
			return conn, err
		}
	})
	ctx, cancel := context.WithCancel(alive)
	var running sync.WaitGroup
	for path, failed := range map[string]string{countedQueue: "", batchedQueue: failedQueue} {
		options := recipes.WorkerOptions{
			Concurrency: 4, MaxAttempts: 3, FailedQueue: failed, RetryDelay: 200 * time.Millisecond,
			Timeout: time.Second, StopTimeout: 100 * time.Millisecond,
		}
		running.Go(func() {
			if err := recipes.NewQueue(c, path).Consume(ctx, s.handle, options); err != nil {
				s.Errorf("a worker has ended: %v", err)
			}
		})
	}
	return func(kill bool) {
		if kill {
			die()
			time.Sleep(time.Millisecond) // virtual; the connection closes
		}
		cancel()
		running.Wait()
		closing, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = c.Close(closing)
		die()
	}
}

// produce adds each job at least twice, with its name as the key.
func (s *jobSite) produce(ctx context.Context, prefix string) {
	for n := 0; sleep.For(ctx, 200*time.Millisecond) == nil; n++ {
		queue := []string{countedQueue, batchedQueue}[n%2]
		name, delay := fmt.Sprint(prefix, "-", queue[len(queuesRoot)+1:], n), time.Duration(s.intN(4)/3)*time.Second
		squeeze := s.squeezeBy(0)
		for confirmed := 0; confirmed < 2; {
			id, err := recipes.NewQueue(s.c, queue).PutAfter(s.Context(), delay, []byte(name), recipes.Key(name, time.Hour), recipes.Priority(s.intN(3)))
			if errors.Is(err, client.ErrQuotaExceeded) {
				s.note("full quota", nil)
				break
			} else if err != nil {
				time.Sleep(100 * time.Millisecond) // virtual
				continue
			}
			confirmed++
			s.identify(name, id)
			s.mu.Lock()
			s.stored = append(s.stored, name)
			if confirmed == 2 && queue == countedQueue {
				s.counted = append(s.counted, countedJob{name, id, squeeze})
			}
			s.mu.Unlock()
		}
	}
}

func (s *jobSite) squeezeBy(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.squeeze += n
	return s.squeeze
}

// inspect looks up recent jobs, and aborts some of them.
func (s *jobSite) inspect(ctx context.Context) {
	for sleep.For(ctx, 30*time.Millisecond) == nil {
		s.mu.Lock()
		recent := s.counted[max(len(s.counted)-10, 0):]
		s.mu.Unlock()
		if len(recent) == 0 {
			continue
		}
		j := recent[s.intN(len(recent))]
		if job := s.lookUp(j); job.Path == "" || s.intN(15) > 0 {
			continue
		}
		err := recipes.NewQueue(s.c, countedQueue).Abort(s.Context(), j.id)
		s.note("abort", err)
		s.mu.Lock()
		s.aborted[j.name] = err == nil
		s.mu.Unlock()
	}
}

// lookUp checks a job's state against what its handlers have committed. It returns the zero Job if a
// request fails.
func (s *jobSite) lookUp(j countedJob) recipes.Job {
	job, err := recipes.NewQueue(s.c, countedQueue).Job(s.Context(), []string{j.id, path.Base(j.id)}[s.intN(2)])
	committed, readErr := s.c.Get(s.Context(), resultRoot+"/"+j.name)
	if err != nil || readErr != nil && !errors.Is(readErr, client.ErrNoNode) {
		return recipes.Job{}
	}
	mayBeEvicted := j.squeeze%2 == 1 || j.squeeze != s.squeezeBy(0)
	s.mu.Lock()
	aborted, mayBeAborted := s.aborted[j.name]
	s.mu.Unlock()
	var ok bool
	switch finished := readErr == nil; job.State {
	case recipes.ItemFinished:
		s.note("result", nil)
		ok = finished && !aborted && (string(job.Result) == string(committed.Data) || job.ResultDropped && mayBeEvicted) &&
			strings.HasPrefix(string(committed.Data), fmt.Sprint(j.name, " ", job.Attempts, " "))
	case recipes.ItemCanceled:
		ok = mayBeAborted && !finished
	case recipes.ItemUnknown:
		ok = mayBeEvicted && (finished || mayBeAborted)
	default:
		ok = !aborted && (job.Progress == nil || strings.HasPrefix(string(job.Progress), fmt.Sprint(j.name, " ", job.Attempts, " ")))
	}
	if !ok || job.ID != j.id {
		s.Errorf("%s is %+v; it was aborted: %t, and has committed %q", j.name, job, aborted, committed.Data)
	}
	return job
}

// requeue requeues the failed jobs, and returns the IDs of all jobs. An error leaves them incomplete.
func (s *jobSite) requeue() (ids []string, err error) {
	for _, path := range []string{countedQueue, failedQueue, batchedQueue} {
		q := recipes.NewQueue(s.c, path)
		for item, listErr := range q.Items(s.Context()) {
			err = errors.Join(err, listErr)
			ids = append(ids, item.ID())
			if item.State == recipes.ItemFailed || listErr == nil && path == failedQueue {
				s.note("requeue from "+path, q.Requeue(s.Context(), item.ID()))
			}
		}
	}
	return ids, err
}

func (s *jobSite) setQuota(nodes int64) {
	testkit.Eventually(s.T, "the quota to change", func() bool {
		return admin.ChangeQuota(s.Context(), s.c, queuesRoot, func(q *access.Quota) { q.Nodes.Hard = nodes }) == nil
	})
}

func (s *jobSite) schedule() {
	q := recipes.NewQueue(s.c, countedQueue)
	testkit.Eventually(s.T, "the schedules", func() bool {
		return q.Schedule(s.Context(), "all", "*/2 * * * * *", "Europe/Berlin", []byte("all-"), recipes.RunMissed()) == nil &&
			q.Schedule(s.Context(), "latest", "*/3 * * * * *", "", []byte("latest-")) == nil
	})
}

// work runs the cluster through each kind of fault a number of times, in random order. It calls
// halfway in the middle.
func (s *jobSite) work(prefix string, rounds int, halfway func()) {
	for i := range s.workers {
		s.workers[i] = s.startWorker()
	}
	ctx, stop := context.WithCancel(s.Context())
	var producing sync.WaitGroup
	defer producing.Wait()
	defer stop()
	producing.Go(func() { s.produce(ctx, prefix) })
	producing.Go(func() { s.inspect(ctx) })
	pause := func() { time.Sleep(time.Duration(500+s.intN(2000)) * time.Millisecond) } // virtual
	replaceWorker := func(kill bool) {
		i := s.intN(len(s.workers))
		s.workers[i](kill)
		s.workers[i] = s.startWorker()
		s.schedule()
	}
	killServers := func(servers ...int) {
		for _, i := range servers {
			s.cluster.Kill(i)
		}
		pause()
		var starting sync.WaitGroup
		for _, i := range servers {
			starting.Go(func() { s.cluster.Run(i) })
		}
		starting.Wait()
	}
	faults := slices.Repeat([]func(){
		func() { replaceWorker(true) },
		func() { replaceWorker(true) },
		func() { replaceWorker(false) },
		func() { killServers(s.cluster.Leader()) },
		func() { killServers([]int{0, 1, 2}[:s.cluster.Len()]...) },
		func() {
			s.squeezeBy(1)
			defer s.squeezeBy(1)
			s.setQuota(10)
			pause()
			s.workers[0](true)
			s.workers[0] = s.startWorker()
			_, _ = s.requeue() // a later call repeats what fails
			pause()
			s.setQuota(1e6)
		},
		func() {
			q := recipes.NewQueue(s.c, []string{countedQueue, batchedQueue}[s.intN(2)])
			s.note("pause", q.Pause(s.Context()))
			pause()
			testkit.Eventually(s.T, "the queue to resume", func() bool { return q.Resume(s.Context()) == nil })
		},
	}, rounds)
	for total := len(faults); len(faults) > 0; {
		if len(faults) == total/2 {
			halfway()
		}
		pause()
		i := s.intN(len(faults))
		faults[i]()
		faults = slices.Delete(faults, i, i+1)
		_, _ = s.requeue() // a later call repeats what fails
	}
}

// drain finishes all jobs, and checks that each of the stored ones has finished once.
func (s *jobSite) drain() {
	s.healthy.Store(true)
	q := recipes.NewQueue(s.c, countedQueue)
	must(s.T, errors.Join(q.Resume(s.Context()), recipes.NewQueue(s.c, batchedQueue).Resume(s.Context())))
	end := time.Now()
	testkit.Eventually(s.T, "the schedules to catch up", func() bool {
		schedules, err := q.Schedules(s.Context())
		return err == nil && schedules[0].Next.After(end) && schedules[1].Next.After(end)
	})
	must(s.T, errors.Join(q.Unschedule(s.Context(), "all"), q.Unschedule(s.Context(), "latest")))
	empty := 0 // a job that moves can be missing from one listing
	testkit.Eventually(s.T, "the queues to drain", func() bool {
		empty++
		if left, err := s.requeue(); err != nil || len(left) > 0 {
			empty = 0
		}
		return empty == 2
	})
	for _, stop := range s.workers {
		stop(false)
	}
	done := map[string]bool{}
	var runs []int64
	for node, err := range s.c.ChildrenSeq(s.Context(), doneRoot, client.WithData()) {
		must(s.T, err)
		if done[node.Name] = true; string(node.Data) != "1" {
			s.Errorf("%s has finished %s times", node.Name, node.Data)
		}
		if due, scheduled := strings.CutPrefix(node.Name, "all-"); scheduled {
			seconds, _ := strconv.ParseInt(due, 10, 64)
			runs = append(runs, seconds)
		}
	}
	for _, name := range s.stored {
		switch aborted, mayBeAborted := s.aborted[name]; {
		case aborted && done[name]:
			s.Errorf("%s has finished although it was aborted", name)
		case !done[name] && !s.succeeded[name] && !mayBeAborted:
			s.Errorf("%s was lost", name)
		}
	}
	for _, j := range s.counted {
		if job := s.lookUp(j); job.Path != "" || job.State == "" {
			s.Errorf("in the end, %s is %+v", j.name, job)
		}
	}
	if first, last := runs[0], runs[len(runs)-1]; int64(len(runs)) != (last-first)/2+1 || first > s.began.Unix()+2 || last < end.Unix()-2 {
		s.Errorf("from %d to %d, the schedule ran at %d", s.began.Unix(), end.Unix(), runs)
	}
	s.Logf("%d jobs were stored, and the schedule ran %d times", len(slices.Compact(s.stored)), len(runs))
}

// TestJobsSurviveKillsAndAPromotion uses every feature of queues while workers and servers are killed
// and the quota is full. Halfway, the standby stops following. It is then promoted and treated alike.
// TestReleasedClustersOpen in internal/test/golden covers the jobs that earlier releases stored.
func TestJobsSurviveKillsAndAPromotion(t *testing.T) {
	testkit.SkipSlow(t)
	defer slog.SetLogLoggerLevel(slog.SetLogLoggerLevel(slog.LevelError + 1)) // hundreds of jobs fail
	for seed := range *jobSeeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				l := &jobLedger{T: t, chance: rand.New(rand.NewPCG(seed, 1)), ids: map[string]string{}, succeeded: map[string]bool{}, events: map[string]int{}}
				source, target := newJobSite(l, 3), newJobSite(l, 1)
				create(t, source.c, queuesRoot, client.Parents())
				create(t, source.c, doneRoot)
				create(t, source.c, resultRoot)
				source.schedule()
				l.began = time.Now()
				mirror := start(t, sideOf(configOf(source.cluster)), sideOf(configOf(target.cluster)))
				source.work("source", 2, func() {
					l.mu.Lock()
					target.stored, target.counted = slices.Clone(source.stored), slices.Clone(source.counted)
					target.aborted, target.squeeze = maps.Clone(source.aborted), source.squeeze
					l.mu.Unlock()
					awaitNode(t, target.c, create(t, source.c, root+"/copied"), true)
					_ = mirror.stop() // it was canceled
				})
				source.drain()
				for name := range source.aborted { // the mirror may have copied a later abort
					if _, known := target.aborted[name]; !known {
						target.aborted[name] = false
					}
				}
				if _, err := recipes.NewQueue(target.c, countedQueue).TryTake(t.Context()); err == nil {
					t.Fatal("the standby has delivered a job")
				}
				// The source has finished all jobs, so forget those that the standby must finish again.
				for _, path := range []string{batchedQueue, failedQueue} {
					for item, err := range recipes.NewQueue(target.c, path).Items(t.Context()) {
						must(t, err)
						maps.DeleteFunc(l.succeeded, func(name string, _ bool) bool { return l.ids[name] == item.ID() })
					}
				}
				_, err := Promote(t.Context(), target.c, root, SequenceGapDefault, false, time.Minute)
				must(t, err)
				target.work("target", 1, func() {})
				target.drain()
				if t.Log(l.events); len(l.events) != 9 {
					t.Error("a feature was not used")
				}
			})
		})
	}
}
