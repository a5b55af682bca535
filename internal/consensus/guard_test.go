package consensus

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

// refusedFor checks that err is a refusal for reason whose message contains all of words.
func refusedFor(t *testing.T, err error, reason Reason, words ...string) {
	t.Helper()
	var refusal *Refusal
	if !errors.As(err, &refusal) || !errors.Is(err, reason) {
		t.Fatalf("got %v, want a refusal: %v", err, reason)
	}
	for _, w := range words {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("message does not say %q: %v", w, err)
		}
	}
}

// single returns a stopped cluster of one that has run.
func single(t *testing.T) *node {
	t.Helper()
	n := newNode(t, 1, freeAddrs(t, 1))
	n.start(t)
	submit(t, n, "remember me")
	n.stop(t)
	return n
}

func TestAConfigurationThatContradictsItselfIsRefused(t *testing.T) {
	members := map[uint64]string{1: "127.0.0.1:7182", 2: "127.0.0.2:7182"}
	good := Config{DataDir: t.TempDir(), ReplicaID: 1, RaftAddr: members[1], Members: members}
	if _, err := good.complete(); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		change func(*Config)
		reason Reason
		says   string
	}{
		"no directory":          {func(c *Config) { c.DataDir = "" }, ReasonConfig, "data directory"},
		"replica 0":             {func(c *Config) { c.ReplicaID = 0 }, ReasonConfig, "start at 1"},
		"not a member":          {func(c *Config) { c.ReplicaID = 3 }, ReasonConfig, "same list"},
		"no port":               {func(c *Config) { c.RaftAddr = "127.0.0.1" }, ReasonConfig, "host:port"},
		"port 0":                {func(c *Config) { c.RaftAddr = "127.0.0.1:0" }, ReasonConfig, "fixed port"},
		"no host":               {func(c *Config) { c.RaftAddr = ":7182" }, ReasonConfig, "host:port"},
		"every interface":       {func(c *Config) { c.RaftAddr = "0.0.0.0:7182" }, ReasonConfig, "host:port"},
		"two addresses":         {func(c *Config) { c.RaftAddr = "127.0.0.1:9999" }, ReasonConfig, "make them equal"},
		"one address twice":     {func(c *Config) { c.Members = map[uint64]string{1: members[1], 2: members[1]} }, ReasonConfig, "same raft address"},
		"member 0":              {func(c *Config) { c.Members = map[uint64]string{0: "127.0.0.1:1", 1: members[1]} }, ReasonConfig, "positive ID"},
		"half a tick":           {func(c *Config) { c.Tick = 1500 * time.Microsecond }, ReasonConfig, "whole milliseconds"},
		"name too long":         {func(c *Config) { c.Cluster = strings.Repeat("x", 256) }, ReasonConfig, "255"},
		"half of TLS":           {func(c *Config) { c.TLS.CA = "ca.pem" }, ReasonTLS, "all three"},
		"plaintext besides":     {func(c *Config) { c.Plaintext = true }, ReasonTLS, "requires TLS"},
		"open to the world":     {func(c *Config) { c.Join, c.RaftAddr = true, "192.0.2.1:7182" }, ReasonInsecure, "TLS"},
		"named, not loopback":   {func(c *Config) { c.Join, c.RaftAddr = true, "server1.example:7182" }, ReasonInsecure, "--insecure-raft"},
		"member somewhere else": {func(c *Config) { c.Members = map[uint64]string{1: members[1], 2: "192.0.2.1:7182"} }, ReasonInsecure, "192.0.2.1"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := good
			c.change(&cfg)
			_, err := cfg.complete() // Open calls it first; no address of the table is ever used
			refusedFor(t, err, c.reason, c.says)
		})
	}
	_, err := Open(Config{ReplicaID: 1, RaftAddr: freeAddrs(t, 1)[1]}, newLedger())
	refusedFor(t, err, ReasonConfig, "data directory")
	insecure := good
	insecure.Join, insecure.RaftAddr, insecure.InsecureRaft = true, "192.0.2.1:7182", true
	if _, err := insecure.complete(); err != nil {
		t.Errorf("plaintext that was asked for: %v", err)
	}
}

func TestAnotherListOfMembersIsIgnoredWithAWarning(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := single(t)
		n.cfg.Members = map[uint64]string{1: n.cfg.RaftAddr, 2: freeAddrs(t, 1)[1]}
		n.start(t)
		barrierOn(t, n)
		if got := n.log.Status().Members; len(got) != 1 {
			t.Errorf("members %v", got)
		}
		if !strings.Contains(n.lines.String(), "list of members differs") {
			t.Error("no warning")
		}
	})
}

func TestAMissingListOfMembersIsNoOtherList(t *testing.T) {
	var lines strings.Builder
	first := map[uint64]string{1: "127.0.0.1:1", 2: "127.0.0.1:2", 3: "127.0.0.1:3"}
	id := identity{Cluster: "c", Replica: 3, RaftAddr: first[3], Members: first}
	cfg, err := Config{Cluster: "c", ReplicaID: 3, RaftAddr: first[3], DataDir: t.TempDir(), Log: zerolog.New(&lines)}.complete()
	if err != nil {
		t.Fatal(err)
	}
	if err := id.check(cfg, first); err != nil || lines.Len() > 0 {
		t.Errorf("%v; log: %s", err, lines.String())
	}
}

func TestATakenRaftPortIsRefused(t *testing.T) {
	t.Parallel()
	n := newNode(t, 1, freeAddrs(t, 1))
	l, err := net.Listen("tcp", n.cfg.RaftAddr)
	if err != nil {
		t.Fatal(err)
	}
	refusedFor(t, n.open(), ReasonPort, n.cfg.RaftAddr, "stop the program")
	l.Close()
	n.start(t)
}

func TestALostLogIsRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := single(t)
		if err := os.RemoveAll(n.cfg.raftDir()); err != nil {
			t.Fatal(err)
		}
		refusedFor(t, n.open(), ReasonLog, n.cfg.raftDir(), "is gone", "coxswain restore FILE --replace")
		refusedFor(t, n.open(), ReasonLog, "is gone") // the refusal itself must not look like a first start
	})
}

func TestAFirstStartThatWasInterruptedBeginsAgain(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := single(t)
		// As after a crash between the making of the log's directory and the writing of the identity.
		if err := os.Remove(filepath.Join(n.cfg.DataDir, identityName)); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(n.cfg.DataDir, startingName), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		n.start(t)
		barrierOn(t, n)
		if got := n.machine.list(); len(got) != 0 || n.log.dir.starts.Count != 2 {
			t.Errorf("machine has %q, boot %d", got, n.log.Boot())
		}
		n.stop(t)
		// As after a crash between the start of the replica and the removal of the mark.
		if err := os.WriteFile(filepath.Join(n.cfg.DataDir, startingName), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		n.start(t)
		submit(t, n, "still there")
		n.stop(t)
		if _, err := os.Stat(filepath.Join(n.cfg.DataDir, startingName)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the mark of the first start was left: %v", err)
		}
	})
}

func TestSettingsFilesInTheWorkingDirectoryAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("dragonboat-soft-settings.json", []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	refusedFor(t, newNode(t, 1, freeAddrs(t, 1)).open(), ReasonConfig, "dragonboat-soft-settings.json", "move it away")
}

func TestDamagedFilesOfTheHostAreNamed(t *testing.T) {
	virtually(t, func(t *testing.T) {
		n := single(t)
		for _, name := range []string{"NODEHOST.ID", "dragonboat.ds"} {
			path := filepath.Join(n.cfg.raftDir(), name)
			whole, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			flipped := slices.Clone(whole)
			flipped[len(flipped)-1] ^= 1
			for _, damaged := range [][]byte{nil, whole[:len(whole)-1], flipped} {
				if err := os.WriteFile(path, damaged, 0o600); err != nil {
					t.Fatal(err)
				}
				refusedFor(t, n.open(), ReasonLog, path+" is damaged", "coxswain restore FILE --replace")
			}
			if err := os.WriteFile(path, whole, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		n.start(t)
	})
}
