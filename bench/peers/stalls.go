package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/bench/load"
)

// stall is a heavy operation, whose effect on a bystander is measured at two sizes.
type stall struct {
	name    string
	title   string   // with a verb for the size
	size    int      // the usual one
	systems []string // see row.systems
	client  string   // see row.client

	// prepare returns the operation.
	prepare func(context.Context, *scene) (func() error, error)
}

var stalls = []stall{
	{"fanout", "deleting 2,000 nodes under %s recursive watchers", 200, withEtcd, "", prepareFanOut},
	{"fanout-etcd", "the same under %s etcd watchers", 200, onlyOurs, "etcd", prepareFanOut},
	{"fanout-once", "deleting 200 nodes with one-shot watches of %s ZooKeeper clients", 200, withOneShot, "ZooKeeper", prepareOneShotFanOut},
	{"delete", "deleting a subtree of %s nodes", 4_000, withOneShot, "", prepareDelete},
	{"delete-etcd", "deleting an etcd prefix of %s keys", 10_000, withEtcd, "etcd", prepareDelete},
	{"copy", "copying %s nodes", 4_000, onlyOurs, "", prepareCopy},
	{"list", "listing %s children", 10_000, withOneShot, "", prepareList},
	{"range", "reading an etcd range of %s keys", 10_000, withEtcd, "etcd", prepareRange},
	{"expire", "%s sessions expiring", 1_000, nil, "", prepareExpiry(1)},
	{"lost-zone", "%s sessions with 500 nodes each expiring", 100, onlyOurs, "", prepareExpiry(500)},
	{"reconnect", "%s sessions reconnecting", 1_000, nil, "", prepareReconnect},
	{"snapshot", "a snapshot of %s nodes", 100_000, onlyOurs, "", prepareSnapshot},
	{"backup", "a backup of %s nodes", 50_000, withEtcd, "", prepareBackup},
	{"import", "importing %s nodes", 20_000, onlyOurs, "", prepareImport},
	{"catch-up", "a follower catching up on %s nodes", 50_000, nil, "", prepareCatchUp},
	{"mirror", "a standby resynchronizing %s nodes", 20_000, onlyOurs, "", prepareMirror},
}

var (
	slowestWrite = named("slowest write", "slowest_ms", "ms", 1)
	stallTime    = named("operation", "took_ms", "ms", 1)
)

// stallGroups gives each stall and size a fresh cluster.
func stallGroups() (all []group) {
	for i := range stalls {
		s, rounds := &stalls[i], 1
		if s.name == "backup" || s.name == "catch-up" { // their pauses depend most on competition for cores
			rounds = 3
		}
		for _, size := range []int{s.size, 10 * s.size} {
			all = append(all, group{servers: 3, rows: []row{{
				name: fmt.Sprint("stall-", s.name, "-", size), title: fmt.Sprintf(s.title, number(float64(size))),
				stall: s, options: load.Options{Nodes: size}, systems: s.systems, client: s.client, rounds: rounds, takes: 15 * time.Second,
				bars: []bar{under(250, slowestWrite)},
			}}})
		}
	}
	return all
}

// measure runs the operation at the given size, beside a bystander on the leader.
func (s *stall) measure(ctx context.Context, cluster load.Cluster, size int) (load.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, stallMax)
	defer cancel()
	at, err := openScene(ctx, cluster, size)
	if err != nil {
		return load.Result{}, err
	}
	defer at.close()
	run, err := s.prepare(ctx, at)
	if err != nil {
		return load.Result{}, fmt.Errorf("preparing: %w", err)
	}
	if err := settle(cluster.PID(at.leader)); err != nil {
		return load.Result{}, err
	}
	var took time.Duration
	slowest, err := besideBystander(ctx, cluster.Name(), cluster.(addressed).addr(at.leader), func() error {
		began := time.Now()
		err := run()
		took = time.Since(began)
		time.Sleep(stallAftermath)
		return err
	})
	return load.Result{Target: cluster.Name(), Figures: map[string]float64{
		"slowest_ms": slowest.Seconds() * 1000, "took_ms": took.Seconds() * 1000,
	}}, err
}

// settle waits for the snapshots and garbage collections that preparing has started in a server. It
// gives up after a while, because thousands of sessions keep a server busy.
func settle(pid int) error {
	const secondsMax, idleCores = 10, 0.1
	time.Sleep(settleTime - time.Second)
	before, err := load.CPUSeconds([]int{pid})
	if err != nil {
		return err
	}
	for range secondsMax {
		time.Sleep(time.Second)
		after, err := load.CPUSeconds([]int{pid})
		if err != nil || after-before < idleCores {
			return err
		}
		before = after
	}
	return nil
}

// addressed is a cluster that knows the address of each server for its system's own client.
type addressed interface{ addr(i int) string }

const stallMethod = `
A bystander in its own process writes through the leader every 2 ms and holds a 2 s lease (a 4 s session on
ZooKeeper). Each cell has its slowest write, and in brackets the duration of the operation, both in ms, from one
run on a fresh cluster, or as the medians of several. A lost lease is listed as a failure. The pauses
include waiting for a core, so single runs can differ tenfold. ZooKeeper deletes in transactions of
500 nodes, and the others in one.

| operation | coxswain | ZooKeeper | etcd |
|---|---:|---:|---:|
`

func stallReport(j *journal) string {
	return section(j, "Pauses beside heavy operations", stallMethod, func(r row) bool { return r.stall != nil }, stallLine)
}

func stallLine(b *strings.Builder, j *journal, r row) {
	if runs := len(j.all(r.name, slowestWrite)[ours].measured()); runs > 1 {
		r.title += fmt.Sprintf(" (%d runs)", runs)
	}
	fmt.Fprintf(b, "| %s |", r.title)
	for _, system := range systemNames {
		switch slowest := j.all(r.name, slowestWrite)[system].median(); {
		case slowest > 0:
			fmt.Fprintf(b, " %s [%s] |", number(slowest), number(j.all(r.name, stallTime)[system].median()))
		case slices.ContainsFunc(j.failures(), func(f record) bool { return f.Row == r.name && f.System == system }):
			b.WriteString(" failed |")
		default:
			b.WriteString(" – |")
		}
	}
	b.WriteString("\n")
}
