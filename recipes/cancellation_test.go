package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"net"
	"path/filepath"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/tap"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// returnWithin is how long a cancelled call may take, even if no server responds. It covers
	// the grace period for deleting the call's nodes.
	returnWithin = 600 * time.Millisecond

	// repeats is how often a step is tried again, because a select chooses among ready cases at
	// random. The runs without the race detector do that, at a fifth of the cost.
	repeats = 3

	// A call that waits for a rival is idle at idleAt, and unblocked at unblockAt. One that has not
	// returned by blockedAt waits forever.
	idleAt    = 20 * time.Millisecond
	unblockAt = 40 * time.Millisecond
	blockedAt = 100 * time.Millisecond
)

// TestEveryCallHonoursItsContext cancels each call in blockingCalls at each of its steps: before it
// begins, around every request, at every frame, and while it is idle. It does so with a server that
// responds and with one that falls silent at that step. The call must return, and leave no
// goroutine, watch or node in the client or the server.
//
// It counts goroutines, so it must not run in parallel with other tests.
func TestEveryCallHonoursItsContext(t *testing.T) {
	testkit.SkipSlow(t)
	for _, subject := range blockingCalls {
		t.Run(subject.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t)
				for _, method := range slices.Sorted(maps.Keys(subject.calls)) {
					for step := 0; s.try(subject, method, step, false); step++ {
						s.try(subject, method, step, true)
						for i := 0; i < repeats && !raceDetector(); i++ {
							s.try(subject, method, step, false)
						}
					}
				}
			})
		})
	}
}

func raceDetector() bool {
	build, _ := debug.ReadBuildInfo()
	return build != nil && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

func TestCancellationCoversEveryBlockingCall(t *testing.T) {
	covered := map[string]bool{}
	for _, subject := range blockingCalls {
		receiver, _, _ := strings.Cut(subject.name, "/")
		for method := range subject.calls {
			covered[receiver+"."+method] = true
		}
	}
	for _, pkg := range []string{"client", "internal/clientside/plumbing", "recipes"} {
		for call := range blockingFunctions(t, pkg) {
			if !covered[call] {
				t.Errorf("%s takes a context but is missing from blockingCalls", call)
			}
		}
	}
}

// blockingFunctions returns the exported functions of a package that take a context, by
// names such as Lock.Acquire and recipes.Tickets.
func blockingFunctions(t *testing.T, pkg string) map[string]*ast.FuncType {
	files, err := filepath.Glob(filepath.Join("..", pkg, "*.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no source of %s: %v", pkg, err)
	}
	functions := map[string]*ast.FuncType{}
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || !f.Name.IsExported() || !hasContext(f.Type.Params) || hasContext(f.Type.Results) {
				continue // a function that derives a context does not block
			}
			receiver := filepath.Base(pkg)
			if f.Recv != nil {
				receiver, _, _ = strings.Cut(strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*"), "[")
			}
			functions[receiver+"."+f.Name.Name] = f.Type
		}
	}
	return functions
}

func hasContext(fields *ast.FieldList) bool {
	return fields != nil && slices.ContainsFunc(fields.List, func(f *ast.Field) bool { return types.ExprString(f.Type) == "context.Context" })
}

// A subject is a receiver in some state, and the methods to call on it.
type subject struct {
	name    string           // the type or package, optionally followed by /state
	prepare func(*scene) any // returns the receiver; nil for a package
	calls   calls
}

// calls maps a method to its arguments after the context. For a package, the first is the function.
type calls map[string]args

type args []any

// A late argument is computed once the receiver has been prepared.
type late func(*scene) any

// rejected, as the last argument, marks a call that the server rejects.
type rejected struct{}

// stage is a server with an observed client, reused by the scenes of one subject.
type stage struct {
	*testing.T
	cluster  *servertest.Cluster
	observed *client.Client
	plain    *client.Client
	scenes   int
	idle     int          // goroutines in the bubble before the first scene
	writes   atomic.Int64 // sent by the observed clients

	mu     sync.Mutex
	onStep func()        // nil outside the call under test
	silent chan struct{} // holds back responses until it is closed; may be nil
}

func newStage(t *testing.T) *stage {
	s := &stage{T: t, cluster: servertest.StartVirtual(t, 1)}
	s.plain = s.cluster.Client(t)
	s.observed = s.cluster.Client(t, func(cfg *client.Config) { *cfg = s.config() })
	s.idle = bubble.Goroutines()
	return s
}

// config returns the configuration of a client that reports its steps.
func (s *stage) config() client.Config {
	return client.Config{
		Servers: s.cluster.Addrs(),
		Observe: func(context.Context, string, string) (trace client.Trace, _ func(client.CallEnd)) {
			s.step()
			return trace, func(client.CallEnd) { s.step() }
		},
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			s.step()
			conn, err := s.cluster.DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			open, closed := context.WithCancel(context.Background())
			count := tap.Requests(func(r *wire.Request, frame []byte) []byte {
				if r.Kind.Write() {
					s.writes.Add(1)
				}
				return frame
			})
			up := func(body []byte) []byte { s.step(); return count(body) }
			down := func(body []byte) []byte {
				if silent := s.step(); silent != nil {
					select {
					case <-silent:
					case <-open.Done():
					}
				}
				return tap.Pass(body)
			}
			return notifyingConn{tap.Wrap(conn, up, down), closed}, nil
		},
	}
}

type notifyingConn struct {
	net.Conn
	closed func()
}

func (c notifyingConn) Close() error { c.closed(); return c.Conn.Close() }

func (s *stage) step() (silent <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.onStep != nil {
		s.onStep()
	}
	return s.silent
}

// scene is one call in a subtree of its own.
type scene struct {
	*stage
	ctx      context.Context // is never cancelled
	c, rival *client.Client
	unblock  func() // runs at unblockAt, if set
	opened   []any  // released when the scene ends
}

func (s *stage) newScene() *scene {
	s.scenes++
	root := fmt.Sprint("/scene", s.scenes)
	sc := &scene{stage: s, ctx: context.Background()}
	sc.c, _ = s.observed.Chroot(root) // the path is valid
	sc.rival, _ = s.plain.Chroot(root)
	sc.check(s.plain.Create(sc.ctx, root+"/node/child", []byte("1"), client.Parents()))
	return sc
}

// keep returns the result of a preparation, which must succeed, and releases it after the call.
func (s *scene) keep(v any, err error) any {
	s.Helper()
	s.check(err)
	s.opened = append(s.opened, v)
	return v
}

func (s *scene) check(results ...any) {
	s.Helper()
	if err, _ := results[len(results)-1].(error); err != nil {
		s.Fatal("preparing:", err)
	}
}

// blockedBy is like keep for a resource of the rival that the call must wait for.
func (s *scene) blockedBy(v any, err error) {
	s.Helper()
	s.keep(v, err)
	s.unblock = func() { s.release(v) }
}

// release ignores errors, because the call under test may have released v already.
func (s *scene) release(v any) {
	switch v := v.(type) {
	case interface{ Close() }:
		v.Close()
	case interface{ Close(context.Context) error }:
		_ = v.Close(s.ctx)
	case interface{ Release(context.Context) error }:
		_ = v.Release(s.ctx)
	case interface{ Resign(context.Context) error }:
		_ = v.Resign(s.ctx)
	case interface{ Leave(context.Context) error }:
		_ = v.Leave(s.ctx)
	case recipes.Ticket:
		_, _ = v.Withdraw(s.ctx)
		_ = v.Release(s.ctx, s.c.Multi)
	}
}

// try cancels one call at the given step, and reports whether the call got that far.
func (s *stage) try(subject subject, method string, step int, silent bool) (reached bool) {
	what := fmt.Sprintf("%s.%s cancelled at step %d (silent server: %t)", subject.name, method, step, silent)
	synctest.Wait()
	goroutines := runtime.NumGoroutine()
	sc := s.newScene()
	call, wantRejected := sc.bind(subject, method)

	ctx, cancel := context.WithCancel(sc.ctx)
	defer cancel()
	steps, resume := 0, make(chan struct{})
	s.mu.Lock()
	s.onStep = func() {
		steps++
		if steps == step+1 {
			reached = true
			if silent {
				s.silent = resume
			}
			cancel()
		}
	}
	s.mu.Unlock()
	s.step()
	var results []any
	var err error
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		results, err = call(ctx)
	}()
	var unblocking sync.WaitGroup
	idle, unblock, blocked := time.After(idleAt), time.After(unblockAt), time.After(blockedAt)
	for waiting := true; waiting; {
		select {
		case <-idle:
			s.step()
		case <-unblock:
			if sc.unblock != nil {
				unblocking.Go(sc.unblock)
			}
		case <-blocked:
			cancel()
		case <-ctx.Done():
			waiting = false
		case <-returned:
			waiting = false
		}
	}
	select {
	case <-returned:
	case <-time.After(returnWithin):
		s.Fatalf("%s: still blocked %v after its context ended\n%s", what, returnWithin, bubble.Stacks())
	}
	s.mu.Lock()
	s.onStep, s.silent = nil, nil
	s.mu.Unlock()
	close(resume)
	unblocking.Wait()
	switch {
	case wantRejected:
	case err != nil && ctx.Err() == nil:
		s.Fatalf("%s.%s fails without being cancelled: %v", subject.name, method, err)
	case err != nil && !errors.Is(err, context.Canceled):
		s.Errorf("%s: the error does not wrap the context's: %v", what, err)
	}
	if err == nil {
		sc.opened = append(sc.opened, results...)
	}
	for _, v := range slices.Backward(sc.opened) {
		sc.release(v)
	}
	for pause := time.Millisecond; ; pause *= 2 {
		time.Sleep(pause)
		left := sc.leftovers(goroutines)
		if left == "" {
			return reached
		} else if pause > time.Second {
			s.Fatalf("%s: left behind %s\n%s", what, left, bubble.Stacks())
		}
	}
}

// leftovers describes what remains of the scene, or returns "".
func (s *scene) leftovers(goroutines int) string {
	s.check(s.c.Sync(s.ctx)) // follows the writes that the call abandoned
	for e, err := range s.c.List(s.ctx, "/", client.WithStats()) {
		s.check(err)
		if e.Stat.Kind == client.KindEphemeral || e.Path == "/lease" {
			return "node " + e.Path
		}
	}
	synctest.Wait()
	if n := s.cluster.Server(0).Status().Watches; n > 0 {
		return fmt.Sprint(n, " watches")
	}
	// The first count is fast, but includes the shared server, which runs outside the bubble.
	if n := runtime.NumGoroutine() - goroutines; n > 0 && bubble.Goroutines() > s.idle {
		return fmt.Sprint(n, " goroutines")
	}
	return ""
}

// bind prepares subject and returns a function that calls method and drains the iterator that it
// returns, if any.
func (s *scene) bind(subject subject, method string) (call func(context.Context) ([]any, error), wantRejected bool) {
	var f reflect.Value
	arguments := subject.calls[method]
	if subject.prepare == nil {
		f, arguments = reflect.ValueOf(arguments[0]), arguments[1:]
	} else {
		f = reflect.ValueOf(subject.prepare(s)).MethodByName(method)
	}
	in := make([]reflect.Value, 1)
	for i, a := range arguments {
		_, wantRejected = a.(rejected)
		if wantRejected {
			break
		}
		if compute, ok := a.(late); ok {
			a = compute(s)
		}
		v := reflect.ValueOf(a)
		if !f.Type().IsVariadic() || i+2 < f.Type().NumIn() {
			v = v.Convert(f.Type().In(i + 1))
		}
		in = append(in, v)
	}
	return func(ctx context.Context) (results []any, err error) {
		in[0] = reflect.ValueOf(ctx)
		for _, out := range f.Call(in) {
			switch {
			case out.Kind() == reflect.Func && out.Type().CanSeq2():
				for _, failure := range out.Seq2() {
					err, _ = failure.Interface().(error)
				}
			case out.Kind() == reflect.Func:
				for range out.Seq() {
				}
			case out.Type() == reflect.TypeFor[error]():
				err, _ = out.Interface().(error)
			case !out.IsZero():
				results = append(results, out.Interface())
			}
		}
		return results, err
	}, wantRejected
}
