package server

import (
	"io"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// word returns the answer to a four-letter word.
func word(t *testing.T, s *Server, word string) string {
	t.Helper()
	socket := dial(t, s, s.ZooKeeperAddr())
	defer socket.Close()
	if _, err := io.WriteString(socket, word); err != nil {
		t.Fatal(err)
	}
	answer, err := io.ReadAll(socket)
	if err != nil {
		t.Fatal(err)
	}
	return string(answer)
}

func TestWordsTellWhatTheServerDoes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t, func(c *Config) { c.ZooKeeperWords = []string{"*"} })
		c := openJute(t, s)
		do(t, c, jute.Request{Op: jute.OpCreate, Path: "/e", Mode: 1, ACL: openToAll}, jute.CodeOK)
		do(t, c, jute.Request{Op: jute.OpExists, Path: "/e", Watch: true}, jute.CodeOK)
		for w, lines := range map[string][]string{
			"srvr": {", built on 01/01/1970 00:00 UTC", "Connections: ", "Mode: standalone", "Node count: 5"},
			"stat": {" /127.0.0.1:", "Mode: standalone"},
			"cons": {"(queued=0,recved=2,sent=2,sid=0x", ",to=10000,"},
			"mntr": {"zk_server_state\tstandalone", "zk_ephemerals_count\t1", "zk_watch_count\t1", "zk_znode_count\t5"},
			"wchs": {"1 connections watching 1 paths"},
			"conf": {"minSessionTimeout=4000", "tickTime=2000", "serverId=1"},
			"envi": {"zookeeper.version=3.9.5-"},
			"dirs": {"datadir_size: "},
		} {
			answer := word(t, s, w)
			for _, line := range lines {
				if !strings.Contains(answer, line) {
					t.Errorf("%s has no %q:\n%s", w, line, answer)
				}
			}
		}
	})
}

func TestWordsAreServedDuringFirstStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		s.conns.setStarting("waiting for server 2")
		for request, want := range map[string]string{"ruok\r\n": "imok", "srvr": "not currently serving", "wchs": "whitelist"} {
			if got := word(t, s, request); !strings.Contains(got, want) {
				t.Errorf("%q: got %q, want %q", request, got, want)
			}
		}
	})
}
