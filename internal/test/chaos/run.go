package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/contract"
	"github.com/coxswain-io/coxswain/internal/test/process"
)

// run is a run under way.
type run struct {
	Config
	site    *site
	kinds   []Kind // those of Config.Faults that this machine can make
	dealt   []Kind // of kinds, in random order: what has not had its turn
	client  *client.Client
	summary Summary
	undo    []func() error // done backwards

	deployment *contract.Deployment // nil without Config.Cox
	residents  []*residents         // nil without Config.MemoryLimit
	spare      process.Place        // of the server that joins and leaves in each round
}

// Run hurts a cluster until Config.For has passed, Config.Rounds were made, ctx has ended, or the first violation, which is in
// the summary. An error is of the run itself; the summary is then of what was before.
func Run(ctx context.Context, cfg Config) (summary Summary, err error) {
	if err := cfg.validate(); err != nil {
		return Summary{}, err
	}
	if cfg.Load == nil {
		cfg.Load = load
	}
	r := &run{Config: cfg, summary: newSummary(cfg.Seed)}
	defer func() {
		err = errors.Join(err, r.close())
		summary = r.summary
	}()
	if err := r.open(ctx); err != nil {
		return summary, err
	}
	began := time.Now()
	for n := 1; cfg.Rounds == 0 || n <= cfg.Rounds; n++ {
		if cfg.For > 0 && time.Since(began) >= cfg.For || ctx.Err() != nil {
			break
		}
		found, err := r.round(ctx, n)
		if ctx.Err() != nil {
			break // what a round says that was interrupted means nothing
		}
		r.summary.Rounds++
		if err != nil {
			r.summary.Violations = found
			return summary, fmt.Errorf("seed %d, round %d: %w", cfg.Seed, n, err)
		}
		r.summary.Processes.measure(r.site.cluster)
		if len(found) > 0 {
			r.summary.Violations = found
			break
		}
	}
	r.summary.Took = time.Since(began)
	return summary, nil
}

// close undoes open.
func (r *run) close() (err error) {
	for _, undo := range slices.Backward(r.undo) {
		err = errors.Join(err, undo())
	}
	return err
}

// ErrNoFaults is returned by [Run] if this machine can make none of Config.Faults; the error says why.
var ErrNoFaults = errors.New("none of the faults can be made here")

// open makes the network and the disks and starts the cluster.
func (r *run) open(ctx context.Context) error {
	if r.choose(); len(r.kinds) == 0 {
		return fmt.Errorf("%w: %s", ErrNoFaults, strings.Join(r.summary.LeftOut, ", "))
	}
	places, err := process.Loopback(r.Servers)
	if err != nil {
		return err
	}
	s := &site{excused: make([]bool, r.Servers), dial: r.dial}
	var extra []string
	if !r.Network && r.RTT > 0 {
		return errors.New("a round trip between servers needs network namespaces")
	}
	if r.Network {
		if s.network, err = OpenNetwork(r.Servers, r.Seed); err != nil {
			return fmt.Errorf("network: %w", err)
		}
		s.network.Separate(r.RTT)
		r.undo = append(r.undo, s.network.Close)
		if r.Cox == "" {
			extra = append(extra, "--insecure-raft")
		}
		for i := range places {
			at := func(port uint16) string { return netip.AddrPortFrom(s.network.Addr(i), port).String() }
			places[i] = process.Place{Client: at(7181), Raft: at(7182), Admin: at(7183), Through: s.network.Prefix(i)}
		}
	}
	if slices.ContainsFunc(r.kinds, Kind.needsNames) {
		if s.names, err = serveNames(s.network, r.Dir, places); err != nil {
			return fmt.Errorf("name servers: %w", err)
		}
		r.undo = append(r.undo, s.names.close)
		r.summary.SilentNames = s.names.counts // complete once the run is closed
	}
	losesPower := slices.ContainsFunc(r.kinds, Kind.needsVolumes)
	if r.has("full") || r.has("overfull") || losesPower {
		extra = append(extra, "--disk-watermark", strconv.Itoa(diskWatermark))
		for i := range places {
			dir := filepath.Join(r.Dir, strconv.Itoa(i+1))
			if err := mountDisk(dir); err != nil {
				return err
			}
			r.undo = append(r.undo, func() error { return unmountDisk(dir) })
			s.disks = append(s.disks, dir)
		}
	}
	if losesPower {
		for _, dir := range s.disks {
			v, err := mountVolume(dir)
			if err != nil {
				return err
			}
			r.undo = append(r.undo, v.close)
			s.volumes = append(s.volumes, v)
		}
	}
	if r.MemoryLimit > 0 {
		extra = append(extra, "--memory-limit", strconv.Itoa(r.MemoryLimit))
	}
	if r.Clocked {
		for i := range places {
			file := filepath.Join(r.Dir, "clock-"+strconv.Itoa(i+1))
			if err := setClock(file, 0); err != nil {
				return err
			}
			s.clocks = append(s.clocks, file)
			places[i].Through = append(slices.Clone(places[i].Through), "env", "WALLCLOCK_FILE="+file)
		}
	}
	if r.Cox != "" {
		if err := r.secure(places, s); err != nil {
			return err
		}
		if err := r.addLibraries(s.names); err != nil {
			return err
		}
		s.deployment = r.deployment
	}
	ready, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	if s.cluster, err = process.StartAt(ready, cmp.Or(r.Founder, r.Binary), r.Dir, places, extra...); err != nil {
		return err
	}
	r.undo = append(r.undo, s.cluster.Close)
	r.site = s
	if r.Founder != "" {
		if err := r.upgrade(ready); err != nil {
			return err
		}
	}
	if r.deployment != nil {
		if err := r.deployment.Secure(ready, s.cluster); err != nil {
			return err
		}
	}
	r.client, err = r.dial(ready, client.Config{Name: "chaos", Renew: true})
	if err != nil {
		return err
	}
	r.undo = append(r.undo, func() error {
		// The cluster may be broken: it is closed all the same.
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeWait)
		defer cancel()
		_ = r.client.Close(closing)
		return nil
	})
	if r.MemoryLimit > 0 {
		for _, user := range []string{contract.Confined, contract.Member} {
			g, err := r.startResidents(ctx, user)
			if err != nil {
				return fmt.Errorf("starting the sessions of %s: %w", user, err)
			}
			r.residents = append(r.residents, g)
		}
	}
	_, _, err = r.client.Create(ctx, probe, nil)
	return err
}

func (r *run) dial(ctx context.Context, cfg client.Config) (*client.Client, error) {
	if r.deployment != nil {
		return r.deployment.DialAdministrator(ctx, cfg)
	}
	cfg.Servers = r.site.cluster.Addrs()
	cfg.DisableRenewal = true // a lost session must not go unnoticed
	return client.Dial(ctx, cfg)
}

// choose leaves out, and tells, what cannot be done here. Without namespaces the servers are on loopback.
func (r *run) choose() {
	r.Network = r.Network && noNetwork() == ""
	for _, k := range r.Faults {
		why := lacking(k)
		switch {
		case why != "":
		case k.needsNetwork() && !r.Network:
			why = "the servers are on loopback"
		case k.Name == "clock" && !r.Clocked:
			why = "this coxswain was not built for it"
		}
		if why != "" {
			r.summary.LeftOut = append(r.summary.LeftOut, k.Name+" ("+why+")")
			r.Tell("left out: %s, which is: %s: %s", k.Name, k.Does, why)
			continue
		}
		r.kinds = append(r.kinds, k)
	}
}

func (r *run) has(name string) bool {
	return slices.ContainsFunc(r.kinds, func(k Kind) bool { return k.Name == name })
}

// hurt makes a round's faults, one episode after the other. What an error leaves behind is for site.heal.
func (r *run) hurt(ctx context.Context, plan []episode) error {
	for _, e := range plan {
		if err := pass(ctx, e.before); err != nil {
			return err
		}
		var on []fault
		var failed error
		for _, k := range e.kinds {
			f := k.make(r.site)
			told, err := f.begin(ctx)
			on = append(on, f)
			r.Tell("  %s: %s", k.Name, told)
			if failed = err; failed != nil {
				break
			}
		}
		if failed == nil {
			failed = pass(ctx, e.hold)
		}
		for i, f := range on {
			if d, ok := f.(doubtful); !ok || d.happened() {
				r.summary.Faults[e.kinds[i].Name]++
			} else {
				r.Tell("  %s: it has hurt nobody", e.kinds[i].Name)
			}
			failed = errors.Join(failed, f.end(context.WithoutCancel(ctx)))
		}
		if failed != nil {
			return failed
		}
	}
	return nil
}

// episode is faults that are on at the same time.
type episode struct {
	before, hold time.Duration
	kinds        []Kind
}

// plan draws a round's episodes.
func (r *run) plan(rng *rand.Rand) (plan []episode, takes time.Duration) {
	draw := &site{rng: rng}
	hold := cmp.Or(r.Hold, holdMax)
	for range cmp.Or(r.Episodes, episodesMin+rng.IntN(episodesMax-episodesMin+1)) {
		e := episode{before: draw.between(min(beforeMin, hold), min(beforeMax, hold)), hold: draw.between(min(holdMin, hold), hold)}
		first := r.deal(rng)
		second := r.kinds[rng.IntN(len(r.kinds))]
		e.kinds = []Kind{first}
		if rng.IntN(2) == 0 && first.area != second.area && first.area != everything && second.area != everything {
			e.kinds = append(e.kinds, second)
		}
		if slices.ContainsFunc(e.kinds, func(k Kind) bool { return k.Name == outage }) {
			e.hold = max(e.hold, outageMin)
		}
		plan = append(plan, e)
		takes += e.before + e.hold
	}
	return plan, takes
}

// deal draws a kind of fault. Each has its turn before one comes a second time, so that a run of some rounds leaves none out.
func (r *run) deal(rng *rand.Rand) Kind {
	if len(r.dealt) == 0 {
		r.dealt = slices.Clone(r.kinds)
		rng.Shuffle(len(r.dealt), func(i, j int) { r.dealt[i], r.dealt[j] = r.dealt[j], r.dealt[i] })
	}
	k := r.dealt[0]
	r.dealt = r.dealt[1:]
	return k
}

// pass waits.
func pass(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
