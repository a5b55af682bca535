//go:build unix

package renewal

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/recipes"
)

// A worker holds the lock of its name, waits for the lock "line", watches the node "tick", and consumes
// the queue of its name. It logs "turn", "watchINDEX VALUE" and "item VALUE". Any other line is an error.
type worker struct {
	user, name string
	watches    int
	since      client.Zxid
	log        *os.File
}

func (s *site) newWorker(language, user string, since client.Zxid) *worker {
	w := &worker{user: user, name: language + "-" + user, watches: 1, since: since}
	var err error
	w.log, err = os.OpenFile(w.name+".log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	s.check(err)
	s.Cleanup(func() { s.check(w.log.Close()) })
	return w
}

func (s *site) start(w *worker, input io.Reader, program string, args ...string) {
	cmd := exec.CommandContext(s.Context(), program, args...)
	cmd.Env = append(s.env(w.user), fmt.Sprintf("SINCE=%d", uint64(w.since)))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = input, w.log, w.log
	s.check(cmd.Start())
	s.Cleanup(func() { _ = cmd.Wait() }) // it was killed
}

func (s *site) startScript(w *worker, interpreter, script string) {
	w.watches = 10 // those beyond the eighth use HTTP/2
	s.start(w, nil, interpreter, script, root, w.name, fmt.Sprint(w.watches))
}

func (s *site) startCox(w *worker) {
	cox := binaries.Path(s, "cox")
	s.start(w, nil, cox, "lock", root+"/locks/"+w.name, "--", "sleep", "600")
	s.start(w, nil, cox, "lock", root+"/locks/line", "--", "echo", "turn")
	s.start(w, nil, cox, "watch", "--since", w.since.String(), root+"/tick", "--", "sh", "-c", "echo watch0 $COXSWAIN_VERSION")
	take := fmt.Sprintf("queue take %s/queues/%s -- sh -c 'echo item $(cat)'\n", root, w.name)
	s.start(w, strings.NewReader(strings.Repeat(take, 1000)), cox)
}

func (s *site) dial(user string) *client.Client {
	c, err := client.Dial(s.Context(), s.config(user))
	s.check(err)
	s.Cleanup(c.Detach)
	return c
}

func (s *site) startGo(w *worker) {
	c := s.dial(w.user)
	var running sync.WaitGroup
	s.Cleanup(running.Wait)
	for _, job := range []func(context.Context, *client.Client) error{w.hold, w.wait, w.watch, w.consume} {
		running.Go(func() {
			if err := job(s.Context(), c); err != nil {
				fmt.Fprintln(w.log, err)
			}
		})
	}
}

func (w *worker) hold(ctx context.Context, c *client.Client) error {
	hold, err := recipes.NewLock(c, root+"/locks/"+w.name).Acquire(ctx)
	for err == nil && sleep.For(ctx, 500*time.Millisecond) == nil {
		_, err = hold.Commit(ctx, client.CheckOp(root))
	}
	return err
}

func (w *worker) wait(ctx context.Context, c *client.Client) error {
	hold, err := recipes.NewLock(c, root+"/locks/line").Acquire(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintln(w.log, "turn")
	return hold.Release(ctx)
}

func (w *worker) watch(ctx context.Context, c *client.Client) error {
	watch, err := c.AddWatch(ctx, root+"/tick", client.Since(w.since), client.WithNode())
	if err != nil {
		return err
	}
	defer watch.Close()
	for event := range client.Until(ctx, watch.C()) {
		fmt.Fprintf(w.log, "watch0 %s\n", event.Data)
	}
	return watch.Err()
}

func (w *worker) consume(ctx context.Context, c *client.Client) error {
	for {
		item, err := recipes.NewQueue(c, root+"/queues/"+w.name).Take(ctx)
		if err != nil {
			return err
		}
		fmt.Fprintf(w.log, "item %s\n", item.Data())
		if _, err := item.Ack(ctx); err != nil {
			return err
		}
	}
}

// reconnecting matches the notes of cox, which takes up a new password or token by reconnecting.
var reconnecting = regexp.MustCompile(`^cox: (connection lost;|still disconnected:|connected to )`)

// finished reports whether w has had its turn and seen all ticks. It fails the test if w has logged an
// error, or has skipped or repeated a tick.
func (s *site) finished(w *worker, ticks int) bool {
	log, seen := string(s.read(w.log.Name())), map[string]int{}
	lines := 0
	for line := range strings.Lines(log) {
		if w.user != "certificate" && reconnecting.MatchString(line) {
			continue
		}
		kind, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		seen[kind]++
		lines++
		if kind != "turn" && value != fmt.Sprint(seen[kind]) {
			s.Fatalf("%s logged: %.800s", w.name, log[strings.Index(log, line):])
		}
	}
	return lines == 1+ticks*(1+w.watches)
}
