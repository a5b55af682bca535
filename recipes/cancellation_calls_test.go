package recipes_test

import (
	"context"
	"io"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

// Arguments that several calls share.
var (
	someData    = []byte("1")
	someWrite   = client.SetOp("/node", someData)
	someService = recipes.Service{Name: "web", Address: "a:80"}
	someSpec    = recipes.InstanceSpec{Address: "a:80", Health: recipes.HealthPassing}
	increment   = func(n int) (int, error) { return n + 1, nil }
	finishJob   = func(context.Context, *recipes.Delivery) error { return nil }

	sceneClient = late(func(s *scene) any { return s.c })
	sceneConfig = late(func(s *scene) any { return s.config() })
	sceneCommit = late(func(s *scene) any { return s.c.Multi })
	// A ticket belongs to the session, not to a call, so the caller finds and withdraws it.
	ticketCommit = late(func(s *scene) any {
		s.keep(closeFunc(func() {
			tickets, err := recipes.Tickets(s.ctx, s.c, "/r")
			s.check(err)
			for _, ticket := range tickets {
				s.release(ticket)
			}
		}), nil)
		return s.c.Multi
	})
	// A claim belongs to the session that commits it.
	rivalCommit = late(func(s *scene) any {
		s.keep(closeFunc(func() { _, _ = s.rival.Multi(s.ctx, client.DeleteTreeOp("/r/items")) }), nil)
		return func(_ context.Context, ops ...client.Op) ([]client.Result, error) {
			return s.rival.Multi(s.ctx, ops...)
		}
	})
	uncachedZxid = late(func(s *scene) any {
		s.check(s.rival.Create(s.ctx, "/uncached", nil))
		return s.rival.LastZxid()
	})
	spareSession = late(func(s *scene) any {
		return s.keep(client.Dial(s.ctx, client.Config{Servers: s.cluster.Addrs(), DialContext: s.cluster.DialContext})).(*client.Client).Session().ID
	})
)

// changeLater unblocks a call by writing to /node.
func (s *scene) changeLater() { s.unblock = func() { _, _ = s.rival.Multi(s.ctx, someWrite) } }

// blockingCalls lists every exported call of client, plumbing and recipes that takes a context.
var blockingCalls = []subject{
	{"client", nil, calls{
		"Dial": {client.Dial, sceneConfig}, "Health": {client.Health, sceneConfig}, "Watchers": {client.Watchers, sceneConfig},
		"Until": {client.Until[int], late(func(*scene) any { return make(chan int) })},
	}},
	{"Client/reads", func(s *scene) any { return s.c }, calls{
		"ACL": {"/node"}, "Children": {"/node"}, "ChildrenPage": {"/node", "", 1}, "ChildrenSeq": {"/node"}, "Descendants": {"/node"},
		"Ephemerals": {"/"}, "EphemeralsOf": {spareSession, "/"}, "Exists": {"/node"}, "Get": {"/node"}, "List": {"/"},
		"ListPage": {"/", "", 1}, "May": {"", access.Read, "/node"}, "MultiRead": {[]client.ReadOp{client.ExistsOf("/node")}},
		"Ping": {}, "Quotas": {"/"}, "Sessions": {}, "SessionsAfter": {1}, "Sync": {}, "Usage": {}, "WhoAmI": {},
		"AddWatch": {"/node"}, "WatchTransactions": {"/node"}, "Namespace": {"none", rejected{}},
		"Outcome": {late(func(s *scene) any {
			ctx, cancel := context.WithTimeout(s.ctx, time.Nanosecond) // shorter than a round trip
			defer cancel()
			_, err := s.rival.Set(ctx, "/node", nil)
			id, _ := client.WriteOf(err)
			s.check(s.rival.Sync(s.ctx))
			return id
		})},
	}},
	{"Client/root", func(s *scene) any { return s.observed }, calls{"Namespaces": {}}},
	{"Client/writes", func(s *scene) any { return s.c }, calls{
		"Create": {"/new", someData}, "Set": {"/node", someData}, "Incr": {"/node/child", 1}, "Delete": {"/node/child"},
		"DeleteTree": {"/node"}, "DeleteAll": {"/node"}, "CopyTree": {"/node", "/new"}, "MoveTree": {"/node", "/new"}, "Multi": {someWrite},
		"Txn": {client.If().Then(someWrite)}, "SetACL": {"/node", access.List{}}, "KillSession": {spareSession},
		"Register":        {"/registered", someData},
		"RotatedLifetime": {"none", time.Hour},
		"RotateToken":     {"none", time.Hour, time.Minute, rejected{}},
		"Once": {late(func(s *scene) any { return "key" + time.Now().Format(time.StampNano) }), someData, late(func(s *scene) any {
			return func(ctx context.Context) error { _, err := s.c.Multi(ctx, someWrite); return err }
		})},
	}},
	{"plumbing", nil, calls{
		"Find":                  {plumbing.Find, sceneClient, "/", wire.FindTransient},
		"Mirrors":               {plumbing.Mirrors, sceneClient, "/"},
		"MirrorBatchWithLeases": {plumbing.MirrorBatchWithLeases, sceneClient, "/node", wire.Cluster{}, wire.Checkpoint{Next: "/"}},
		"MirrorStamps":          {plumbing.MirrorStamps, sceneClient, "/node", wire.Cluster{}, "/"},
		"Mirror":                {plumbing.Mirror, sceneClient, wire.MirrorCommand{Action: wire.MirrorForget, Path: "/node"}, rejected{}},
		"ImportPart":            {plumbing.ImportPart, sceneClient, &wire.ImportPart{}, rejected{}},
	}},
	{"Client/session", func(s *scene) any { return s.keep(client.Dial(s.ctx, s.config())) }, calls{"Close": {}, "Export": {}}},
	{"Registration", func(s *scene) any { return s.keep(s.c.Register(s.ctx, "/registered", nil)) }, calls{"Set": {someData}, "Close": {}}},
	{"TransactionWatch", func(s *scene) any {
		s.changeLater()
		return s.keep(s.c.WatchTransactions(s.ctx, "/node"))
	}, calls{"Next": {}}},

	{"recipes", nil, calls{
		"NewCache": {recipes.NewCache, sceneClient, "/node"}, "Explain": {recipes.Explain, sceneClient, late(heldLock)},
		"TakeTokens":  {recipes.TakeTokens, sceneClient, "/r", 20, 1, 1, time.Second},
		"FindQueues":  {recipes.FindQueues, sceneClient, "/"},
		"ExplainTree": {recipes.ExplainTree, sceneClient, late(heldLock)}, "Tickets": {recipes.Tickets, sceneClient, late(heldLock)},
		"ExplainTreeUpTo": {recipes.ExplainTreeUpTo, sceneClient, late(heldLock), 100},
	}},
	{"recipes/ticket", nil, calls{"FindTicket": {recipes.FindTicket, sceneClient, late(heldLock), "/r/lock-0000000000", client.Zxid(1), rejected{}}}},
	{"Barrier", func(s *scene) any {
		s.check(recipes.NewBarrier(s.rival, "/r").Raise(s.ctx))
		s.unblock = func() { _ = recipes.NewBarrier(s.rival, "/r").Lift(s.ctx) }
		return recipes.NewBarrier(s.c, "/r")
	}, calls{"Raise": {}, "Lift": {}, "Wait": {}}},
	{"Cache", func(s *scene) any { return s.keep(recipes.NewCache(s.ctx, s.c, "/node")) }, calls{"Wait": {uncachedZxid}}},
	{"Config", func(s *scene) any {
		config := recipes.NewConfig[int](s.c, "/r")
		s.check(config.Set(s.ctx, 1))
		s.check(config.Set(s.ctx, 2))
		return config
	}, calls{"Get": {}, "Set": {3}, "Update": {increment}, "Rollback": {1}, "At": {1}, "History": {}, "Watch": {}, "Delete": {}, "Schema": {}, "Check": {3}}},
	{"Counter", func(s *scene) any { return recipes.NewCounter(s.c, "/r") }, calls{"Get": {}, "Add": {1}, "CompareAndSet": {0, 1}, "Set": {1}}},
	{"DoubleBarrier/alone", func(s *scene) any { return recipes.NewDoubleBarrier(s.c, "/r", 1) }, calls{"Enter": {}}},
	{"DoubleBarrier/incomplete", func(s *scene) any { return recipes.NewDoubleBarrier(s.c, "/r", 2) }, calls{"Enter": {}}},
	{"Attendance", func(s *scene) any {
		rival := make(chan *recipes.Attendance)
		go func() { a, _ := recipes.NewDoubleBarrier(s.rival, "/r", 2).Enter(s.ctx); rival <- a }()
		own := s.keep(recipes.NewDoubleBarrier(s.c, "/r", 2).Enter(s.ctx))
		s.blockedBy(<-rival, nil)
		return own
	}, calls{"Leave": {}, "Release": {}}},
	{"Election", func(s *scene) any {
		s.blockedBy(recipes.NewElection(s.rival, "/r").Campaign(s.ctx, nil))
		return recipes.NewElection(s.c, "/r")
	}, calls{"Campaign": {someData}, "Leader": {}, "Observe": {}, "Enter": {someData, true, ticketCommit}, "Join": {someData, ticketCommit}}},
	{"Election/resumed", func(s *scene) any { return recipes.NewElection(s.c, "/r") }, calls{
		"Resume": {late(func(s *scene) any {
			return s.keep(recipes.NewElection(s.c, "/r").Enter(s.ctx, nil, true, s.c.Multi)).(recipes.Ticket).Path()
		})},
	}},
	{"Leadership", func(s *scene) any { return s.keep(recipes.NewElection(s.c, "/r").Campaign(s.ctx, nil)) }, calls{
		"Proclaim": {someData}, "Resign": {}, "ResignWhenFollowed": {},
	}},
	{"MemoryGate", func(s *scene) any {
		gate, busy := recipes.NewMemoryGate(0), make(chan struct{})
		acting, finish := context.WithCancel(s.ctx)
		go gate.Do(s.ctx, "r", 1, func() error { close(busy); <-acting.Done(); return nil })
		<-busy
		s.blockedBy(closeFunc(finish), nil)
		return gate
	}, calls{"Admit": {"r", 2}, "AdmitShared": {"r", 2}, "Do": {"r", 2, func() error { return nil }}}},
	{"ZnodeGate", func(s *scene) any { return recipes.NewZnodeGate(s.c, "/r") }, calls{"Admit": {"r", 2}, "AdmitShared": {"r", 2}}},
	{"Group", func(s *scene) any {
		s.keep(recipes.NewGroup(s.rival, "/r").Join(s.ctx, "rival", nil))
		return recipes.NewGroup(s.c, "/r")
	}, calls{"Join": {"me", someData}, "Members": {}, "Watch": {}}},
	{"Membership", func(s *scene) any { return s.keep(recipes.NewGroup(s.c, "/r").Join(s.ctx, "me", nil)) }, calls{"Set": {someData}, "Leave": {}}},
	{"Lock/free", func(s *scene) any { return recipes.NewLock(s.c, "/r") }, calls{
		"Acquire": {}, "TryAcquire": {}, "Enter": {true, ticketCommit}, "Join": {ticketCommit},
		"Resume": {late(func(s *scene) any {
			return s.keep(recipes.NewLock(s.c, "/r").Enter(s.ctx, true, s.c.Multi)).(recipes.Ticket).Path()
		})},
	}},
	{"Lock/held", func(s *scene) any { heldLock(s); return recipes.NewLock(s.c, "/r") }, calls{"Acquire": {}, "TryAcquire": {rejected{}}}},
	{"Lock/several", func(s *scene) any { heldLock(s); return recipes.NewMultiLock(s.c, []string{"/q", "/r"}) }, calls{"Acquire": {}}},
	{"Hold", func(s *scene) any { return s.keep(recipes.NewLock(s.c, "/r").Acquire(s.ctx)) }, calls{"Commit": {someWrite}, "Release": {}}},
	{"Ticket/holding", func(s *scene) any { return s.keep(recipes.NewLock(s.c, "/r").Enter(s.ctx, true, s.c.Multi)) }, calls{
		"Held": {}, "Release": {sceneCommit}, "Set": {someData, sceneCommit},
	}},
	{"Ticket/queued", func(s *scene) any {
		heldLock(s)
		return s.keep(recipes.NewLock(s.c, "/r").Enter(s.ctx, true, s.c.Multi))
	}, calls{"Wait": {}, "Withdraw": {}, "Await": {true, sceneCommit}}},
	{"ReentrantLock/free", func(s *scene) any { return recipes.NewReentrantLock(s.c, "/r") }, calls{"Acquire": {}, "TryAcquire": {}}},
	{"ReentrantLock/held", func(s *scene) any { heldLock(s); return recipes.NewReentrantLock(s.c, "/r") }, calls{"Acquire": {}}},
	{"ReentrantHold", func(s *scene) any { return s.keep(recipes.NewReentrantLock(s.c, "/r").Acquire(s.ctx)) }, calls{
		"Commit": {someWrite}, "Release": {},
	}},
	{"RWLock/free", func(s *scene) any { return recipes.NewRWLock(s.c, "/r") }, calls{"TryRead": {}, "TryWrite": {}, "JoinRead": {ticketCommit}}},
	{"RWLock/held", func(s *scene) any {
		s.blockedBy(recipes.NewRWLock(s.rival, "/r").Write(s.ctx))
		return recipes.NewRWLock(s.c, "/r")
	}, calls{"Read": {}, "Write": {}}},
	{"WriteHold", func(s *scene) any { return s.keep(recipes.NewRWLock(s.c, "/r").Write(s.ctx)) }, calls{"Downgrade": {}}},
	{"Lease", func(s *scene) any { return recipes.NewLease(s.c, "/lease") }, calls{
		"TryAcquire": {someData, time.Hour},
		"Resume": {late(func(s *scene) any {
			return s.keep(recipes.NewLease(s.rival, "/lease").TryAcquire(s.ctx, nil, time.Hour)).(*recipes.LeaseHold).Fence()
		})},
	}},
	{"LeaseHold", func(s *scene) any { return s.keep(recipes.NewLease(s.c, "/lease").TryAcquire(s.ctx, nil, time.Hour)) }, calls{
		"Commit": {someWrite}, "Renew": {}, "Release": {},
	}},
	{"Once", func(s *scene) any { return recipes.NewOnce(s.c, "/r", time.Hour) }, calls{
		"Do": {"key", func(context.Context, *recipes.Hold) ([]byte, []client.Op, error) { return nil, nil, nil }},
	}},
	{"Partitioner", func(s *scene) any { return onePartition(s) }, calls{"Join": {"me"}, "Assigned": {(<-chan struct{})(nil), "me", []string{}}}},
	{"Partitions", func(s *scene) any {
		partitions := s.keep(onePartition(s).Join(s.ctx, "me")).(*recipes.Partitions)
		s.blockedBy(<-partitions.C(), nil)
		return partitions
	}, calls{"Close": {}}},
	{"Partition", func(s *scene) any {
		return s.keep(<-s.keep(onePartition(s).Join(s.ctx, "me")).(*recipes.Partitions).C(), nil)
	}, calls{"Release": {}}},
	{"Queue/filled", func(s *scene) any { return filledQueue(s) }, calls{
		"Put": {someData}, "PutAfter": {time.Hour, someData}, "Len": {}, "Items": {}, "Consumers": {}, "TryTake": {},
		"Cancel": {firstItem}, "Abort": {firstItem}, "Job": {firstItem}, "Await": {firstItem},
		"Move": {firstItem, "/other"}, "Consume": {finishJob, recipes.WorkerOptions{StopTimeout: idleAt}},
		"Pause": {}, "Paused": {}, "Resume": {}, "ExchangeFor": {recipes.Exchange{Take: 2}, rivalCommit},
	}},
	{"Queue/failed", func(s *scene) any {
		q := filledQueue(s)
		s.check(s.keep(q.Take(s.ctx)).(*recipes.Delivery).Fail(s.ctx, io.EOF))
		return q
	}, calls{"Failed": {}, "Failures": {"/r/items/500-0000000001"}, "Requeue": {firstItem}, "Cancel": {firstItem}}},
	{"Queue/scheduled", func(s *scene) any {
		s.check(recipes.NewQueue(s.rival, "/r").Schedule(s.ctx, "s", "@yearly", "", nil))
		return recipes.NewQueue(s.c, "/r")
	}, calls{"Schedule": {"s", "@daily", "", someData}, "Unschedule": {"s"}, "Schedules": {}}},
	{"Queue/claimed", func(s *scene) any { return filledQueue(s) }, calls{
		"Claimed": {late(func(s *scene) any {
			return s.keep(recipes.NewQueue(s.c, "/r").Take(s.ctx)).(*recipes.Delivery).Fence()
		})},
		"AllClaimed": {late(func(s *scene) any {
			return s.keep(recipes.NewQueue(s.c, "/r").Take(s.ctx)).(*recipes.Delivery).Fence()
		})},
		"RetryOps": {late(func(s *scene) any {
			return s.keep(recipes.NewQueue(s.c, "/r").Take(s.ctx)).(*recipes.Delivery).Path()
		}), time.Hour},
	}},
	{"Queue/empty", func(s *scene) any {
		s.unblock = func() { _, _ = recipes.NewQueue(s.rival, "/r").Put(s.ctx, nil) }
		return recipes.NewQueue(s.c, "/r")
	}, calls{"Take": {}, "TakeFor": {true, rivalCommit}}},
	{"Queue/contended", func(s *scene) any {
		s.check(s.rival.Create(s.ctx, "/r/tickets", nil, client.Parents()))
		return filledQueue(s)
	}, calls{"Take": {}}},
	{"Delivery", func(s *scene) any { return s.keep(filledQueue(s).Take(s.ctx)) }, calls{
		"Ack": {}, "Finish": {someData, time.Second}, "Progress": {someData}, "Retry": {time.Hour}, "Move": {"/other"}, "Release": {},
		"Fail": {io.EOF}, "Postpone": {time.Hour}, "PutBack": {io.EOF, recipes.WorkerOptions{}},
	}},
	{"RateLimiter", func(s *scene) any {
		s.check(recipes.NewRateLimiter(s.rival, "/r", 20, 1).Wait(s.ctx, 1))
		return recipes.NewRateLimiter(s.c, "/r", 20, 1)
	}, calls{"Allow": {1}, "Attempt": {1}, "Wait": {1}, "SetLimit": {10, 2}}},
	{"Registry", func(s *scene) any {
		s.keep(recipes.NewRegistry(s.rival, "/r").Register(s.ctx, recipes.Service{Name: "web", Address: "b:80"}))
		return recipes.NewRegistry(s.c, "/r")
	}, calls{"Services": {}, "Lookup": {"web"}, "LookupAll": {}, "Watch": {"web"}, "Register": {someService}}},
	{"Discovery", func(s *scene) any { return s.keep(recipes.NewRegistry(s.c, "/r").Watch(s.ctx, "web")) }, calls{"Wait": {uncachedZxid}}},
	{"Instance", func(s *scene) any { return s.keep(recipes.NewRegistry(s.c, "/r").Register(s.ctx, someService)) }, calls{
		"Close": {}, "Update": {[]string{"eu"}, map[string]string{}},
	}},
	{"InstanceRecord", func(s *scene) any {
		record, err := recipes.NewRegistry(s.c, "/r").Record("web", "a", 0)
		s.check(err)
		s.check(record.Put(s.ctx, someSpec, s.c.Multi))
		return record
	}, calls{"Put": {someSpec, sceneCommit}, "SetHealth": {recipes.HealthCritical, "", sceneCommit}, "Delete": {sceneCommit}}},
	{"Semaphore/free", func(s *scene) any { return recipes.NewSemaphore(s.c, "/r", 2) }, calls{"TryAcquire": {1}, "SetPermits": {3}, "Join": {1, ticketCommit}}},
	{"Semaphore/full", func(s *scene) any {
		s.blockedBy(recipes.NewSemaphore(s.rival, "/r", 2).Acquire(s.ctx, 2))
		return recipes.NewSemaphore(s.c, "/r", 2)
	}, calls{"Acquire": {1}}},
	{"Sequencer", func(s *scene) any { return recipes.NewSequencer(s.c, "/r") }, calls{"Next": {}, "NextN": {2}}},
	{"TwoPhase/new", func(s *scene) any { return recipes.NewTwoPhase(s.c, "/r") }, calls{"Begin": {"t", []string{"a"}, someData}}},
	{"TwoPhase/open", func(s *scene) any {
		rival := begunTransaction(s)
		s.unblock = func() { _ = rival.Vote(s.ctx, "t", "a", true) }
		return recipes.NewTwoPhase(s.c, "/r")
	}, calls{"Vote": {"t", "a", true}, "Decide": {"t"}, "Await": {"t"}, "Abort": {"t"}, "Pending": {"a"}}},
	{"TwoPhase/decided", func(s *scene) any {
		s.check(begunTransaction(s).Abort(s.ctx, "t"))
		return recipes.NewTwoPhase(s.c, "/r")
	}, calls{"Done": {"t", "a"}}},
	{"Value", func(s *scene) any {
		s.check(recipes.NewValue[int](s.rival, "/r").Set(s.ctx, 1))
		return recipes.NewValue[int](s.c, "/r")
	}, calls{"Get": {}, "Set": {2}, "CompareAndSet": {1, 2}, "Update": {increment}, "Watch": {}}},
}

type closeFunc func()

func (f closeFunc) Close() { f() }

// heldLock makes the rival hold a lock until the call is unblocked, and returns its path.
func heldLock(s *scene) any {
	s.blockedBy(recipes.NewLock(s.rival, "/r").Acquire(s.ctx))
	return "/r"
}

func onePartition(s *scene) *recipes.Partitioner {
	return recipes.NewPartitioner(s.c, "/r", []string{"p"})
}

func filledQueue(s *scene) *recipes.Queue {
	s.check(recipes.NewQueue(s.rival, "/r").Put(s.ctx, nil))
	return recipes.NewQueue(s.c, "/r")
}

// begunTransaction begins a transaction as the rival, and aborts and completes it after the call.
func begunTransaction(s *scene) *recipes.TwoPhase {
	rival := recipes.NewTwoPhase(s.rival, "/r")
	s.keep(closeFunc(func() {
		_, _ = rival.Abort(s.ctx, "t")
		_ = rival.Done(s.ctx, "t", "a")
	}), rival.Begin(s.ctx, "t", []string{"a"}, nil))
	return rival
}

// firstItem is the ID of the item in a filledQueue.
var firstItem = late(func(s *scene) any {
	names, _, err := s.rival.Children(s.ctx, "/r/items")
	s.check(err)
	return names[0]
})
