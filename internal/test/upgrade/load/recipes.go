package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

const (
	lockPath, turnsPath, queuePath = "/shared/lock", "/shared/turns", "/shared/queue"

	jobDelay = 300 * time.Millisecond // of delayed and retried jobs
	patience = time.Minute            // for progress in a healthy cluster on a busy machine
)

// sharedRecipes makes the users of several processes contend for one lock and serve one queue. Files
// in a common directory are the resources that these protect, so the checks do not rely on the
// cluster. No session may expire, so any error or repeated job ends the process.
type sharedRecipes struct {
	dir   string
	pause func() // sleeps for the load's current pace

	stopProducer, stopOthers context.CancelFunc
	producer, others         sync.WaitGroup

	turns, added, finished atomic.Int64
}

func (l *load) startRecipes(ctx context.Context, dir string) {
	s := &sharedRecipes{dir: dir, pause: func() { time.Sleep(time.Duration(l.pace.Load())) }}
	l.recipes = s
	var producing, working context.Context
	producing, s.stopProducer = context.WithCancel(ctx)
	working, s.stopOthers = context.WithCancel(ctx)
	s.producer.Go(func() {
		for producing.Err() == nil {
			must("adding a job", s.addJob(ctx, recipes.NewQueue(l.users[0].c, queuePath)))
			s.pause()
		}
	})
	for _, u := range l.users {
		s.others.Go(func() { must("contending for the lock", s.contend(working, u.c)) })
		s.others.Go(func() {
			must("consuming jobs", recipes.NewQueue(u.c, queuePath).Consume(working, func(ctx context.Context, job *recipes.Delivery) error {
				must("handling job "+string(job.Data()), s.handle(ctx, job))
				return nil
			}, recipes.WorkerOptions{}))
		})
	}
}

func must(doing string, err error) {
	if err != nil {
		log.Fatalf("%s: %v", doing, err)
	}
}

// contend takes turns at the lock until ctx is done.
func (s *sharedRecipes) contend(ctx context.Context, c *client.Client) error {
	for ctx.Err() == nil {
		hold, err := recipes.NewLock(c, lockPath).Acquire(ctx)
		if errors.Is(err, context.Canceled) {
			return nil
		}
		if err == nil {
			finishing := context.WithoutCancel(ctx)
			err = errors.Join(s.takeTurn(finishing, hold), hold.Err(), hold.Release(finishing))
		}
		if err != nil {
			return err
		}
		s.turns.Add(1)
	}
	return nil
}

// takeTurn fails if the lock has another holder, if its fence has not grown, or if the cluster has
// counted other turns than the holders have.
func (s *sharedRecipes) takeTurn(ctx context.Context, hold *recipes.Hold) error {
	inUse, record := filepath.Join(s.dir, "in-use"), filepath.Join(s.dir, "last-turn")
	if err := os.Mkdir(inUse, 0o700); err != nil {
		return fmt.Errorf("the lock has two holders: %w", err)
	}
	var turn, fence int64
	text, err := os.ReadFile(record)
	if err == nil {
		_, err = fmt.Sscan(string(text), &turn, &fence)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	results, err := hold.Commit(ctx, client.IncrOp(turnsPath, 1, client.OrCreate()))
	if err != nil {
		return err
	}
	if results[0].Count != turn+1 || int64(hold.Fence()) <= fence {
		return fmt.Errorf("turn %d with fence %d follows turn %d with fence %d", results[0].Count, int64(hold.Fence()), turn, fence)
	}
	s.pause()
	return errors.Join(os.WriteFile(record, fmt.Appendln(nil, turn+1, int64(hold.Fence())), 0o600), os.Remove(inUse))
}

// The kinds of jobs, which a producer adds in rotation.
const (
	_ = iota // a plain job
	delayedJob
	retriedJob
	jobWithResult
	jobKinds
)

// jobFile returns the file that exists from before a job is added until it is finished.
func (s *sharedRecipes) jobFile(producer int, number any) string {
	return filepath.Join(s.dir, fmt.Sprintf("job-%d-%v", producer, number))
}

func (s *sharedRecipes) addJob(ctx context.Context, queue *recipes.Queue) (err error) {
	number := s.added.Load()
	if err := os.WriteFile(s.jobFile(os.Getpid(), number), nil, 0o600); err != nil {
		return err
	}
	data := fmt.Append(nil, os.Getpid(), number)
	if number%jobKinds == delayedJob {
		_, err = queue.PutAfter(ctx, jobDelay, data)
	} else {
		_, err = queue.Put(ctx, data)
	}
	s.added.Add(1)
	return err
}

func (s *sharedRecipes) handle(ctx context.Context, job *recipes.Delivery) (err error) {
	var producer int
	var number int64
	if _, err := fmt.Sscan(string(job.Data()), &producer, &number); err != nil {
		return err
	}
	if number%jobKinds == retriedJob && job.Attempt() == 1 {
		return job.Retry(ctx, jobDelay)
	}
	if err := os.Remove(s.jobFile(producer, number)); err != nil {
		return fmt.Errorf("it was finished twice: %w", err)
	}
	if number%jobKinds == jobWithResult {
		_, err = job.Ack(ctx, client.IncrOp("/shared/results", 1, client.OrCreate()))
	}
	s.finished.Add(1)
	return err
}

// awaitProgress waits until this process has had another turn at the lock, and has added another job
// that some process has finished.
func (s *sharedRecipes) awaitProgress(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	turns, next := s.turns.Load(), s.added.Load()
	err := testkit.Wait(ctx, func() bool {
		if s.turns.Load() == turns || s.added.Load() == next {
			return false
		}
		_, err := os.Stat(s.jobFile(os.Getpid(), next))
		return errors.Is(err, fs.ErrNotExist)
	})
	if err != nil {
		return "", fmt.Errorf("no progress since turn %d and job %d (%v): %w", turns, next, s, err)
	}
	return s.String(), nil
}

// stop stops adding jobs, and stops the workers and contenders once those jobs are finished.
func (s *sharedRecipes) stop(ctx context.Context) (string, error) {
	s.stopProducer()
	s.producer.Wait()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var open []string
	var err error
	if testkit.Wait(ctx, func() bool {
		open, err = filepath.Glob(s.jobFile(os.Getpid(), "*"))
		return len(open) == 0
	}) != nil {
		return "", fmt.Errorf("jobs were lost: %v", open)
	}
	s.stopOthers()
	s.others.Wait()
	return s.String(), err
}

func (s *sharedRecipes) String() string {
	return fmt.Sprintf("%d turns at the lock, %d jobs added and %d finished so far", s.turns.Load(), s.added.Load(), s.finished.Load())
}
