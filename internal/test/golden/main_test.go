package golden

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

var record = flag.String("golden.record", "", "record testdata using the released coxswain, cox and jobs in this directory")

var binDir string

// A release names a directory in testdata.
type release struct {
	commit string
	level  uint64 // the feature level of a new cluster
}

var releases = []release{
	{"7b3f4b7", 1}, {"92e22f8", 6}, {"921a926", 8}, {"50da10d9", 10}, {"1e8661df", 11},
	{"f9c47857", 12}, {"ea541d90", 13}, {"32cbf8ac", 13}, {"1f30cb1d", 14}, {"ba58d571", 15}, {"f166a67a", 16},
}

// The levels at which this source serves. Older data is raised to floorLevel.
const floorLevel, newestLevel = 16, 17

// The level of the first release that had each feature.
const (
	backupLevel      = 6  // and exports
	standbyLevel     = 10 // and the etcd port
	delayLevel       = 12 // delayed and retried jobs
	failedQueueLevel = 14
	rehearsalLevel   = 16 // cox mirror promote --rehearsal
	rulesLevel       = 16 // job keys, schedules, key grants, large writes in parts, and export format 2
)

func eachRelease(t *testing.T, releases []release, test func(*testing.T, release)) {
	if *record != "" && !strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		t.Fatal("select the release to record with -run /RELEASE")
	}
	for _, r := range releases {
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel() // the servers mostly wait for elections
			test(t, r)
		})
	}
}

func (r release) file(name string) string { return filepath.Join("testdata", r.commit, name) }

func TestMain(m *testing.M) {
	flag.Parse()
	if binDir = *record; binDir == "" {
		binDir = binaries.Prebuild("cmd/coxswain", "cmd/cox")
		defer binaries.Remove()
		if err := occupyRecordedPorts(); err != nil {
			log.Panic(err)
		}
	}
	m.Run()
}

// occupyRecordedPorts keeps servers off the first ports of this process's block. The golden clusters
// were recorded at the first ports of some block, and a server refuses to start if a parallel test
// runs a copy of it at its old address.
func occupyRecordedPorts() error {
	addrs, err := ports.Free(20)
	if err != nil {
		return err
	}
	for _, addr := range addrs {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			return err
		}
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				c.Close()
			}
		}()
	}
	return nil
}

// site is a working directory with a cluster. Commands use its first server, whose data directory
// is "1".
type site struct {
	*testing.T
	release
	dir, httpAddr, etcdAddr string
	place                   process.Place
	cluster                 *process.Cluster
	variables               map[string]string // for transcripts
	anonymous               bool              // cox does not log in
}

func newSite(t *testing.T, r release) *site {
	binaries.Use(t)
	s := &site{T: t, release: r, dir: t.TempDir(), variables: map[string]string{}}
	addrs, err := ports.Free(5)
	s.must(err)
	s.place = process.Place{Client: addrs[0], Raft: addrs[1], Admin: addrs[2]}
	s.httpAddr, s.etcdAddr = addrs[3], addrs[4]
	for name, content := range map[string]string{"super-user": "root:test-password", "password": "test-password"} {
		s.must(os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o600))
	}
	s.variables["TESTDATA"], err = filepath.Abs(r.file(""))
	s.must(err)
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) start() {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	flags := []string{"--http-addr", s.httpAddr, "--super-user-file", filepath.Join(s.dir, "super-user")}
	if s.level >= standbyLevel {
		flags = append(flags, "--etcd-addr", s.etcdAddr)
	}
	cluster, err := process.StartAt(ctx, filepath.Join(binDir, "coxswain"), s.dir, []process.Place{s.place}, flags...)
	s.must(err)
	s.cluster = cluster
	s.Cleanup(func() { s.must(cluster.Close()) })
	if *record != "" { // a release raises the level of a new cluster after it is ready
		testkit.Until(ctx, s, "the release's level", func() bool {
			status, err := cluster.Status(ctx, 0)
			return err == nil && status.Level >= s.level
		})
	}
}

// checkLevel fails unless server i is at the given level now.
func (s *site) checkLevel(i int, want uint64) {
	s.Helper()
	status, err := s.cluster.Status(s.Context(), i)
	s.must(err)
	if status.Level != want {
		s.Fatalf("server %d serves at level %d, want %d", i+1, status.Level, want)
	}
}

// raiseAndRestart raises the cluster to the newest level, and then kills and restarts all servers.
func (s *site) raiseAndRestart() {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	s.run(fmt.Sprint("coxswain members level ", newestLevel))
	s.must(s.cluster.Close())
	for i := range s.cluster.Len() {
		s.must(s.cluster.Run(i))
	}
	for i := range s.cluster.Len() {
		s.must(s.cluster.WaitReady(ctx, i))
	}
	_, err := s.cluster.Agreed(ctx)
	s.must(err)
	s.checkLevel(0, newestLevel)
}

// atEachLevel runs test twice. It must open old data and then call reachLevel, which checks that
// the first server is at the floor, and in the second run raises the level.
func atEachLevel(t *testing.T, name string, test func(t *testing.T, reachLevel func(*site))) {
	t.Run(fmt.Sprint(name, " at ", floorLevel), func(t *testing.T) {
		test(t, func(s *site) { s.checkLevel(0, floorLevel) })
	})
	t.Run(fmt.Sprint(name, " at ", newestLevel), func(t *testing.T) {
		test(t, func(s *site) {
			s.checkLevel(0, floorLevel)
			s.raiseAndRestart()
		})
	})
}

// execute runs cox as the super user, or coxswain.
func (s *site) execute(program string, args ...string) (stdout, stderr string, status int) {
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute) // a watch outlasts a broken write
	defer cancel()
	cmd := s.command(ctx, program, args...)
	var out, errOut strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &errOut
	if err := cmd.Run(); cmd.ProcessState == nil {
		s.Fatal(err)
	}
	return out.String(), errOut.String(), cmd.ProcessState.ExitCode()
}

func (s *site) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	if program == "cox" {
		args = append([]string{"--timeout=1m"}, args...)
	}
	cmd := exec.CommandContext(ctx, filepath.Join(binDir, program), args...)
	cmd.Dir = s.dir
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "TZ=UTC", "COX_USER=root", "COX_PASSWORD_FILE=password",
		"COXSWAIN_SERVERS=" + s.place.Client, "COXSWAIN_DATA_DIR=1", "COXSWAIN_RAFT_ADDR=" + s.place.Raft,
		"COXSWAIN_CLIENT_ADDR=" + s.place.Client, "COXSWAIN_ADMIN_ADDR=" + s.place.Admin,
	}
	if s.anonymous {
		cmd.Env = slices.DeleteFunc(cmd.Env, func(v string) bool { return strings.HasPrefix(v, "COX_") })
	}
	return cmd
}

// run runs a command line that must succeed, and returns its output.
func (s *site) run(line string) string {
	s.Helper()
	args := s.split(line)
	stdout, stderr, status := s.execute(args[0], args[1:]...)
	if status != 0 {
		s.Fatalf("%s: exit status %d: %s", line, status, stderr)
	}
	return stdout
}

// split splits a line at spaces and expands variables, except within single quotes.
func (s *site) split(line string) []string {
	words := regexp.MustCompile(`'[^']*'|\S+`).FindAllString(line, -1)
	for i, word := range words {
		if words[i] = strings.Trim(word, "'"); word[0] != '\'' {
			words[i] = os.Expand(word, func(name string) string { return s.variables[name] })
		}
	}
	return words
}

func (s *site) load(name string) string {
	content, err := os.ReadFile(s.file(name))
	s.must(err)
	return string(content)
}

// golden returns the content of a file in testdata. When recording, it writes got there first.
func (s *site) golden(name, got string) string {
	if *record != "" {
		s.must(os.WriteFile(s.file(name), []byte(got), 0o644))
	}
	return s.load(name)
}
