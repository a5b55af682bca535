// Command app is an ordinary application for the comparison with the releases. It is compiled
// against each version's own packages, so it may use only what the oldest of them exports.
//
// Its argument is a config in JSON. Each line of its input names a step, which all its clients take.
// It then prints a JSON array of the errors in that step:
//
//	open     connect, and read ROOT
//	watch    watch ROOT recursively, and read ROOT when the first event arrives
//	abandon  open further watches, and give them up before they fire
//	lock     acquire a lock for each client
//	burst    start many writes at once, on the first client
//	await    wait until each watch reports ROOT/end, which must follow the expected deletions
//	check    confirm that the locks are still held
//	close    end the sessions
//
// The programs in ../testdata do the same in Python and JavaScript.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
)

// concurrentClients is how many clients take a step at the same time.
const concurrentClients = 8

type config struct {
	Library            string
	Servers            []string
	CA, User, Password string
	Root               string
	TimeoutMS          int // of each call
	SessionMS          int
	Clients            int
	Watches            int // of each client
	Burst, Deletions   int
	Steady             bool // a native lock holder must stay connected

	tls *tls.Config
}

func (c *config) sessionTimeout() time.Duration { return time.Duration(c.SessionMS) * time.Millisecond }

// A session is one client of a library.
type session interface {
	read(ctx context.Context, path string) error
	write(ctx context.Context, path string) error
	// watch passes the events at and below path to handle, until stop is called.
	watch(ctx context.Context, path string, handle func(event)) (stop func(), err error)
	lock(ctx context.Context, name string) (check func(context.Context) error, err error)
	close(ctx context.Context) error
}

// An event reports a change, or else that the watch has failed.
type event struct {
	path    string
	deleted bool
	err     error
}

var libraries = map[string]func(context.Context, *config) (session, error){
	"go": dialNative, "zookeeper": dialZooKeeper, "etcd": dialEtcd, "http": dialHTTP, "dns": dialDNS,
}

type app struct {
	config
	sessions []session
	checks   []func(context.Context) error
	watching sync.WaitGroup
	closing  atomic.Bool

	mu     sync.Mutex
	errors []string
}

func main() {
	a := &app{errors: []string{}}
	if err := json.Unmarshal([]byte(os.Args[1]), &a.config); err != nil {
		log.Fatal(err)
	}
	if a.CA != "" {
		var err error
		if a.tls, err = client.LoadTLS(a.CA, "", ""); err != nil {
			log.Fatal(err)
		}
	}
	a.sessions = make([]session, a.Clients)
	a.checks = make([]func(context.Context) error, a.Clients)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		a.step(lines.Text())
		a.mu.Lock()
		if err := json.NewEncoder(os.Stdout).Encode(a.errors); err != nil {
			log.Fatal(err)
		}
		a.errors = a.errors[:0]
		a.mu.Unlock()
	}
}

func (a *app) step(name string) {
	switch name {
	case "open":
		a.each(a.Clients, concurrentClients, a.open)
	case "watch":
		a.each(a.Clients*a.Watches, concurrentClients, func(ctx context.Context, i int) error {
			return a.watch(ctx, a.sessions[i%a.Clients])
		})
	case "abandon":
		a.each(a.Clients, concurrentClients, func(ctx context.Context, i int) error {
			stop, err := a.sessions[i].watch(ctx, a.Root+"/quiet", func(event) {})
			if err == nil {
				stop()
			}
			return err
		})
	case "lock":
		a.each(a.Clients, concurrentClients, func(ctx context.Context, i int) (err error) {
			a.checks[i], err = a.sessions[i].lock(ctx, fmt.Sprintf("app-%d-%d", os.Getpid(), i))
			return err
		})
	case "burst":
		a.each(a.Burst, a.Burst, func(ctx context.Context, i int) error {
			return a.sessions[0].write(ctx, fmt.Sprintf("%s-burst-%d", a.Root, i))
		})
	case "await":
		a.watching.Wait()
	case "check":
		a.each(a.Clients, concurrentClients, func(ctx context.Context, i int) error { return a.checks[i](ctx) })
	case "close":
		a.closing.Store(true)
		a.each(a.Clients, concurrentClients, func(ctx context.Context, i int) error { return a.sessions[i].close(ctx) })
	default:
		log.Fatalf("unknown step %q", name)
	}
}

// each makes n calls, a limited number at a time, and records their errors.
func (a *app) each(n, limit int, call func(ctx context.Context, i int) error) {
	var calls sync.WaitGroup
	slots := make(chan struct{}, limit)
	for i := range n {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			ctx, cancel := context.WithTimeout(context.Background(), time.Duration(a.TimeoutMS)*time.Millisecond)
			defer cancel()
			a.record(call(ctx, i))
		})
	}
	calls.Wait()
}

func (a *app) record(err error) {
	if err != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.errors = append(a.errors, err.Error())
	}
}

func (a *app) open(ctx context.Context, i int) (err error) {
	if a.sessions[i], err = libraries[a.Library](ctx, &a.config); err != nil {
		return err
	}
	return a.sessions[i].read(ctx, a.Root)
}

func (a *app) watch(ctx context.Context, s session) error {
	deletions, finished := 0, false
	finish := func(err error) {
		finished = true
		a.record(err)
		a.watching.Done()
	}
	a.watching.Add(1)
	_, err := s.watch(ctx, a.Root, func(e event) {
		switch {
		case finished || a.closing.Load():
		case e.err != nil:
			finish(fmt.Errorf("the watch failed after %d deletions: %w", deletions, e.err))
		case e.deleted:
			deletions++
			if deletions == 1 { // the response may wait behind all events, so it has no deadline
				a.watching.Go(func() { a.record(s.read(context.Background(), a.Root)) })
			}
		case !strings.HasSuffix(e.path, "/end"):
		case deletions != a.Deletions:
			finish(fmt.Errorf("the watch reported %d of %d deletions", deletions, a.Deletions))
		default:
			finish(nil)
		}
	})
	return err
}

var errGap = errors.New("events were dropped")
