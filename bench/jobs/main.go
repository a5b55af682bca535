// Command jobs compares the CPU time per job of coxswain's workers with that of BullMQ on Redis.
// Each system has one server, which syncs every write. Run it with make bench-jobs; it needs Linux.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

var (
	rounds   = flag.Int("rounds", 5, "measurements per cell, after one that warms up")
	jobs     = flag.Int("jobs", 4000, "jobs per measurement; a quarter as many at concurrency 1 and with waiting workers")
	workers  = flag.String("workers", "bullmq,go,typescript,asyncio,blocking", "the workers to run; ratios are relative to the first")
	slots    = flag.String("concurrency", "1,8,64", "the concurrencies at which one worker drains a full queue")
	waiting  = flag.String("waiting", "5,500", "the numbers of idle workers that get 100 jobs per second")
	coxswain = flag.String("coxswain", "bin/coxswain", "the server")
	redis    = flag.String("redis", "redis-server", "the Redis server")
	python   = flag.String("python", "bin/_clients/python/bin/python", "an interpreter that has the coxswain package")
	scripts  = flag.String("scripts", "bin/_bench-jobs", "a copy of bench/jobs/workers in which Node finds coxswain and bullmq")
	asWorker = flag.String("as-worker", "", "run as the Go worker of the server at this address")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	run := compare
	if *asWorker != "" {
		run = work
	}
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}

// A cell is one worker under one load, with a sample from each round.
type cell struct {
	worker  *worker
	load    workload
	samples []sample
}

func (c *cell) median(of func(sample) float64) float64 {
	var values []float64
	for _, s := range c.samples {
		values = append(values, of(s))
	}
	slices.Sort(values)
	return values[len(values)/2]
}

func compare(ctx context.Context) error {
	site, err := newSite()
	if err != nil {
		return err
	}
	defer site.close()
	var started []*worker
	for name := range strings.SplitSeq(*workers, ",") {
		w, err := site.startWorker(ctx, name)
		if err != nil {
			return fmt.Errorf("starting %s: %w", name, err)
		}
		started = append(started, w)
	}
	groups, err := plan(started)
	if err != nil {
		return err
	}
	for round := range *rounds + 1 {
		log.Printf("round %d of %d", round, *rounds)
		for _, c := range slices.Concat(groups...) {
			s, err := c.worker.measure(ctx, c.load)
			if err != nil {
				return fmt.Errorf("%s with %v: %w", c.worker.name, c.load, err)
			}
			if round > 0 {
				c.samples = append(c.samples, s)
			}
		}
	}
	report(groups)
	return nil
}

// plan returns groups of cells. Each group is compared with its first cell.
func plan(started []*worker) (groups [][]*cell, _ error) {
	concurrencies, concurrencyErr := numbers(*slots)
	waiters, waitingErr := numbers(*waiting)
	for _, n := range concurrencies {
		load := workload{workers: 1, concurrency: n, jobs: *jobs}
		if n == 1 {
			load.jobs /= 4
		}
		var group []*cell
		for _, w := range started {
			group = append(group, &cell{worker: w, load: load})
		}
		groups = append(groups, group)
	}
	for _, w := range started {
		if w.name == "bullmq" || len(waiters) == 0 {
			continue
		}
		var group []*cell
		for _, n := range waiters {
			group = append(group, &cell{worker: w, load: workload{workers: n, concurrency: 1, jobs: *jobs / 4, paced: true}})
		}
		groups = append(groups, group)
	}
	var inNode []*cell
	for _, w := range started {
		if w.name == "bullmq" || w.name == "typescript" {
			inNode = append(inNode, &cell{worker: w, load: workload{jobs: *jobs / 4, results: true}})
		}
	}
	if len(inNode) > 0 {
		groups = append(groups, inNode)
	}
	if len(groups) == 0 || *rounds < 1 || *jobs < 4 {
		return nil, errors.New("nothing to measure")
	}
	return groups, errors.Join(concurrencyErr, waitingErr)
}

func numbers(list string) (all []int, _ error) {
	for _, field := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		n, err := strconv.Atoi(field)
		if err != nil || n < 1 {
			return nil, fmt.Errorf("want a positive number, not %q", field)
		}
		all = append(all, n)
	}
	return all, nil
}

func report(groups [][]*cell) {
	total := func(s sample) float64 { return s.server + s.worker }
	fmt.Println("| Load | Worker | Jobs/s | Server µs | Worker µs | Total µs | Ratio |\n|---|---|---|---|---|---|---|")
	for _, group := range groups {
		for _, c := range group {
			fmt.Printf("| %v | %s | %.0f | %.0f | %.0f | %.0f | %.2f |\n", c.load, c.worker.name,
				c.median(func(s sample) float64 { return s.rate }),
				c.median(func(s sample) float64 { return s.server }),
				c.median(func(s sample) float64 { return s.worker }),
				c.median(total), c.median(total)/group[0].median(total))
		}
	}
}
