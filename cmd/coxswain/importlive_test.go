package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/zookeeperserver"
	"github.com/coxswain-io/coxswain/znode"
)

var importNodes = flag.Int("import.nodes", 20_000, "how many nodes TestMoveOfAServiceInUse imports")

// Modes of a create.
const (
	ephemeral  znode.Mode = 1
	sequential znode.Mode = 2
)

// zooKeeperProgram is a program that uses ZooKeeper, or coxswain in its place.
type zooKeeperProgram struct {
	t *testing.T
	juteclient.Client
}

func newZooKeeperProgram(t *testing.T, addr string) *zooKeeperProgram {
	t.Helper()
	p := &zooKeeperProgram{t: t}
	if r, err := p.Connect(addr); err != nil || r.SessionID == 0 {
		t.Fatalf("%s: %+v, %v", addr, r, err)
	}
	t.Cleanup(func() { _ = p.Cut() })
	return p
}

func (p *zooKeeperProgram) do(r jute.Request) *juteclient.Reply {
	p.t.Helper()
	reply, err := p.Do(r)
	if err != nil || reply.Code != jute.CodeOK {
		p.t.Fatalf("%v %s: %+v, %v", r.Op, r.Path, reply, err)
	}
	return reply
}

func newNode(path string, mode znode.Mode) jute.Request {
	return jute.Request{Op: jute.OpCreate, Path: path, Data: []byte(strings.Repeat("x", 100)), Mode: mode, ACL: []jute.ACL{jute.OpenACL}}
}

// fill creates about n nodes, a thousand below each parent.
func (p *zooKeeperProgram) fill(n int) {
	p.t.Helper()
	p.do(newNode("/data", 0))
	for parent := range (n + 999) / 1000 {
		path := fmt.Sprintf("/data/%06d", parent)
		many := jute.Request{Op: jute.OpMulti}
		all := newNode(path, 0)
		many.AddPart(&all)
		for child := range 1000 {
			r := newNode(fmt.Sprintf("%s/%06d", path, child), 0)
			many.AddPart(&r)
		}
		p.do(many)
	}
}

// work writes until stop is set: nodes are changed, deleted and created, and jobs are put into a queue and taken from it. It returns the
// number of the next job.
func (p *zooKeeperProgram) work(stop *atomic.Bool, nodes int) (next int) {
	for i := 0; !stop.Load(); i++ {
		path := fmt.Sprintf("/data/%06d/%06d", i*7919%max(1, nodes/1000), i*104729%1000)
		p.do(jute.Request{Op: jute.OpSetData, Path: path, Data: []byte(strconv.Itoa(i)), Version: -1})
		if i%5 == 0 {
			p.do(jute.Request{Op: jute.OpDelete, Path: path, Version: -1})
			p.do(newNode(path, 0))
		}
		p.do(newNode("/queue/job-", sequential))
		if i > 100 {
			p.do(jute.Request{Op: jute.OpDelete, Path: fmt.Sprintf("/queue/job-%010d", i-101), Version: -1})
		}
		next = i + 1
	}
	return next
}

// A coxswain server speaks ZooKeeper's protocol too, so its nodes can be imported like those of a ZooKeeper.
func TestImportOfAQuietServer(t *testing.T) {
	free, err := ports.Free(4)
	if err != nil {
		t.Fatal(err)
	}
	serve := func(client, zooKeeper string) {
		dir := filepath.Join(t.TempDir(), "data")
		startCommand(t, dir, "serve", "--data-dir", dir, "--client-addr", client, "--zookeeper-addr", zooKeeper)
	}
	serve(free[0], free[1])
	serve(free[2], free[3])
	p := newZooKeeperProgram(t, free[1])
	p.do(newNode("/queue", 0))
	for range 3 {
		p.do(newNode("/queue/job-", sequential))
	}
	if text, ok := runImportOf(t, "--from-zookeeper", free[1], "--programs-stopped", "--servers", free[2]); ok || !strings.Contains(text, "--accept-persistent: nothing was written") {
		t.Errorf("without accepting the loss of containers and TTLs: %v, %s", ok, text)
	}
	if text, ok := runImportOf(t, "--from-zookeeper", free[1], "--accept-persistent", "--servers", free[2]); ok || !strings.Contains(text, "in scripts, use --programs-stopped: nothing was written") {
		t.Errorf("without anybody to press Enter: %v, %s", ok, text)
	}
	if text, ok := runImportOf(t, "--from-zookeeper", free[1], "--accept-persistent", "--programs-stopped", "--servers", free[2]); !ok || !strings.Contains(text, "Imported 4 nodes") {
		t.Errorf("%v, %s", ok, text)
	}
	if path := newZooKeeperProgram(t, free[3]).do(newNode("/queue/job-", sequential)).Path; path != "/queue/job-0000000003" {
		t.Errorf("the next job is %s, after three", path)
	}
}

// TestMoveOfAServiceInUse imports the nodes of a ZooKeeper that is written to. Then its programs go on with coxswain: the jobs of a queue and
// the waiters for a lock are in order.
func TestMoveOfAServiceInUse(t *testing.T) {
	from := zookeeperserver.Start(t)
	p := newZooKeeperProgram(t, from)
	began := time.Now()
	p.fill(*importNodes)
	p.do(newNode("/queue", 0))
	p.do(newNode("/lock", 0))
	for range 3 {
		p.do(newNode("/lock/waiter-", ephemeral|sequential))
	}
	t.Logf("%d nodes created in %v", *importNodes, time.Since(began))

	free, err := ports.Free(2)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "data")
	s := startCommand(t, dir, "serve", "--data-dir", dir, "--client-addr", free[0], "--zookeeper-addr", free[1])

	cmd := exec.CommandContext(t.Context(), os.Args[0], "import", "--from-zookeeper", from, "--accept-persistent", "--servers", free[0])
	cmd.Env = append(os.Environ(), asProgram+"=1")
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	output, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout = cmd.Stderr
	var stop atomic.Bool
	next := make(chan int, 1)
	go func() { next <- p.work(&stop, *importNodes) }()
	began = time.Now()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	job := -1
	var stopped time.Time
	for lines := bufio.NewScanner(output); lines.Scan(); {
		t.Logf("%6.1f s  %s", time.Since(began).Seconds(), lines.Text())
		if strings.Contains(lines.Text(), "press Enter") {
			stop.Store(true)
			job = <-next
			if err := p.Cut(); err != nil {
				t.Error(err)
			}
			stopped = time.Now()
			if _, err := io.WriteString(stdin, "\n"); err != nil {
				t.Fatal(err)
			}
		}
	}
	err = cmd.Wait()
	if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		t.Logf("%d jobs meanwhile; %v from the stop of the programs to the end; %d MB of memory, %v of processor time", job,
			time.Since(stopped).Round(time.Millisecond), usage.Maxrss>>10, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	}
	if err != nil || job < 0 {
		t.Fatalf("%v, %d jobs", err, job)
	}

	after := newZooKeeperProgram(t, free[1])
	if path := after.do(newNode("/queue/job-", sequential)).Path; path != fmt.Sprintf("/queue/job-%010d", job) {
		t.Errorf("the next job is %s, after %d", path, job-1)
	}
	if path := after.do(newNode("/lock/waiter-", ephemeral|sequential)).Path; path != "/lock/waiter-0000000003" {
		t.Errorf("the next waiter is %s, after three", path)
	}
	s.signal(t, syscall.SIGTERM)
	if err := s.cmd.Wait(); err != nil {
		t.Error(err)
	}
}
