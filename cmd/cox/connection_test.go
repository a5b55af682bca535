package main

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/verbs"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/servertest"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Without a majority of the servers no session can be opened. The error differs from that for servers that are down. Reads at level stale are
// answered all the same.
func TestNoQuorum(t *testing.T) {
	testkit.SkipSlow(t)
	t.Parallel()
	cluster := servertest.Start(t, 3)
	if status, _, stderr := cox(cluster, "", "create", "/a", "x"); status != 0 {
		t.Fatal(stderr)
	}
	leader := cluster.Leader()
	for i := range cluster.Len() {
		if i != leader {
			cluster.Stop(i)
		}
	}
	status, _, stderr := cox(cluster, "", "--timeout", "4s", "--json", "ls", "/")
	if status != command.ExitFailed || !strings.HasPrefix(stderr, `{"error":{"name":"NoQuorum","message":"no quorum: `) {
		t.Errorf("exit status %d, %q", status, stderr)
	}
	if addr := cluster.Addrs()[leader]; !strings.Contains(stderr, addr+": ") {
		t.Errorf("%q does not tell of %s", stderr, addr)
	}
	for command, want := range map[string]string{
		"get /a --level stale": "x", "ls / --level stale": "a\n", "find /a --level stale": "/a\n", "stat /a --level stale": "", "tree /a --level stale": "",
		"-r get /a": "x", // as in zkCli
	} {
		args := strings.Fields(command)
		status, stdout, stderr := cox(cluster, "", args...)
		if status != 0 || !strings.HasPrefix(stdout, want) || stdout == "" || !strings.HasPrefix(stderr, "cox: this is at most ") || !strings.HasSuffix(stderr, "s old\n") {
			t.Errorf("%s: exit status %d, %q, %q", command, status, stdout, stderr)
		}
	}
}

// If no server listens, cox gives up after about a second, or after --timeout if that is shorter.
func TestUnreachableQuickly(t *testing.T) {
	const limit = 10 * endpoint.ReachMax // far from a minute, and what a busy machine needs
	for _, timeout := range []string{"1m", "100ms"} {
		var errs strings.Builder
		start := time.Now()
		status := command.Main(context.Background(), verbs.All(), []string{"cox", "-s", strings.Join(ports.Refusing(t, 2), ","), "--timeout", timeout, "ls", "/"}, strings.NewReader(""), io.Discard, &errs)
		if took := time.Since(start); status != command.ExitFailed || took > limit || !strings.HasPrefix(errs.String(), "cox: no server reachable: ") {
			t.Errorf("exit status %d after %v, %q", status, took, errs.String())
		}
	}
}

// With --waitforconnection cox goes on until --timeout, because the server may be starting.
func TestWaitForConnection(t *testing.T) {
	t.Parallel()
	const timeout = endpoint.ReachMax + 250*time.Millisecond
	start := time.Now()
	var errs strings.Builder
	status := command.Main(context.Background(), verbs.All(), []string{"cox", "-server", ports.Refusing(t, 1)[0], "-waitforconnection", "-timeout", timeout.String(), "ls", "/"}, strings.NewReader(""), io.Discard, &errs)
	if took := time.Since(start); status != command.ExitFailed || took < timeout || !strings.HasPrefix(errs.String(), "cox: no server reachable: ") {
		t.Errorf("exit status %d after %v, %q", status, took, errs.String())
	}
}

// A number without a unit is read as milliseconds, as in zkCli. If that time was too short, the error says so.
func TestTimeoutWithoutUnit(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	var errs strings.Builder
	status := command.Main(context.Background(), verbs.All(), []string{"cox", "-s", silent.Addr().String(), "--timeout", "100", "ls"}, strings.NewReader(""), io.Discard, &errs)
	if want := "--timeout 100 is in milliseconds: 100s is in seconds"; status != command.ExitFailed || !strings.Contains(errs.String(), want) {
		t.Errorf("exit status %d, %s; want %s", status, errs.String(), want)
	}
}

// A command that is interrupted reports it, and the session is closed.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	ctx, cancel := context.WithCancel(t.Context())
	get := func(c *command.Call) error {
		cl, err := c.Client()
		cancel()
		if err == nil {
			_, err = cl.Get(c.Ctx, "/e")
		}
		return err
	}
	status, _, stderr := coxWith(ctx, cluster, get, "create -e /e\ntest\n")
	if status != command.ExitFailed || stderr != "cox: line 2: interrupted\n" {
		t.Errorf("exit status %d, %q", status, stderr)
	}
	if _, there, err := cluster.Client(t).Exists(t.Context(), "/e"); there || err != nil {
		t.Errorf("the ephemeral node is there: %v, %v", there, err)
	}
}

// busyServer rejects so many writes before it applies any. It returns its address.
func busyServer(t *testing.T, rejections int) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() { _ = listener.Close(); serving.Wait() })
	serving.Go(func() {
		nc, err := listener.Accept()
		if err != nil {
			return
		}
		defer nc.Close()
		frames := wire.NewFrameReader(nc, wire.FrameMax)
		if _, err := frames.Next(); err != nil {
			return
		}
		reply := wire.AppendWelcome(nil, &wire.Welcome{Version: wire.ProtocolVersion, Capabilities: wire.CanReplayOneShots, SessionID: 1, TimeoutMS: 10_000, Limits: wire.DefaultLimits()})
		for {
			if _, err := nc.Write(reply); err != nil {
				return
			}
			body, err := frames.Next()
			if err != nil {
				return // cox has gone
			}
			var r wire.Request
			if err := wire.DecodeRequest(body, &r); err != nil {
				t.Error(err)
				return
			}
			outcome := wire.AppendOutcome(nil, wire.Delete, 1, nil)
			if r.Kind == wire.Delete && rejections > 0 {
				rejections--
				outcome = wire.AppendFailure(nil, wire.CodeThrottled, 1, &znode.Error{Path: r.Path})
			}
			reply = wire.AppendReply(nil, r.Xid, outcome)
		}
	})
	return listener.Addr().String()
}

// A write that a server has no time for is repeated for as long as the command may take.
func TestBusyServer(t *testing.T) {
	for _, c := range []struct {
		rejections int
		timeout    string
		status     int
		stderr     string
	}{
		{3, "1m", 0, ""},
		{1000, "200ms", command.ExitFailed, "cox: throttled: /a\n"},
	} {
		var errs strings.Builder
		status := command.Main(context.Background(), verbs.All(), []string{"cox", "-s", busyServer(t, c.rejections), "--timeout", c.timeout, "delete", "/a"}, strings.NewReader(""), io.Discard, &errs)
		if status != c.status || errs.String() != c.stderr {
			t.Errorf("%d rejections: exit status %d, %q", c.rejections, status, errs.String())
		}
	}
}
