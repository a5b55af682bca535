package golden

import (
	"archive/zip"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The first release had no users, backups or exports. TestReleasedClustersOpen covers its data.
func TestReleasedFilesOpen(t *testing.T) { eachRelease(t, releases[1:], openFiles) }

func openFiles(t *testing.T, r release) {
	if *record != "" {
		if r.needs(t, "datadir.zip") {
			recordFiles(t, r)
		}
		return
	}
	atEachLevel(t, "directory", func(t *testing.T, reachLevel func(*site)) {
		s := newSite(t, r)
		s.unzip("datadir.zip", "1")
		s.run("coxswain members update 1=" + s.place.Raft)
		s.start()
		reachLevel(s)
		s.checkState()
	})
	atEachLevel(t, "backup", func(t *testing.T, reachLevel func(*site)) {
		s := newSite(t, r)
		s.run("coxswain restore $TESTDATA/cluster.backup --sequence-gap 0 --revive all")
		s.start()
		reachLevel(s)
		s.checkState()
	})
	t.Run("export", func(t *testing.T) {
		s := newSite(t, r)
		s.start()
		s.checkLevel(0, newestLevel)
		if r.level >= rulesLevel { // its export says that the source required logins
			s.run("cox access required")
		}
		s.run("cox import $TESTDATA/export.jsonl")
		s.checkExport()
	})
}

func (s *site) checkExport() {
	got, want := mask(s.asReleased(s.run("cox export /app"))), mask(s.load("export.jsonl"))
	if !slices.EqualFunc(strings.Split(got, "\n"), strings.Split(want, "\n"), compatibleLine) {
		s.Errorf("export:\n%s\nreleased:\n%s", got, want)
	}
}

func (s *site) checkState() {
	s.checkExport()
	if got, want := s.run("cox --json get /app/text"), s.load("node.json"); !compatibleLine(got, want) {
		s.Errorf("got %s, released %s", got, want)
	}
	s.replay("state.txt")
}

// recordFiles saves an export, a backup, and the data directory of a killed server that has both a
// snapshot and later log entries.
func recordFiles(t *testing.T, r release) {
	first := newSite(t, r)
	first.start()
	for _, command := range []string{
		"create -p /app/text grüße", "create -s /app/job- one", "create -c /app/box", "create /app/box/item",
		"create -t 200000h /app/ttl", "create /app/private secret", "role set readers r /app",
		"user add bob readers --new-password-file password", "setAcl /app/private user:bob:rw",
	} {
		first.run("cox " + command)
	}
	first.request("PUT", "/v1/nodes/app/binary", "\xff\x00")
	first.run("coxswain backup first.backup")

	s := newSite(t, r)
	s.run("coxswain restore " + filepath.Join(first.dir, "first.backup") + " --sequence-gap 0 --revive all")
	s.start()
	if r.level >= standbyLevel {
		s.request("POST", "/v3/kv/put", `{"key":"L2FwcC9r","value":"b25l"}`) // /app/k, one
		source := " --force --from " + first.place.Client + " --from-path /app/box"
		s.run("cox mirror reset /standby" + source)
		s.run("cox mirror reset /promoted" + source)
		promote := "cox mirror promote /promoted --force"
		if r.level >= rehearsalLevel {
			promote += " --rehearsal"
		}
		s.run(promote)
	}
	for _, command := range []string{
		"set /app/text changed", "incr /app/counter --by 41", "cp /app/box /app/copy", "setquota -N 100 /app", "access required",
	} {
		s.run("cox " + command)
	}
	if r.level >= 8 {
		for _, command := range []string{"namespace create pay", "namespace set pay --sessions 200", "-n pay config set limits 100"} {
			s.run("cox " + command)
		}
	}
	s.golden("export.jsonl", s.run("cox export /app"))
	s.golden("node.json", s.run("cox --json get /app/text"))
	s.run("coxswain backup $TESTDATA/cluster.backup")
	s.zip("datadir.zip", "1")

	restored := newSite(t, r)
	restored.run("coxswain restore $TESTDATA/cluster.backup --sequence-gap 0 --revive all")
	restored.start()
	restored.replay("state.txt")
}

// needs reports whether a file has yet to be recorded. The data of a release is never replaced.
func (r release) needs(t *testing.T, name string) bool {
	_, err := os.Stat(r.file(name))
	if err == nil {
		t.Logf("keeping %s and the files that were recorded with it", r.file(name))
	}
	return err != nil
}

// zip kills the servers, and saves the directory dir of the site in testdata.
func (s *site) zip(name, dir string) {
	s.must(s.cluster.Close())
	for i := range s.cluster.Len() {
		s.must(os.RemoveAll(filepath.Join(s.cluster.DataDir(i), "admin.sock")))
	}
	var zipped strings.Builder
	archive := zip.NewWriter(&zipped)
	s.must(errors.Join(archive.AddFS(os.DirFS(filepath.Join(s.dir, dir))), archive.Close()))
	s.golden(name, zipped.String())
}

// unzip replaces the directory dir of the site with an archive in testdata.
func (s *site) unzip(name, dir string) {
	archive, err := zip.OpenReader(s.file(name))
	s.must(err)
	defer archive.Close()
	s.must(os.RemoveAll(filepath.Join(s.dir, dir)))
	s.must(os.CopyFS(filepath.Join(s.dir, dir), archive))
}
