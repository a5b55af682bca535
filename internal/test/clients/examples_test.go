//go:build interop && unix

package clients_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/recipes"
)

// example copies a file of the examples folder to where it can import the npm package.
func (s *jobService) example(name string) string {
	program, err := os.ReadFile("../../../examples/" + name)
	path := filepath.Join(s.dir, filepath.Base(name))
	check(s, errors.Join(err, os.WriteFile(path, program, 0o600)))
	return path
}

func (s *jobService) startProgram(env []string, program string, args ...string) *workerProcess {
	w := &workerProcess{Cmd: exec.Command(program, args...), exited: make(chan struct{})}
	w.Dir, w.Env, w.Stderr = s.dir, append(env, s.env...), &w.log
	check(s, w.Start())
	s.supervise(w)
	return w
}

func TestInteropExportExample(t *testing.T) {
	s := startJobService(t, buildWorkers(t))
	root, err := filepath.Abs("../../..")
	check(t, err)
	addrs, err := ports.Free(1)
	check(t, err)
	s.example("python/exports.py")
	service := s.startProgram([]string{"PYTHONPATH=" + root + "/client/python"}, root+"/bin/python/bin/uvicorn",
		"exports:app", "--port", strings.TrimPrefix(addrs[0], "127.0.0.1:"))
	type export struct {
		ID, State, Result string
		Percent           int
	}
	call := func(method, path string) (e export, status int) {
		request, err := http.NewRequestWithContext(s.ctx, method, "http://"+addrs[0]+path, nil)
		check(t, err)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return e, 0
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		_ = json.Unmarshal(body, &e) // the page is not JSON
		return e, response.StatusCode
	}
	awaitExport := func(id string, done func(export) bool) (e export) {
		s.await("export "+id, func() bool { e, _ = call("GET", "/exports/"+id); return done(e) })
		return e
	}
	s.await("the page", func() bool { _, status := call("GET", "/"); return status == http.StatusOK })

	short, _ := call("POST", "/exports?rows=3")
	if e := awaitExport(short.ID, func(e export) bool { return e.State == "finished" }); e.Result != "1,1\n2,4\n3,9\n" {
		t.Errorf("the export is %+v", e)
	}
	long, _ := call("POST", "/exports?rows=1000")
	awaitExport(long.ID, func(e export) bool { return e.State == "claimed" && e.Percent > 0 })
	for _, want := range []int{http.StatusNoContent, http.StatusNotFound} {
		if _, status := call("DELETE", "/exports/"+long.ID); status != want {
			t.Errorf("an abort got %d, want %d", status, want)
		}
	}
	awaitExport(long.ID, func(e export) bool { return e.State == "cancelled" })
	if _, status := call("GET", "/exports/nonsense"); status != http.StatusBadRequest {
		t.Errorf("a malformed ID got %d", status)
	}
	s.await("the leader task", func() bool { _, swept, _ := s.c.Exists(s.ctx, "/sweeps"); return swept })

	check(t, service.Process.Signal(os.Interrupt))
	<-service.exited
	if log := service.log.String(); !strings.Contains(log, "Application shutdown complete") || strings.Contains(log, "Traceback") {
		t.Error("the service did not stop cleanly")
	}
}

func TestInteropFanOutExample(t *testing.T) {
	s := startJobService(t, buildWorkers(t))
	program := s.example("node/fanout.mts")
	workers := []*workerProcess{s.startProgram(nil, "node", program), s.startProgram(nil, "node", program)}
	var orders sync.WaitGroup
	for _, size := range []int{1, 3, 40} {
		orders.Go(func() {
			parts := numbered("part", size)
			submit := exec.CommandContext(s.ctx, "node", append([]string{program, fmt.Sprint("order-", size)}, parts...)...)
			submit.Env = s.env
			if out, err := submit.CombinedOutput(); string(out) != strings.ToUpper(strings.Join(parts, " "))+"\n" {
				t.Errorf("an order of %d parts printed %q: %v", size, out, err)
			}
		})
	}
	orders.Wait()
	joins := recipes.NewQueue(s.c, "/queues/joins")
	s.await("the other joins", func() bool { n, err := joins.Len(s.ctx); return n == 0 && err == nil })
	for _, w := range workers {
		s.stop(w)
		if w.log.Len() > 0 {
			t.Errorf("a worker logged %s", w.log.String())
		}
	}
}

func TestInteropShardExamples(t *testing.T) {
	s := startJobService(t, buildWorkers(t))
	awaitShares := func(want map[string]int) {
		s.await(fmt.Sprint("the shares ", want), func() bool {
			got := map[string]int{}
			for i := range 12 {
				polled, _ := s.c.Get(s.ctx, fmt.Sprint("/polled/shard-", i))
				got[string(polled.Data)]++
			}
			return fmt.Sprint(got) == fmt.Sprint(want)
		})
	}
	config := recipes.NewConfig[map[string]any](s.c, "/config/poller")
	node := s.startProgram(nil, "node", s.example("node/shards.mts"), "node")
	awaitShares(map[string]int{"node 1": 12})
	python := s.startProgram(nil, clients.Python(t), s.example("python/shards.py"), "python")
	awaitShares(map[string]int{"node 1": 6, "python 1": 6})
	if _, err := config.Set(s.ctx, map[string]any{"seconds": "five"}); !errors.Is(err, recipes.ErrInvalid) {
		t.Errorf("a bad value got %v", err)
	}
	_, err := config.Set(s.ctx, map[string]any{"seconds": 0.5})
	check(t, err)
	awaitShares(map[string]int{"node 0.5": 6, "python 0.5": 6})
	s.stop(node)
	awaitShares(map[string]int{"python 0.5": 12})
	s.stop(python)

	_, err = s.c.Set(s.ctx, "/config/poller", []byte(`{"seconds": "five"}`))
	check(t, err)
	node, python = s.startProgram(nil, "node", "shards.mts", "node2"), s.startProgram(nil, clients.Python(t), "shards.py", "python2")
	awaitShares(map[string]int{"node2 0.5": 6, "python2 0.5": 6})
	s.stop(node)
	s.stop(python)
}
