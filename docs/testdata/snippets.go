// Package snippets is the start of a test file, to which TestGoExamples appends the manual's code.
package snippets

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"reflect"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

var _, _ = fmt.Println, strconv.Itoa // for the manual

// The first subscription to a signal starts a goroutine, which must be outside the bubble.
func init() { signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) }

// callAll calls each function on one new server. Only those named follow… may run until a deadline.
func callAll(t *testing.T, functions ...any) {
	synctest.Test(t, func(t *testing.T) {
		c := servertest.StartVirtual(t, 1).Client(t)
		for _, f := range functions {
			name := runtime.FuncForPC(reflect.ValueOf(f).Pointer()).Name()
			err := call(t.Context(), c, f)
			if follows := strings.Contains(name, ".follow"); err != nil && !(follows && errors.Is(err, context.DeadlineExceeded)) {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

func call(ctx context.Context, c *client.Client, f any) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	switch f := f.(type) {
	case func(context.Context, *client.Client) error:
		return f(ctx, c)
	case func(context.Context, *recipes.Queue) error:
		jobs := recipes.NewQueue(c, "jobs")
		if _, err := jobs.Put(ctx, []byte("photo-18.jpg")); err != nil {
			return err
		}
		return f(ctx, jobs)
	case func(context.Context, *client.Client, func() error) error:
		return f(ctx, c, func() error { return nil })
	case func(context.Context, *client.Client, func([]byte) error) error:
		return f(ctx, c, func([]byte) error { return errors.New("the job fails") })
	}
	return fmt.Errorf("no arguments are known for %T", f)
}
