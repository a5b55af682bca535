package contract

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
)

const (
	// workloadTTL is shorter than the longest faults, so some sessions expire.
	workloadTTL = 5 * time.Second
	// thinkTime is the longest pause between two operations of a client.
	thinkTime = 120 * time.Millisecond
)

// Workload runs one client per protocol and user. They read and write one register, watch it,
// compete for one lock and one election, and have tokens issued and revoked. With an odd Seed they
// do so inside Namespace.
type Workload struct {
	Deployment *Deployment
	Operator   *client.Client // an administrator with Config.Renew
	Seed       uint64
	// Healed is closed when all faults have ended. Each client must then complete every kind of
	// operation once more.
	Healed <-chan struct{}
}

// Result is what a Workload observed.
type Result struct {
	History    history.History // of the register, for history.CheckHistory
	Violations []string        // of the lock, login and progress guarantees
	Completed  map[string]int  // by "protocol operation"
}

type workloadRun struct {
	Workload
	start                    time.Time
	register, lock, election string
	user                     string // the unprivileged one
	users                    admin.Users

	mu      sync.Mutex
	result  Result
	uses    map[string][]history.Use // by lock or election
	callers int
}

// Run returns when all clients have finished or ctx is done.
func (w Workload) Run(ctx context.Context) (*Result, error) {
	name := "/" + strconv.FormatUint(w.Seed, 16)
	r := &workloadRun{
		Workload: w, start: time.Now(), uses: map[string][]history.Use{},
		register: KeysRoot + name, lock: LockRoot + name, election: ElectionRoot + name,
	}
	r.user, r.users = Confined, admin.UsersOf(w.Operator)
	if w.Seed%2 == 1 {
		r.user = Member
		r.Deployment, r.Operator = w.Deployment.inNamespace(w.Operator, Namespace)
	}
	r.result.Completed = map[string]int{}
	created, err := r.administer(ctx, client.CreateOp(r.register, nil, client.IfAbsent()),
		client.CreateOp(r.lock, nil, client.IfAbsent()), client.CreateOp(r.election, nil, client.IfAbsent()))
	if err != nil {
		return nil, err
	}
	r.result.History.Start = []history.Node{{Path: "/"}, {Path: EtcdRoot}, {Path: KeysRoot}, {Path: r.register, Stat: created[0].Stat}}

	var workers, watchers sync.WaitGroup
	var writes audit
	var auditErr error
	watchers.Go(func() { auditErr = writes.watch(ctx, r.Operator, r.register, created[0].Stat.Czxid) })
	for i, p := range Protocols {
		for j, user := range []string{Administrator, r.user} {
			if p.Name == Etcd.Name {
				user = r.user // an administrator has no namespace, and so another keyspace
			}
			worker := &worker{workloadRun: r, protocol: p, user: user, rng: rand.New(rand.NewPCG(w.Seed, uint64(2*i+j)))}
			workers.Go(func() { worker.run(ctx) })
		}
		watchers.Go(func() { r.watch(ctx, p, i, created[0].Stat.Czxid) })
	}
	workers.Wait()
	// Deleting the register ends the watches.
	op := r.begin(history.Input{Kind: history.Delete, Path: r.register})
	_, err = r.administer(ctx, client.DeleteOp(r.register), client.DeleteTreeOp(r.lock), client.DeleteTreeOp(r.election))
	r.record(op)
	watchers.Wait()
	writes.resolve(r.result.History.Operations)

	slices.SortFunc(r.result.History.Operations, func(a, b history.Operation) int { return cmp.Compare(a.Call, b.Call) })
	for path, uses := range r.uses {
		slices.SortFunc(uses, func(a, b history.Use) int { return cmp.Compare(a.At, b.At) })
		for _, v := range history.CheckUses(uses) {
			r.violate("%s had two holders: %v", path, v)
		}
	}
	return &r.result, errors.Join(err, auditErr)
}

// administer runs a transaction as the operator, and retries it if the operator's session expires.
func (r *workloadRun) administer(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
	for {
		results, err := r.Operator.Multi(ctx, ops...)
		transient := client.Retryable(err) || errors.Is(err, client.ErrSessionExpired) || errors.Is(err, client.ErrNoSpace)
		if !transient || !pause(ctx, pollInterval) {
			return results, err
		}
	}
}

// watch records the events of the register until its deletion, in as many sessions as it takes.
func (r *workloadRun) watch(ctx context.Context, p Protocol, server int, since client.Zxid) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream := history.Stream{Client: server, Path: r.register, Persistent: true, From: since, Upto: since}
	finished := false
	for ; ctx.Err() == nil; pause(ctx, thinkTime) {
		c, err := p.Dial(ctx, r.Deployment, Options{r.Deployment.From(server), r.Deployment.Tokens[r.user], workloadTTL})
		if err == nil {
			err = c.Watch(ctx, r.register, stream.Upto, func(e client.Event) {
				stream.Told, stream.Upto = append(stream.Told, history.Told{At: r.now(), Event: e}), e.Zxid
				if e.Type == client.EventDeleted {
					finished = true
					cancel()
				}
			})
			discard(ctx, c)
		}
		if errors.Is(err, ErrDenied) {
			r.violate("%s watch: valid token denied: %v", p.Name, err)
			return
		}
	}
	if !finished {
		r.violate("%s watch stalled at %v", p.Name, stream.Upto)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.History.Streams = append(r.result.History.Streams, stream)
}

// discard closes c, or leaves its session to expire.
func discard(ctx context.Context, c Client) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	_ = c.Close(ctx)
}

func (r *workloadRun) now() int64 { return int64(time.Since(r.start)) }

// begin returns an operation with an unknown outcome. Each has its own caller number, because it
// may take effect after the next one.
func (r *workloadRun) begin(in history.Input) history.Operation {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.callers++
	return history.Operation{
		Client: r.callers, Call: r.now(), Return: history.Never, In: in, Out: history.Output{Fate: history.Unknown},
	}
}

func (r *workloadRun) record(op history.Operation) {
	if op.Out.Fate != history.Unknown {
		op.Return = r.now()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.History.Operations = append(r.result.History.Operations, op)
}

func (r *workloadRun) violate(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Violations = append(r.result.Violations, fmt.Sprintf(format, args...))
}
