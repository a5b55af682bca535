package golden

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

// TestReleasedClustersOpen opens three killed servers that hold jobs in every state and have no
// snapshot, and the backup, export and standby that the release made of them.
func TestReleasedClustersOpen(t *testing.T) { eachRelease(t, releases, openCluster) }

func openCluster(t *testing.T, r release) {
	if *record != "" {
		if r.needs(t, "jobs.json") {
			recordCluster(t, r)
		}
		return
	}
	atEachLevel(t, "three servers", func(t *testing.T, reachLevel func(*site)) {
		s := reopen(t, r, "server-1.zip", "server-2.zip", "server-3.zip")
		s.resume(0, 1) // the third is dead
		s.checkNodes(1)
		s.resume(2)
		reachLevel(s)
		s.checkNodes(2)
		s.checkJobs(directory)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := s.cluster.Agreed(ctx)
		s.must(err)
	})
	if r.level >= backupLevel {
		atEachLevel(t, "backup", func(t *testing.T, reachLevel func(*site)) {
			s := newSite(t, r)
			s.run("coxswain restore $TESTDATA/jobs.backup")
			s.start()
			reachLevel(s)
			s.checkJobs(copied)
		})
		t.Run("export", func(t *testing.T) {
			s := newSite(t, r)
			s.start()
			s.run("cox import $TESTDATA/jobs.jsonl")
			s.checkJobs(exported)
		})
	}
	if r.level >= standbyLevel {
		atEachLevel(t, "standby", func(t *testing.T, reachLevel func(*site)) {
			source := reopen(t, r, "server-1.zip", "server-2.zip", "server-3.zip")
			source.resume(0, 1, 2)
			standby := reopen(t, r, "standby.zip")
			standby.resume(0)
			reachLevel(source)
			if _, stderr, status := standby.execute("cox", "create", "/queues/denied"); status != 1 || !strings.Contains(stderr, "read-only standby") {
				t.Errorf("writing to the standby: exit status %d: %s", status, stderr)
			}
			standby.mirror(source, "/queues/after-upgrade")
			reachLevel(standby)
			standby.run("cox mirror promote /queues --rehearsal")
			standby.checkJobs(copied)
		})
	}
}

// startCluster starts n new servers that need no login.
func startCluster(t *testing.T, r release, n int) *site {
	s := newSite(t, r)
	s.anonymous = true
	others, err := process.Loopback(n - 1)
	s.must(err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s.cluster, err = process.StartAt(ctx, filepath.Join(binDir, "coxswain"), s.dir, append([]process.Place{s.place}, others...))
	s.must(err)
	t.Cleanup(func() { s.must(s.cluster.Close()) })
	if r.level > 1 { // the first release does not report its level
		testkit.Until(ctx, t, "the release's level", func() bool {
			status, err := s.cluster.Status(ctx, 0)
			return err == nil && status.Level >= r.level
		})
	}
	return s
}

// reopen returns stopped servers whose data directories are the given archives, at new addresses.
func reopen(t *testing.T, r release, archives ...string) *site {
	s := startCluster(t, r, len(archives))
	s.must(s.cluster.Close())
	var addrs string
	for i := range archives {
		addrs += fmt.Sprintf(" %d=%s", i+1, s.cluster.RaftAddr(i))
	}
	for i, name := range archives {
		s.unzip(name, fmt.Sprint(i+1))
		s.run(fmt.Sprint("coxswain members update --data-dir ", i+1, addrs))
	}
	return s
}

// resume starts stopped servers. Each must be at the floor when it admits its first client.
func (s *site) resume(servers ...int) {
	s.Helper()
	for _, i := range servers {
		s.must(s.cluster.Run(i))
	}
	for _, i := range servers {
		s.dial(i)
		s.must(s.cluster.WaitReady(s.Context(), i)) // the client port serves before the admin port does
		s.checkLevel(i, floorLevel)
	}
}

// dial opens a session as soon as server i admits one.
func (s *site) dial(i int) *client.Client {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	config := client.Config{Servers: s.cluster.Addrs()[i : i+1], SessionTimeout: time.Minute}
	if !s.anonymous {
		config.User, config.Password = "root", client.NewSecret("test-password")
	}
	c, err := client.Dial(ctx, config)
	if err != nil {
		s.Fatalf("%v\n%s", err, s.cluster.LogTail(i))
	}
	s.Cleanup(c.Detach)
	return c
}

// mirror creates a node in source, and runs a mirror until s has it and is following.
func (s *site) mirror(source *site, path string) {
	s.Helper()
	source.run("cox create " + path)
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	mirror := s.command(ctx, "cox", "mirror", "run", "/queues", "--from", source.place.Client)
	var output strings.Builder
	mirror.Stdout, mirror.Stderr = &output, &output
	s.must(mirror.Start())
	err := testkit.Wait(ctx, func() bool {
		if _, _, status := s.execute("cox", "get", path); status != 0 {
			return false
		}
		_, _, status := s.execute("cox", "mirror", "status", "--max-lag", "1m")
		return status == 0
	})
	cancel()
	_ = mirror.Wait() // it was killed
	if err != nil {
		s.Fatalf("the mirror did not copy %s: %s", path, &output)
	}
}

// recordedJobs is the output of command jobs.
type recordedJobs struct {
	IDs   map[string]string // by the job's data
	Nodes map[string]string // the data and stat of each path in a queue that has jobs
}

func (s *site) recordedJobs() (jobs recordedJobs) {
	s.must(json.Unmarshal([]byte(s.load("jobs.json")), &jobs))
	return jobs
}

// checkNodes compares the queues on server i with what the release read before it was killed.
func (s *site) checkNodes(i int) {
	s.Helper()
	c, want := s.dial(i), s.recordedJobs().Nodes
	s.must(c.Sync(s.Context()))
	got := map[string]string{}
	for pending := slices.Collect(maps.Keys(want)); len(pending) > 0; pending = pending[1:] {
		path := pending[0]
		node, err := c.Get(s.Context(), path)
		s.must(err)
		st := node.Stat
		got[path] = fmt.Sprintf("%q %d %d %d %d %d %d", node.Data, st.Czxid, st.Mzxid, st.Pzxid, st.Version, st.Cversion, st.Kind)
		names, _, err := c.Children(s.Context(), path)
		s.must(err)
		for _, name := range names {
			if _, recorded := want[path+"/"+name]; !recorded {
				pending = append(pending, path+"/"+name)
			}
		}
	}
	if len(want) == 0 || !maps.Equal(got, want) {
		s.Errorf("server %d has\n%v\nreleased:\n%v", i+1, got, want)
	}
}

// An origin says how recorded jobs reached a cluster.
type origin int

const (
	directory origin = iota // keeps everything
	copied                  // a backup or standby, which has no claims
	exported                // has no claims, and in format 1 no record of interrupted attempts
)

// checkJobs takes every recorded job, and checks its order, ID and attempt.
func (s *site) checkJobs(from origin) {
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	c, jobs := s.dial(0), s.recordedJobs()
	queue := func(name string) *recipes.Queue { return recipes.NewQueue(c, "/queues/"+name) }
	take := func(name, data string, attempt int64) {
		s.Helper()
		job, err := queue(name).TryTake(ctx)
		if err != nil {
			s.Fatalf("taking the job %q: %v", data, err)
		}
		if from == exported && s.level < rulesLevel && name != "retried" { // a retried job has its attempts in its name
			attempt = 1
		}
		if string(job.Data()) != data || job.ID() != jobs.IDs[data] || job.Attempt() != attempt {
			s.Errorf("queue %s: got job %q, ID %s, attempt %d; want %q, %s, %d", name, job.Data(), job.ID(), job.Attempt(), data, jobs.IDs[data], attempt)
		}
		_, err = job.Ack(ctx)
		s.must(err)
	}
	checkNoneReady := func(name string, length int64) {
		s.Helper()
		_, takeErr := queue(name).TryTake(ctx)
		n, err := queue(name).Len(ctx)
		if s.must(err); !errors.Is(takeErr, recipes.ErrEmpty) || n != length {
			s.Fatalf("queue %s has %d jobs, and taking one returned %v; want %d, none of them ready", name, n, takeErr, length)
		}
	}
	// unblock deletes the claim or delay below the only job of a queue.
	unblock := func(name string) {
		s.Helper()
		checkNoneReady(name, 1)
		path := "/queues/" + name + "/items"
		for range 2 {
			names, _, err := c.Children(ctx, path)
			if s.must(err); len(names) != 1 {
				s.Fatalf("%s has the children %q, want one", path, names)
			}
			path += "/" + names[0]
		}
		s.must(c.Delete(ctx, path))
	}
	put := func(name, data string) {
		id, err := queue(name).Put(ctx, []byte(data))
		if s.must(err); slices.Contains(slices.Collect(maps.Values(jobs.IDs)), id) {
			s.Errorf("the ID %s is reused", id)
		}
		jobs.IDs[data] = id
	}

	put("waiting", "fourth")
	for _, data := range []string{"first", "second", "third", "fourth"} {
		take("waiting", data, 1)
	}
	checkNoneReady("waiting", 0)
	if from == directory {
		unblock("claimed")
	}
	take("claimed", "claimed", 2)
	take("released", "released", 3)
	checkNoneReady("emptied", 0)
	put("emptied", "new")
	take("emptied", "new", 1)
	if s.level >= delayLevel {
		unblock("delayed")
		take("delayed", "delayed", 1)
		unblock("retried")
		take("retried", "retried", 3)
	}
	if s.level >= failedQueueLevel {
		take("failed", "failed", 1)
	}
}

// recordCluster runs command jobs on three servers, copies the result in every way that the release
// can, and kills the servers.
func recordCluster(t *testing.T, r release) {
	s := startCluster(t, r, 3)
	jobs := s.run("jobs " + strings.Join(s.cluster.Addrs(), " "))
	if r.level >= standbyLevel {
		standby := startCluster(t, r, 1)
		standby.mirror(s, "/queues/before-upgrade")
		standby.zip("standby.zip", "1")
	}
	if r.level >= backupLevel {
		s.golden("jobs.jsonl", s.run("cox export /queues"))
		s.run("coxswain backup $TESTDATA/jobs.backup")
	}
	for i := range s.cluster.Len() {
		s.zip(fmt.Sprintf("server-%d.zip", i+1), fmt.Sprint(i+1))
	}
	s.must(fs.WalkDir(os.DirFS(s.dir), ".", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".gbsnap") {
			return fmt.Errorf("%s is a snapshot, but the log must hold all data", path)
		}
		return err
	}))
	s.golden("jobs.json", jobs)
}
