//go:build interop && unix

package clients_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/recipes"
)

// A handlerRow is a row of testdata/handlers.json, which explains it.
type handlerRow struct {
	Name, Explains    string
	Unanswered, Plain bool
	Handler, Except   []string
	Attempt, Timeout  int
	Worker, Cox       []string
}

// A handlerCase is one row for one consumer. Its exported fields go to the scripts.
type handlerCase struct {
	Address     string   `json:"address"`
	Control     string   `json:"control"` // followed by a step that the test takes, or by what the caller saw
	Queue       string   `json:"queue"`
	Failed      string   `json:"failed"`
	Result      string   `json:"result"`
	Steps       []string `json:"steps"`
	Worker      bool     `json:"worker"`
	Unanswered  bool     `json:"unanswered"`
	TTL         int      `json:"ttl"`
	StopTimeout int      `json:"stop_timeout"`
	Timeout     int      `json:"timeout"`

	name, id string
	explains string
	attempt  int
	want     []string
	relay    *relay
	caller   chan string
}

// TestInteropHandlers runs the table of what can happen to a handler against every consumer.
func TestInteropHandlers(t *testing.T) {
	var table struct{ Rows []handlerRow }
	text, err := os.ReadFile("testdata/handlers.json")
	check(t, errors.Join(err, json.Unmarshal(text, &table)))
	dir := clients.NodeProject(t)
	check(t, binaries.Build(dir, "cmd/coxswain", "cmd/cox"))
	copyScript(t, dir, "handlers.mjs")
	cluster, _ := startCluster(t.Context(), t, dir)
	c, err := client.Dial(t.Context(), client.Config{Servers: cluster.Addrs(), SessionTimeout: time.Minute})
	check(t, err)
	defer c.Detach()
	scripts := map[string][]string{
		"blocking":   {clients.Python(t), "testdata/handlers.py", "blocking"},
		"asyncio":    {clients.Python(t), "testdata/handlers.py", "asyncio"},
		"typescript": {"node", filepath.Join(dir, "handlers.mjs")},
	}
	for _, consumer := range []string{"go", "blocking", "asyncio", "typescript", "cox"} {
		t.Run(consumer, func(t *testing.T) {
			script, server := scripts[consumer], cluster.Addrs()[0]
			if script != nil {
				server = cluster.http[0]
			}
			cases := casesOf(consumer, table.Rows)
			for _, each := range cases {
				each.prepare(t, c, server)
			}
			log, err := os.Create(filepath.Join(t.TempDir(), "log"))
			check(t, err)
			defer log.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			var running sync.WaitGroup
			defer slog.SetDefault(slog.Default())
			defer running.Wait()
			defer cancel()
			switch consumer {
			case "go":
				slog.SetDefault(slog.New(slog.NewTextHandler(log, nil)))
				for _, each := range cases {
					running.Go(func() { each.runGo(ctx, t) })
				}
			case "cox":
				for _, each := range cases {
					running.Go(func() { each.runCox(ctx, filepath.Join(dir, "cox")) })
				}
			default:
				input, err := json.Marshal(cases)
				check(t, err)
				cmd := exec.CommandContext(ctx, script[0], script[1:]...)
				cmd.Stdin, cmd.Stderr = bytes.NewReader(input), log
				running.Go(func() {
					defer cancel()
					if err := cmd.Run(); ctx.Err() == nil {
						output, _ := os.ReadFile(log.Name())
						t.Errorf("the script has exited: %v\n%s", err, output[max(0, len(output)-2000):])
					}
				})
			}
			for _, each := range cases {
				t.Run(each.name, func(t *testing.T) { each.judge(ctx, t, c, log.Name()) })
			}
		})
	}
}

func copyScript(t testing.TB, dir, name string) {
	script, err := os.ReadFile(filepath.Join("testdata", name))
	check(t, errors.Join(err, os.WriteFile(filepath.Join(dir, name), script, 0o600)))
}

func casesOf(consumer string, rows []handlerRow) (cases []*handlerCase) {
	for _, row := range rows {
		columns := map[string][]string{"worker": row.Worker}
		switch {
		case consumer == "cox":
			columns["worker"] = row.Cox
		case consumer != "go" && row.Plain:
			columns["plain"] = row.Worker
		}
		for column, want := range columns {
			if want == nil || slices.Contains(row.Except, consumer) {
				continue
			}
			name := fmt.Sprintf("%s-%d", consumer, len(cases))
			each := &handlerCase{
				Queue: "/queues/" + name, Failed: "/failed-" + name, Result: "/result-" + name,
				Worker: column == "worker", Unanswered: row.Unanswered, TTL: 30, StopTimeout: 60, Timeout: row.Timeout,
				Steps: slices.Concat([]string{"start"}, row.Handler),
				name:  column + "/" + row.Name, want: want, caller: make(chan string, 2), attempt: max(row.Attempt, 1),
			}
			if slices.Contains(row.Handler, "drop all responses") {
				each.TTL = 4
			}
			if consumer != "cox" {
				each.explains = row.Explains
			}
			if strings.Contains(row.Name, "the deadline") || slices.Contains(row.Handler, "hang") {
				each.StopTimeout = 1
			}
			cases = append(cases, each)
		}
	}
	return cases
}

// jobACL must stay with a job wherever it goes.
var jobACL = access.List{{Perms: access.All &^ access.Write, ID: access.ID{Scheme: access.World, Name: "anyone"}}}

// prepare adds the job. Its handler's first step adds a more urgent one, whose delivery shows that the
// consumer has continued, and keeps it from taking the first job again.
func (h *handlerCase) prepare(t *testing.T, c *client.Client, server string) {
	ctx, queue := t.Context(), recipes.NewQueue(c, h.Queue)
	var err error
	h.id, err = recipes.NewQueue(c.Protected(jobACL), h.Queue).Put(ctx, []byte("job"), recipes.Priority(7))
	check(t, err)
	for range h.attempt - 1 {
		job, err := queue.Take(ctx)
		check(t, err)
		check(t, job.Release(ctx))
	}
	if h.attempt > 2 { // the handler is not called
		_, err = queue.Put(ctx, []byte("next"))
		check(t, err)
	}
	h.relay = startRelay(t, server)
	claimed := func() bool {
		_, claimed, _ := c.Exists(ctx, h.id+"/claim")
		return claimed
	}
	written := func() bool { // reads may precede the write whose response is to be lost
		return !claimed() || slices.Contains(h.Steps, "catch bad ack")
	}
	if h.Unanswered {
		h.relay.dropResponses(time.Duration(h.StopTimeout+3)*time.Second, claimed)
	}
	control := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var err error
		switch event := r.URL.Path[1:]; event {
		case "start":
			_, err = queue.Put(ctx, []byte("next"), recipes.Priority(0))
		case "await claim":
			for range client.Until(ctx, time.Tick(5*time.Millisecond)) {
				if claimed() {
					break
				}
			}
		case "drop response":
			h.relay.dropResponses(300*time.Millisecond, written)
		case "drop all responses":
			h.relay.dropResponses(time.Duration(h.TTL+2)*time.Second, written)
		case "lose hold":
			_, err = c.Multi(ctx, client.DeleteOp(h.id+"/claim"))
		case "abort job":
			err = queue.Abort(ctx, h.id)
		case "block failed queue":
			_, err = c.Multi(ctx, client.CreateOp(h.Failed, nil, client.Ephemeral()))
		default:
			h.caller <- event
		}
		if err != nil {
			t.Errorf("%s: %v", h.name, err)
		}
	}))
	t.Cleanup(control.Close)
	h.Address, h.Control = h.relay.Addr().String(), control.URL+"/"
}

func (h *handlerCase) judge(ctx context.Context, t *testing.T, c *client.Client, logFile string) {
	var caller, job string
	select {
	case caller = <-h.caller:
	case <-ctx.Done():
	}
	for range client.Until(ctx, time.Tick(5*time.Millisecond)) {
		if job = h.locate(ctx, t, c); job != "claimed" {
			break
		}
	}
	log, err := os.ReadFile(logFile)
	check(t, err)
	if caller == "continues" && bytes.Contains(log, []byte(h.id)) {
		caller = "logs"
	}
	if id := regexp.QuoteMeta(h.id); h.explains != "" && !regexp.MustCompile(id+".*"+h.explains+"|"+h.explains+".*"+id).Match(log) {
		t.Errorf("the log does not say %q", h.explains)
	}
	if got := []string{job, caller}; !slices.Equal(got, h.want) {
		t.Errorf("got %q, want %q", got, h.want)
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, h.Queue+"/") {
				t.Log(line)
			}
		}
	}
}

// locate says where the job is, and names all places if there are several.
func (h *handlerCase) locate(ctx context.Context, t *testing.T, c *client.Client) string {
	var places []string
	for item, err := range recipes.NewQueue(c, h.Queue).Items(ctx) {
		switch check(t, err); {
		case item.ID() != h.id:
		case item.State == recipes.ItemClaimed:
			return "claimed"
		case item.State == recipes.ItemReady && item.Attempts == int64(h.attempt-1):
			places = append(places, "refunded")
		case item.State == recipes.ItemDelayed && item.Attempts == int64(h.attempt-1):
			places = append(places, "postponed")
		case item.Attempts != int64(h.attempt):
			places = append(places, fmt.Sprint(item.State, " after ", item.Attempts, " attempts"))
		case item.Path != h.id: // the delay may have ended since
			places = append(places, "delayed")
		default:
			places = append(places, string(item.State))
		}
	}
	for item, err := range recipes.NewQueue(c, h.Failed).Items(ctx) {
		check(t, err)
		node, err := c.Get(ctx, item.Path)
		if check(t, err); string(node.Data) != "job" || item.Priority != 7 {
			t.Errorf("the failed queue has %q at priority %d", node.Data, item.Priority)
		}
		acl, _, err := c.ACL(ctx, item.Path)
		if check(t, err); !slices.Equal(acl, jobACL) {
			t.Errorf("the failed job has the ACL %v", acl)
		}
		places = append(places, "failed")
	}
	if result, err := c.Get(ctx, h.Result); !errors.Is(err, client.ErrNoNode) {
		if check(t, err); string(result.Data) != "1" {
			t.Errorf("the result was written %s times", result.Data)
		}
		places = append(places, "result")
	}
	return cmp.Or(strings.Join(places, " and "), "done")
}

func (h *handlerCase) tell(event string) error {
	response, err := http.Get(h.Control + url.PathEscape(event))
	if err == nil {
		response.Body.Close()
	}
	return err
}

func (h *handlerCase) runGo(test context.Context, t *testing.T) {
	c, err := client.Dial(test, client.Config{Servers: []string{h.Address}, SessionTimeout: time.Duration(h.TTL) * time.Second, Renew: true})
	if err != nil {
		t.Error(err)
		return
	}
	defer c.Detach()
	ctx, stop := context.WithCancel(test)
	defer stop()
	if h.Unanswered {
		go func() { h.tell("await claim"); stop() }()
	}
	perform := func(ctx context.Context, job *recipes.Delivery, step string) (err error) {
		switch result := client.IncrOp(h.Result, 1, client.OrCreate()); step {
		case "ack":
			_, err = job.Ack(ctx, result)
		case "bad ack":
			_, err = job.Ack(ctx, result, client.DeleteOp("/missing"))
		case "finish":
			_, err = job.Finish(ctx, []byte("ok"), 0, result)
		case "bad finish":
			_, err = job.Finish(ctx, make([]byte, 1<<17), 0, result)
		case "retry":
			err = job.Retry(ctx, time.Hour)
		case "postpone":
			err = job.Postpone(ctx, time.Hour)
		case "give up":
			err = job.Fail(ctx, errors.New("the job is invalid"))
		case "bad retry":
			err = job.Retry(ctx, recipes.DelayMax+1)
		case "wait":
			<-ctx.Done()
			err = ctx.Err()
		case "fail":
			err = errors.New("the handler has failed")
		case "exit":
			runtime.Goexit()
		case "hang":
			<-test.Done()
		case "stop":
			stop()
		default:
			err = h.tell(step)
		}
		return err
	}
	err = recipes.NewQueue(c, h.Queue).Consume(ctx, func(ctx context.Context, job *recipes.Delivery) error {
		if string(job.Data()) == "next" {
			h.caller <- "continues"
			<-test.Done()
			return nil
		}
		for _, step := range h.Steps {
			step, caught := strings.CutPrefix(step, "catch ")
			if err := perform(ctx, job, step); err != nil && !caught {
				return err
			}
		}
		return nil
	}, recipes.WorkerOptions{
		MaxAttempts: 2, FailedQueue: h.Failed,
		StopTimeout: time.Duration(h.StopTimeout) * time.Second, Timeout: time.Duration(h.Timeout) * time.Second,
	})
	h.caller <- map[bool]string{true: "stops", false: "fails"}[err == nil]
	<-test.Done()
}

func (h *handlerCase) runCox(ctx context.Context, cox string) {
	program := `[ "$(cat)" = job ] || exit 0` + "\n"
	if slices.Contains(h.Steps, "catch wait") {
		program += "trap 'exit 0' TERM\n"
	}
	for _, step := range h.Steps {
		program += cmp.Or(map[string]string{
			"fail": "exit 3", "ack": "exit 0", "abort": "kill $PPID", "wait": "sleep 60 & wait", "catch wait": "sleep 60 & wait",
		}[step], "curl -s --noproxy '*' "+h.Control+url.PathEscape(step)) + "\n"
	}
	err := exec.CommandContext(ctx, cox, "--servers", h.Address, "queue", "take", h.Queue, "--retry-after", "1h",
		"--max-attempts", "2", "--failed-queue", h.Failed, "--", "sh", "-c", program).Run()
	h.caller <- map[bool]string{true: "continues", false: "fails"}[err == nil]
}
