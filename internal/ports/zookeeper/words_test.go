package zookeeper

import (
	"regexp"
	"strings"
	"testing"
)

// The expressions with which go-zookeeper parses srvr and cons. A text that they do not match is an error for it.
var (
	parsesServer = regexp.MustCompile(`(?m:\A^Zookeeper version: ([A-Za-z0-9\.\-]+), built on (\d\d/\d\d/\d\d\d\d \d\d:\d\d [A-Za-z0-9:\+\-]+).*\n` +
		`^Latency min/avg/max: (\d+)/([0-9.]+)/(\d+).*\n` +
		`^Received: (\d+).*\n^Sent: (\d+).*\n^Connections: (\d+).*\n^Outstanding: (\d+).*\n` +
		`^Zxid: (0x[A-Za-z0-9]+).*\n^Mode: (\w+).*\n^Node count: (\d+))`)
	parsesClient = regexp.MustCompile(`(?m:^ /((?:\d{1,3}\.){3}\d{1,3}):(\d+)\[\d+\]` +
		`\(queued=(\d+),recved=(\d+),sent=(\d+),sid=(0x[A-Za-z0-9]+),lop=(\w+),est=(\d+),to=(\d+),` +
		`lcxid=(0x[A-Za-z0-9]+),lzxid=(0x[A-Za-z0-9]+),lresp=(\d+),llat=(\d+),minlat=(\d+),avglat=(\d+),maxlat=(\d+)\))`)
)

func TestFourLetterWords(t *testing.T) {
	f := &Figures{Serving: true, Version: "0.5.0+dirty (go1)", Built: "12/23/2026 17:00 UTC", Mode: "leader", Zxid: 0x1f, Nodes: 3, Connections: 1,
		Clients: []ClientFigures{{Addr: "10.1.2.3:4567", Session: 7}}}
	all := []string{"*"}
	answer := func(word string, enabled []string) string { return string(AppendWord(nil, word, enabled, f)) }

	for word, want := range map[string]string{
		"ruok": "imok", "isro": "rw", "wchs": "0 connections watching 0 paths\nTotal watches:0\n", "dirs": "datadir_size: 0\nlogdir_size: 0\n",
		"dump": "dump is not executed because it is not supported. The supported words are " + strings.Join(Words, ", ") + ".\n",
	} {
		if got := answer(word, all); got != want {
			t.Errorf("%s: %q", word, got)
		}
	}
	if got := answer("conf", []string{"ruok"}); got != "conf is not executed because it is not in the whitelist.\n" {
		t.Errorf("%q", got)
	}
	if got := parsesServer.FindStringSubmatch(answer("srvr", all)); got == nil || got[1] != "3.9.5-0.5.0-dirty--go1-" || got[10] != "0x1f" || got[12] != "7" {
		t.Errorf("srvr is %q, parsed %q", answer("srvr", all), got)
	}
	if got := answer("cons", all); parsesClient.FindString(got) == "" {
		t.Errorf("cons is %q", got)
	}
	if got := answer("stat", all); !strings.Contains(got, "\nClients:\n /10.1.2.3:4567[1](queued=0,recved=0,sent=0)\n\nLatency ") {
		t.Errorf("stat is %q", got)
	}
	if got := answer("mntr", all); !strings.Contains(got, "\nzk_server_state\tleader\n") || !strings.Contains(got, "\nzk_followers\t0\nzk_synced_followers\t0\n") {
		t.Errorf("mntr is %q", got)
	}
	if got := answer("envi", all); !strings.HasPrefix(got, "Environment:\nzookeeper.version=3.9.5-") {
		t.Errorf("envi is %q", got)
	}
	f.Serving = false
	if got := answer("srvr", all); got != "This ZooKeeper instance is not currently serving requests\n" {
		t.Errorf("%q", got)
	}
}

func TestAWordIsNoLength(t *testing.T) {
	if word, ok := Word([4]byte{'r', 'u', 'o', 'k'}); word != "ruok" || !ok {
		t.Error(word, ok)
	}
	if _, ok := Word([4]byte{0, 0, 0, 44}); ok {
		t.Error("a connect request is taken for a word")
	}
}
