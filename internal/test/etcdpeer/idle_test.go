//go:build interop

package etcdpeer

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

var acquisitions = flag.Int("etcd.acquisitions", 20_000, "lock acquisitions beside the idle watchers")

// The watched keys sort before, between and after the locks. One that ends in a slash is a prefix.
var (
	idleKeys     = []string{"/config/absent", "/leader", "/services/"}
	lockPrefixes = []string{"/jobs", "/locks"}
)

// idleWatcher yields "watching" whenever it has created a watch, and the key of each event.
type idleWatcher chan string

func (w idleWatcher) next(t *testing.T, language string) string {
	select {
	case line, open := <-w:
		if !open {
			t.Fatalf("the %s watcher has exited", language)
		}
		return line
	case <-time.After(3 * time.Minute): // gRPC's reconnect backoff reaches two minutes
		t.Fatalf("the %s watcher is silent", language)
		return ""
	}
}

func watchInGo(t *testing.T, addr string, revision int64) idleWatcher {
	w, c := make(idleWatcher, 100), dial(t, addr)
	for _, key := range idleKeys {
		options := []clientv3.OpOption{clientv3.WithRev(revision)}
		if strings.HasSuffix(key, "/") {
			options = append(options, clientv3.WithPrefix())
		}
		responses := c.Watch(t.Context(), key, options...)
		w <- "watching"
		go func() {
			if r := <-responses; len(r.Events) == 1 {
				w <- string(r.Events[0].Kv.Key)
			} else {
				w <- fmt.Sprint(r.Events, r.Err())
			}
		}()
	}
	return w
}

func watchInProgram(t *testing.T, addr string, revision int64, command []string) idleWatcher {
	cmd := exec.Command(command[0], slices.Concat(command[1:], []string{addr, fmt.Sprint(revision)}, idleKeys)...)
	w, lines := make(idleWatcher, 100), bufio.NewScanner(must(cmd.StdoutPipe()))
	start(t, cmd)
	go func() {
		defer close(w)
		for lines.Scan() {
			w <- lines.Text()
		}
	}()
	return w
}

// installWatchers returns the commands that start the Java and Python watchers.
func installWatchers(t *testing.T) (java, python []string) {
	run := func(name string, args ...string) {
		if output, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", name, err, output)
		}
	}
	dir := t.TempDir()
	run("mvn", "-q", "-B", "-f", "testdata/pom.xml", "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:build-classpath", "-Dmdep.outputFile="+dir+"/classpath")
	classpath := dir + ":" + string(must(os.ReadFile(dir+"/classpath")))
	run("javac", "-Xlint:all", "-Werror", "-proc:none", "-cp", classpath, "-d", dir, "testdata/IdleWatcher.java")
	run("python3", "-m", "venv", dir)
	run(dir+"/bin/pip", "install", "--quiet", "aetcd==1.0.0")
	return []string{"java", "-cp", classpath, "IdleWatcher"}, []string{dir + "/bin/python", "testdata/interop/idle_watcher.py"}
}

// lockAndUnlock makes the requests of an uncontended concurrency.Mutex.
func lockAndUnlock(ctx context.Context, c *clientv3.Client, name string, lease clientv3.LeaseID) error {
	key := fmt.Sprintf("%s/%x", name, lease)
	r, err := c.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
		Then(clientv3.OpPut(key, "", clientv3.WithLease(lease)), clientv3.OpGet(name+"/", clientv3.WithFirstCreate()...)).Commit()
	if err != nil {
		return err
	}
	if !r.Succeeded {
		return fmt.Errorf("%s is already locked", name)
	}
	return errorOf(c.Delete(ctx, key))
}

func acquireLocks(t *testing.T, c *clientv3.Client) {
	const workers = 256
	began := time.Now()
	group, ctx := errgroup.WithContext(t.Context())
	for worker := range workers {
		lease := must(c.Grant(t.Context(), 24*60*60)).ID
		group.Go(func() (err error) {
			for i := worker; i < *acquisitions && err == nil; i += workers {
				err = lockAndUnlock(ctx, c, fmt.Sprintf("%s/%d", lockPrefixes[i%len(lockPrefixes)], i), lease)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d lock acquisitions took %v", *acquisitions, time.Since(began).Round(time.Second))
}

func TestIdleWatchersSurviveLocksAndRestart(t *testing.T) {
	java, python := installWatchers(t)
	cluster, addrs := startCoxswain(t)
	c, ctx := dial(t, addrs...), t.Context()
	must(c.Put(ctx, "/services/old", ""))
	revision := must(c.Put(ctx, "/leader", "")).Header.Revision + 1
	watchers := map[string]idleWatcher{
		"Go":     watchInGo(t, addrs[0], revision),
		"Java":   watchInProgram(t, addrs[1], revision, java),
		"Python": watchInProgram(t, addrs[2], revision, python),
	}
	for language, w := range watchers {
		for range idleKeys {
			if line := w.next(t, language); line != "watching" {
				t.Fatalf("%s: %s", language, line)
			}
		}
	}

	acquireLocks(t, c)
	for range 75 { // push even a few acquisitions out of the history's 64 MiB
		retry(t, func() (any, error) { return c.Put(ctx, "/filler", strings.Repeat("x", 1<<20)) })
	}
	interrupt(cluster.Stop, cluster.Run, 0, 0, 1, 2)
	for i, addr := range addrs {
		must(0, cluster.WaitReady(ctx, i))
		r := <-dial(t, addr).Watch(ctx, lockPrefixes[0], clientv3.WithPrefix(), clientv3.WithRev(revision))
		if r.Err() != rpctypes.ErrCompacted {
			t.Fatalf("server %d: got %v, want a history that has moved on", i+1, r.Err())
		}
	}

	want := []string{"/config/absent", "/leader", "/services/new"}
	for _, key := range want {
		must(c.Put(ctx, key, ""))
	}
	for language, w := range watchers {
		var got []string
		for len(got) < len(want) {
			if line := w.next(t, language); line != "watching" {
				got = append(got, line)
			}
		}
		slices.Sort(got)
		t.Logf("%s got %q", language, got)
		if !slices.Equal(got, want) {
			t.Errorf("%s: want %q", language, want)
		}
	}
}
