package main

import (
	"fmt"
	"time"
)

// recipeRows compares the recipes with Curator's, and measures what Curator has no equivalent for.
func recipeRows() (rows []row) {
	add := func(rtt time.Duration, title string, systems []string, r recipe, bars ...bar) {
		rows = append(rows, row{
			name:    fmt.Sprintf("recipe-%d-%s-%d", rtt.Milliseconds(), r.name, r.participants),
			title:   fmt.Sprintf("%s, %d participants, %d ms RTT", title, r.participants, rtt.Milliseconds()),
			profile: profile{rtt, time.Millisecond}, recipe: &r, systems: systems, bars: bars, takes: 6 * time.Second,
		})
	}
	add(zoneRTT, "queue beside 100,000 delayed items", onlyOurs, recipe{"delayed", 16, measureBesideDelayed},
		under(2, quotient("server CPU per job relative to none", "beside_us", "alone_us")))
	compare := func(rtt time.Duration, n int) {
		for _, r := range []recipe{
			{"queue", n, repeating(queueStep)}, {"semaphore", n, repeating(semaphoreStep)},
			{"counter", n, repeating(counterStep)}, {"barrier", n, repeating(barrierStep)},
		} {
			add(rtt, r.name, []string{ours, "ZooKeeper"}, r, atLeast(2, throughput).against("ZooKeeper"))
		}
	}
	compare(zoneRTT, 16)
	compare(zoneRTT, 100)
	compare(farRTT, 16)
	slowest, roundTrip := named("slowest call", "slowest_ms", "ms", 1), float64(farRTT.Milliseconds())
	add(farRTT, "100 free permits", onlyOurs, recipe{"permits", 100, measureFreePermits}, under(6*roundTrip, slowest))
	add(farRTT, "`Allow` with tokens to spare", onlyOurs, recipe{"allow", 6, repeating(allowStep)}, under(4*roundTrip, slowest))
	add(farRTT, "`Wait` at 50 per second with a burst of 12", onlyOurs, recipe{"wait", 6, repeating(waitStep)},
		over(45, throughput), over(50.0/6/2, named("slowest participant", "least_per_second", "/s", 1)))
	return rows
}

const recipeMethod = `
The servers are set up as for zones and regions, with 1 ms fsyncs. Participants have their own sessions, are
spread over the servers, and repeat one step. ZooKeeper's are threads of a warm JVM with Curator. A queue
holds four jobs per worker, delivers at least once, and gets a new job for each one done. A semaphore has
permits for half of its participants. A barrier's step is one member entering and leaving. Each row is measured
for %s in %d rounds.

| what | coxswain | ZooKeeper | etcd | ratio |
|---|---:|---:|---:|---:|
`

func recipeReport(j *journal) string {
	introduction := fmt.Sprintf(recipeMethod, j.setting.Duration, j.setting.Rounds)
	return section(j, "Recipes", introduction, func(r row) bool { return r.recipe != nil }, capacityLines)
}
