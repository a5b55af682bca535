//go:build interop && linux

package clients_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/recipes"
)

var (
	configsSeed   = flag.Uint64("configs.seed", 0, "seed of TestInteropConfigsStayValid; 0 picks one")
	configsRounds = flag.Int("configs.rounds", 150, "rounds of TestInteropConfigsStayValid")
)

const limitsPath = "/config/limits"

// seeded returns a generator for seed, or for a new one if that is 0.
func seeded(t *testing.T, seed uint64) *rand.Rand {
	t.Helper()
	seed = cmp.Or(seed, rand.Uint64())
	t.Logf("seed %d", seed)
	return rand.New(rand.NewPCG(seed, 0))
}

type rateLimit struct {
	Rate int `json:"rate"`
	Tag  int `json:"tag"` // differs between any two values
}

// rateSchema is every schema of the test. A maximum of 0 stands for none.
type rateSchema struct {
	Properties struct {
		Rate struct {
			Maximum int `json:"maximum"`
		} `json:"rate"`
	} `json:"properties,omitzero"`
}

func (s rateSchema) accepts(v rateLimit) bool {
	return s == rateSchema{} || v.Rate <= s.Properties.Rate.Maximum
}

// A configCall is a set if it has a value, a rollback if it has a version, and otherwise a get.
type configCall struct {
	Value   *rateLimit  `json:"value,omitempty"`
	Schema  *rateSchema `json:"schema,omitempty"`
	Version int64       `json:"version,omitempty"`
}

type configReport struct {
	Kind  string // watched, returned or invalid
	Value rateLimit
	Zxid  uint64
}

// A configUser is a running program that watches the configuration and makes calls.
type configUser struct {
	call func(configCall) configReport
	stop func()

	mu      sync.Mutex
	watched []configReport
}

func (u *configUser) note(r configReport) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.watched = append(u.watched, r)
}

func (u *configUser) deliveries() []configReport {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.watched
}

func startGoConfigUser(t *testing.T, c *client.Client) *configUser {
	u, config := &configUser{}, recipes.NewConfig[rateLimit](c, limitsPath)
	watch, err := config.Watch(t.Context())
	check(t, err)
	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			v, changed := watch.Value()
			u.note(configReport{"watched", v.Value, uint64(v.Zxid)})
			select {
			case <-changed:
			case <-watch.Done():
				return
			}
		}
	})
	u.stop = func() { watch.Close(); watching.Wait() }
	u.call = func(call configCall) configReport {
		var v recipes.Versioned[rateLimit]
		var err error
		switch {
		case call.Schema != nil:
			schema, _ := json.Marshal(call.Schema)
			v, err = config.Set(t.Context(), *call.Value, recipes.WithSchema(schema))
		case call.Value != nil:
			v, err = config.Set(t.Context(), *call.Value)
		case call.Version != 0:
			v, err = config.Rollback(t.Context(), call.Version)
		default:
			v, err = config.Get(t.Context())
		}
		if errors.Is(err, recipes.ErrInvalid) {
			return configReport{Kind: "invalid"}
		} else if err != nil {
			return configReport{Kind: err.Error()}
		}
		return configReport{"returned", v.Value, uint64(v.Zxid)}
	}
	return u
}

func startConfigUser(t *testing.T, dir string, env []string, command ...string) *configUser {
	ctx, kill := context.WithCancel(t.Context())
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	var log strings.Builder
	cmd.Dir, cmd.Env, cmd.Stderr = dir, env, &log
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	check(t, errors.Join(inErr, outErr, cmd.Start()))
	u, responses := &configUser{}, make(chan configReport, 1)
	go func() {
		defer close(responses)
		for reports := json.NewDecoder(out); ; {
			var r configReport
			if reports.Decode(&r) != nil {
				break
			} else if r.Kind == "watched" {
				u.note(r)
			} else {
				responses <- r
			}
		}
		if err := cmd.Wait(); ctx.Err() == nil {
			t.Errorf("%s exited: %v\n%s", command, err, log.String()[max(0, log.Len()-2000):])
		}
	}()
	u.stop = func() { kill(); <-responses }
	u.call = func(call configCall) configReport {
		_ = json.NewEncoder(in).Encode(call) // an exit is reported above
		return <-responses
	}
	return u
}

// configLedger derives from the cluster's own events what was stored, and under which schema.
type configLedger struct {
	events *client.PersistentWatch

	schema    rateSchema
	value     rateLimit
	direct    bool                 // the value was written directly
	valid     map[uint64]rateLimit // the values that were valid when they were written, by zxid
	lastValid uint64
}

// catchUp reads the events so far, and checks that no recipe call has stored an invalid value.
func (l *configLedger) catchUp(t *testing.T, c *client.Client) {
	// Set writes the value first, so judge it when the next transaction begins. The marker ends the last.
	marker, err := c.Multi(t.Context(), client.CreateOp(limitsPath+"/marker", nil), client.DeleteOp(limitsPath+"/marker"))
	check(t, err)
	var written client.Zxid
	for e := range l.events.C() {
		if written != 0 && e.Zxid > written {
			if l.schema.accepts(l.value) {
				l.valid[uint64(written)], l.lastValid = l.value, uint64(written)
			} else if !l.direct {
				t.Fatalf("zxid %v stored %+v under %+v", written, l.value, l.schema)
			}
			written = 0
		}
		switch {
		case e.Type == client.EventGap:
			t.Fatal("events were lost")
		case e.Zxid == marker[0].Stat.Czxid:
			return
		case e.Path == limitsPath:
			written, l.direct = e.Zxid, true
			check(t, json.Unmarshal(e.Data, &l.value))
		case e.Path == limitsPath+"/.schema":
			if l.schema = (rateSchema{}); e.Type != client.EventDeleted {
				check(t, json.Unmarshal(e.Data, &l.schema))
			}
		case strings.HasPrefix(e.Path, limitsPath+"/v-"):
			l.direct = false
		}
	}
	t.Fatal(l.events.Err())
}

func (l *configLedger) checkDelivered(t *testing.T, language string, reports ...configReport) {
	for _, r := range reports {
		if value, ok := l.valid[r.Zxid]; !ok || value != r.Value {
			t.Fatalf("%s delivered %+v, which is not a valid write", language, r)
		}
	}
}

// TestInteropConfigsStayValid runs rounds of concurrent sets, rollbacks, schema changes and gets in
// all languages, with direct writes and restarts of readers between them. After each round, every
// reader must have the last valid value.
func TestInteropConfigsStayValid(t *testing.T) {
	ctx, dir, chance := t.Context(), clients.NodeProject(t), seeded(t, *configsSeed)
	check(t, binaries.Build(dir, "cmd/coxswain"))
	copyScript(t, dir, "configs.py")
	copyScript(t, dir, "configs.mjs")
	cluster, env := startCluster(ctx, t, dir)
	c, err := client.Dial(ctx, client.Config{Servers: cluster.Addrs(), SessionTimeout: recoveryMax})
	check(t, err)
	defer c.Detach()
	ledger := &configLedger{valid: map[uint64]rateLimit{}}
	ledger.events, err = c.AddWatch(ctx, limitsPath, client.Recursive(), client.WithNodeData())
	check(t, err)
	config := recipes.NewConfig(c, limitsPath, recipes.WithHistory[rateLimit](20))
	_, err = config.Set(ctx, rateLimit{})
	check(t, err)
	ledger.catchUp(t, c)

	start := func(language string) *configUser {
		switch language {
		case "go":
			return startGoConfigUser(t, c)
		case "typescript":
			return startConfigUser(t, dir, env, "node", "configs.mjs")
		}
		return startConfigUser(t, dir, env, clients.Python(t), "configs.py", language)
	}
	users := make([]*configUser, len(workerLanguages))
	for i, language := range workerLanguages {
		users[i] = start(language)
		defer func() { users[i].stop() }()
	}
	counts := map[string]int{}
	newValue := func() *rateLimit {
		counts["values"]++
		return &rateLimit{chance.IntN(100), counts["values"]}
	}
	for range *configsRounds {
		history, err := config.History(ctx)
		check(t, err)
		calls, reports := make([]configCall, len(users)), make([]configReport, len(users))
		before, schemaMayChange := ledger.schema, false
		var running sync.WaitGroup
		for i, u := range users {
			switch chance.IntN(8) {
			case 0:
				calls[i].Schema, schemaMayChange = new(rateSchema), true
				calls[i].Schema.Properties.Rate.Maximum = 20 * chance.IntN(5)
				fallthrough
			case 1, 2:
				calls[i].Value = newValue()
			case 3: // to a version that this round cannot prune
				old := history[chance.IntN(min(len(history), 10))]
				if old.Err == nil {
					calls[i].Version = old.Version
				}
			}
			running.Go(func() { reports[i] = u.call(calls[i]) })
		}
		running.Wait()
		// Consecutive direct writes have no history, so readers need not agree after them.
		wrote := false
		for i, r := range reports {
			wrote = wrote || r.Kind == "returned" && calls[i] != configCall{}
		}
		if wrote && chance.IntN(2) == 0 {
			data, _ := json.Marshal(newValue())
			_, err := c.Set(ctx, limitsPath, data)
			check(t, err)
			counts["direct writes"]++
		}
		ledger.catchUp(t, c)
		for i, r := range reports {
			call := calls[i]
			counts[r.Kind]++
			if r.Kind == "returned" {
				ledger.checkDelivered(t, workerLanguages[i], r)
			} else if r.Kind != "invalid" || call.Value != nil && (call.Schema != nil || !schemaMayChange) && cmp.Or(call.Schema, &before).accepts(*call.Value) {
				t.Fatalf("%s: %+v with %+v under %+v: %s", workerLanguages[i], call, call.Value, before, r.Kind)
			}
		}
		if i := chance.IntN(5 * len(users)); i < len(users) {
			users[i].stop()
			ledger.checkDelivered(t, workerLanguages[i], users[i].deliveries()...)
			users[i] = start(workerLanguages[i])
			counts[fmt.Sprint("restarts with a valid value: ", ledger.schema.accepts(ledger.value))]++
		}
		for i, u := range users {
			agrees := func() string {
				watched := u.deliveries()
				if ledger.checkDelivered(t, workerLanguages[i], watched...); len(watched) == 0 || watched[len(watched)-1].Zxid != ledger.lastValid {
					return fmt.Sprintf("%s has not delivered zxid %d", workerLanguages[i], ledger.lastValid)
				}
				return ""
			}
			if agrees() != "" {
				await(t, agrees)
			}
		}
	}
	t.Log(counts)
}
