package holdcmd

import (
	"context"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

func LockVerb() *command.Verb {
	return &command.Verb{
		Name: "lock", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1, Program: true,
		Options: []parse.Option{
			TryOption, WaitOption, leaseOption, conflictOption, labelOption,
			parse.Flag("", "shared", "acquire a shared (read) lock"),
			parse.Setting("", "delay", "DURATION", "keep the lock unavailable this long after a holder loses it; every client must set it"),
			compatibleOption, SessionOption,
		},
		TimeoutPerRequest: true, Group: "Coordination",
		Summary: "hold a lock while a program runs, or until Ctrl-C",
		Details: `The lock is granted in request order. A relative NAME is resolved under /locks. Its nodes are
created on demand and removed when unused. A signal cancels the wait or, without a PROGRAM, releases
the lock. --delay starts when the next waiter notices the loss and can run up to three seconds
longer.

A lock prevents overlap, not repetition: even with --try, a host that starts after another has
finished runs the program again. For a cron job on several hosts, see help once.

cox respects Curator, kazoo and go-zookeeper locks on the same path. Curator's InterProcessMutex and
go-zookeeper respect exclusive cox locks; any other combination needs --compatible.

With --lease, cox prints the lock node and returns. The lock is held until unlock or the end of the
session; see help session for sharing a session between commands. If the session already holds the
lock, --lease prints the same node, and a PROGRAM runs immediately and leaves the lock held.

With a PROGRAM, cox prints nothing. The program inherits standard input (except in the shell and
scripts), and cox forwards SIGINT, SIGTERM, SIGHUP and SIGQUIT to it. cox exits with the program's
status: 128+N if it was killed by signal N, 127 if it was not found, or 126 if it could not be
executed. The environment contains COXSWAIN_FENCE (a decimal fencing token that increases with each
holder), COXSWAIN_LOCK (the lock node) and COXSWAIN_SERVERS. The lock is released as soon as the
program exits, even if it leaves background processes running.

If the lock is lost, cox terminates the program's process group and exits with status 1. While
disconnected, it sends SIGTERM when 1/8 of the session timeout remains and SIGKILL when 1/16
remains. If the session was killed or the node deleted, it sends SIGKILL immediately. As long as cox
is running, two programs can overlap only if the lock is forcibly removed or clocks drift by more
than 1/16.

A suspended cox (SIGSTOP, system sleep) cannot terminate the program until it resumes, so another
holder may start once the session times out. If cox is killed, a watchdog in /bin/sh kills the process group.
Processes that leave that group are not tracked. Check the fencing token wherever two writers could
cause damage.

On a terminal, the program receives keyboard input and Ctrl-Z is ignored. A background program that
reads from the terminal is suspended until fg, and cox keeps the lock.

Use COXSWAIN_LOCK and COXSWAIN_FENCE to make writes conditional on holding the lock:

  cox lock backup -- ./backup.sh
  cox lock --try --label "before upgrade" backup -- ./backup.sh
  cox lock deploy -- sh -c 'cox multi "set /app/version 7" \
    "check $COXSWAIN_LOCK --if-czxid $COXSWAIN_FENCE"'
  why backup                 show the holder and waiters`,
		Run: runLock,
	}
}

func runLock(c *command.Call) error {
	path, err := c.PathOf(c.Args[0], layout.LocksRoot)
	if err != nil {
		return err
	}
	library, err := parseLibrary(c)
	if err != nil {
		return err
	}
	options := []recipes.LockOption{recipes.CompatibleWith(library)}
	if c.Has(labelOption.Long) {
		options = append(options, recipes.WithLabel([]byte(c.Values[labelOption.Long])))
	}
	delay, ok, err := c.Duration("delay")
	if err != nil {
		return err
	}
	if ok {
		options = append(options, recipes.LockDelay(delay))
	}
	a := acquisition{done: "Locked", path: path, shared: c.Has("shared"), acquire: func(ctx context.Context, cl *client.Client, try bool) (*recipes.Hold, error) {
		lock, readers := recipes.NewLock(cl, path, options...), recipes.NewRWLock(cl, path, options...)
		switch shared := c.Has("shared"); {
		case shared && try:
			return readers.TryRead(ctx)
		case shared:
			return readers.Read(ctx)
		case try:
			return lock.TryAcquire(ctx)
		}
		return lock.Acquire(ctx)
	}}
	if !a.shared {
		a.resume = func(ctx context.Context, cl *client.Client, node string) (*recipes.Hold, error) {
			return recipes.NewLock(cl, path, options...).Resume(ctx, node)
		}
	}
	return acquire(c, a)
}

func UnlockVerb() *command.Verb {
	return &command.Verb{
		Name: "unlock", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Group:   "Coordination",
		Summary: "release a lock that this session acquired with --lease",
		Details: `To release a semaphore or election acquired with --lease, give its full path, such as /semaphores/x
or /elections/x. Locks held by other sessions are unaffected; find the holder with why and use
kill-session.

  lock --lease backup
  unlock backup
  cox --session-file worker.session unlock backup`,
		Run: runUnlock,
	}
}

type UnlockedRecord struct {
	Path     string `json:"path"`     // the path of the lock, semaphore or election
	Released int    `json:"released"` // the number of grants released
}

func (r *UnlockedRecord) PrintText(o *render.Output) { o.Printf("Unlocked %s\n", r.Path) }

func runUnlock(c *command.Call) error {
	path, err := c.PathOf(c.Args[0], layout.LocksRoot)
	if err != nil {
		return err
	}
	if c.Single() && !c.SharesSession() {
		return c.Misuse("unlock needs the session that holds the lock: cox --session-file FILE (help session)")
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	tickets, err := recipes.Tickets(c.Ctx, cl, path)
	if err != nil {
		return err
	}
	if len(tickets) == 0 {
		e, err := recipes.Explain(c.Ctx, cl, path)
		if err != nil {
			return err
		}
		return &run.HeldError{Path: path, Text: "this session does not hold it", Holders: render.Holders(e, cl.Session().ID), Exit: command.ExitFailed}
	}
	for _, t := range tickets {
		if err := t.Release(c.Ctx, cl.Multi); err != nil {
			return err
		}
	}
	return c.Print(&UnlockedRecord{path, len(tickets)})
}
