package golden

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

// TestReleasedRulesOpen opens job keys, schedules, a paused queue and key grants in each form in
// which a release has stored them. Its data directory also ends in an unfinished large write.
func TestReleasedRulesOpen(t *testing.T) {
	eachRelease(t, slices.DeleteFunc(slices.Clone(releases), func(r release) bool { return r.level < rulesLevel }), openRules)
}

func openRules(t *testing.T, r release) {
	if *record != "" {
		if r.needs(t, "rules.zip") {
			recordRules(t, r)
		}
		return
	}
	reopen := func(t *testing.T, archive string) *site {
		s := newSite(t, r)
		s.unzip(archive, "1")
		s.run("coxswain members update 1=" + s.place.Raft)
		return s
	}
	atEachLevel(t, "directory", func(t *testing.T, reachLevel func(*site)) {
		s := reopen(t, "rules.zip")
		if !s.logContains(largeEnd) || s.logContains(largeStart) {
			t.Fatal("the recorded log has no unfinished large write")
		}
		s.start()
		reachLevel(s)
		s.checkRules()
		s.retryLargeWrite()
	})
	atEachLevel(t, "backup", func(t *testing.T, reachLevel func(*site)) {
		s := newSite(t, r)
		s.run("coxswain restore $TESTDATA/rules.backup --sequence-gap 0 --revive all")
		s.start()
		reachLevel(s)
		s.checkRules()
	})
	atEachLevel(t, "standby", func(t *testing.T, reachLevel func(*site)) {
		s := reopen(t, "rules-standby.zip")
		s.start()
		reachLevel(s)
		s.run("cox mirror promote / --force --rehearsal --sequence-gap 0")
		s.checkRules()
	})
	t.Run("export", func(t *testing.T) {
		s := newSite(t, r)
		s.start()
		s.run("cox access required")
		s.run("cox import $TESTDATA/rules-access.jsonl")
		s.run("cox import $TESTDATA/rules.jsonl")
		s.checkRules()
	})
}

// The nodes of two etcd keys. The user patroni has a grant for the first one only.
const grantedKey, otherKey = "/etcd/keys/.~service.~leader", "/etcd/keys/.~app.~k"

func (s *site) checkRules() {
	s.Helper()
	if got := s.run("cox --user patroni get " + grantedKey); got != "one" {
		s.Errorf("the granted key has the value %q", got)
	}
	s.run("cox get " + otherKey)
	if _, stderr, status := s.execute("cox", "--json", "--user", "patroni", "get", otherKey); status != 1 || !strings.Contains(stderr, "NoAuth") {
		s.Errorf("reading a key without a grant: exit status %d: %s", status, stderr)
	}

	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	c := s.dial(0)
	keyed := recipes.NewQueue(c, "/queues/keyed")
	var ids []string
	for _, key := range []string{"finished", "waiting"} {
		id, err := keyed.Put(ctx, []byte("duplicate"), recipes.Key(key, 0))
		s.must(err)
		ids = append(ids, id)
	}
	n, err := keyed.Len(ctx)
	if s.must(err); n != 1 || fmt.Sprintf("Queued %s\nQueued %s\n", ids[0], ids[1]) != s.load("rules-ids.txt") {
		s.Errorf("duplicates got the IDs %q, and the queue has %d jobs; want one job, and\n%s", ids, n, s.load("rules-ids.txt"))
	}
	if _, err := keyed.TryTake(ctx); !errors.Is(err, recipes.ErrEmpty) {
		s.Errorf("taking a job from the paused queue: %v", err)
	}
	s.must(keyed.Resume(ctx))
	job, err := keyed.TryTake(ctx)
	if s.must(err); string(job.Data()) != "waiting" || job.ID() != ids[1] {
		s.Errorf("the resumed queue delivers %q with the ID %s", job.Data(), job.ID())
	}

	schedules, err := recipes.NewQueue(c, "/queues/scheduled").Schedules(ctx)
	if s.must(err); len(schedules) != 1 {
		s.Fatalf("got the schedules %+v, want one", schedules)
	}
	got := schedules[0]
	want := recipes.ScheduleInfo{Name: "yearly", Cron: "30 2 1 1 *", Zone: "Europe/Berlin", Priority: 7, RunMissed: true, Next: got.Next}
	if got != want || got.Next.UTC().Format("01-02 15:04") != "01-01 01:30" {
		s.Errorf("got the schedule %+v, want %+v, due on a New Year's Day", got, want)
	}
}

// A server replicates a large write from its end to its start, so the log of an unfinished one
// contains largeEnd but not largeStart.
const largeStart, largeEnd = "start of the large value", "end of the large value"

var largeValue = slices.Concat([]byte(largeStart), make([]byte, 1_000_000), []byte(largeEnd))

// retryLargeWrite checks that the unfinished write has had no effect, and that it can be repeated.
func (s *site) retryLargeWrite() {
	s.Helper()
	c := s.dial(0)
	node, err := c.Get(s.Context(), "/large")
	if s.must(err); string(node.Data) != "small" || node.Stat.Version != 0 {
		s.Errorf("the unfinished write has left %d bytes at version %d", len(node.Data), node.Stat.Version)
	}
	_, err = c.Set(s.Context(), "/large", largeValue)
	s.must(err)
	node, err = c.Get(s.Context(), "/large")
	if s.must(err); !bytes.Equal(node.Data, largeValue) || node.Stat.Version != 1 {
		s.Errorf("the retry has left a different value of %d bytes at version %d", len(node.Data), node.Stat.Version)
	}
}

// logContains reports whether a file in the first server's data directory contains text.
func (s *site) logContains(text string) (found bool) {
	s.must(filepath.WalkDir(filepath.Join(s.dir, "1"), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		found = found || bytes.Contains(content, []byte(text))
		return err
	}))
	return found
}

func recordRules(t *testing.T, r release) {
	s := newSite(t, r)
	s.start()
	s.request("POST", "/v3/kv/put", `{"key":"L3NlcnZpY2UvbGVhZGVy","value":"b25l"}`) // /service/leader, one
	s.request("POST", "/v3/kv/put", `{"key":"L2FwcC9r","value":"b25l"}`)             // /app/k, one
	ids := s.run("cox queue put keyed finished --key finished --keep 200000h")
	s.run("cox queue take keyed")
	ids += s.run("cox queue put keyed waiting --key waiting --keep 200000h")
	for _, command := range []string{
		"queue pause keyed", "queue schedule scheduled yearly '30 2 1 1 *' report --zone Europe/Berlin --priority 7 --run-missed",
		"role set patroni cdrw /etcd prefix=/service/", "user add patroni patroni --new-password-file password",
		"create /large small", "access required",
	} {
		s.run("cox " + command)
	}
	s.golden("rules-ids.txt", ids)
	s.golden("rules.jsonl", s.run("cox export /"))
	s.golden("rules-access.jsonl", s.run("cox export /coxswain/access"))
	s.must(os.RemoveAll(s.file("rules.backup"))) // from an attempt that failed below
	s.run("coxswain backup $TESTDATA/rules.backup")

	standby := newSite(t, r)
	standby.start()
	standby.follow("/", "--access", "--from", s.place.Client, "--from-user", "root", "--from-password-file", "password")
	standby.zip("rules-standby.zip", "1")

	c := s.dial(0)
	go c.Set(t.Context(), "/large", largeValue)
	for deadline := time.Now().Add(time.Minute); !s.logContains(largeEnd) && time.Now().Before(deadline); {
		// The remaining parts take only milliseconds, which leaves no time for a pause.
	}
	s.must(s.cluster.Kill(0))
	if !s.logContains(largeEnd) || s.logContains(largeStart) {
		t.Fatal("the server was not killed during the large write; record again")
	}
	s.zip("rules.zip", "1")
}

// follow runs a mirror with the given arguments until s has the source's nodes and users.
func (s *site) follow(args ...string) {
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	mirror := s.command(ctx, "cox", append([]string{"mirror", "run"}, args...)...)
	mirror.Stderr = s.Output()
	s.must(mirror.Start())
	testkit.Until(ctx, s, "the standby's copy", func() bool {
		_, _, copied := s.execute("cox", "--user", "patroni", "get", grantedKey)
		_, _, following := s.execute("cox", "mirror", "status", "--max-lag", "1m")
		return copied == 0 && following == 0
	})
	cancel()
	_ = mirror.Wait() // it was killed
}
