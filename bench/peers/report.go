package main

import (
	"fmt"
	"strings"
)

// notes follow the second table.
const notes = `
List times include all pages. [Performance](../docs/performance.md) explains the bottlenecks, and
[the benchmarks](README.md) have the figures that are measured without peers.
`

const method = `
Each system runs three servers on loopback with its default durability: an fsync precedes every acknowledgement. Each uses
its own Go client, %s sessions and %d-byte values. The load generator shares the servers' cores.

- **Throughput, latency, watches and lists**: all clusters stay up, with one under load at a time. They are warmed first,
  ZooKeeper until its CPU time per operation is stable, since a cold JVM needs two to three times as much. Each throughput row is then
  measured for %s after a %s warm-up, in %d rounds that rotate the order of the systems.
- **Single clients** are measured on the leader and on a follower, for at least 10,000 sets. Larger groups connect wherever
  their library chooses.
- **Watches**: one-shot watches are compared with ZooKeeper, and persistent ones with etcd. They take two rounds of 30 changes.
- **Lists** take one round. They begin a second after the children are created, to let a snapshot of them finish.
- **Failures, restarts, memory, growth and idle servers** use a fresh cluster with no other running, in one round with several
  kills or starts, unless a range is shown. The large tree is measured for 20 s per operation, to include several garbage collections.
- Figures are medians of the rounds, with the range in brackets. A ratio is the median of coxswain's figure divided by the
  better peer's in the same round; higher is better for rates, and lower for times and sizes. CPU is the user and system time
  of all servers.

`

var systemNames = []string{ours, "ZooKeeper", "etcd"}

// report is the text of a journal, in Markdown.
func report(j *journal) string {
	var b strings.Builder
	s := j.setting
	fmt.Fprintf(&b, "# Measured against ZooKeeper and etcd\n\n%s · `make bench-peers` writes this file.\n\n", s.Date)
	fmt.Fprintf(&b, "- Machine: %s.\n", s.Machine)
	for _, v := range s.Versions {
		fmt.Fprintf(&b, "- %s.\n", v)
	}
	fmt.Fprintf(&b, method, sessionTimeout, valueBytes, s.Duration, s.Warmup, s.Rounds)
	b.WriteString("## Throughput and latency\n\n" +
		"| workload | clients | coxswain | ZooKeeper | etcd | ratio |\n|---|---:|---:|---:|---:|---:|\n")
	eachRow(j, func(r row) bool { return r.throughput() && !r.injected() }, func(r row) { throughputLine(&b, j, r) })
	b.WriteString(capacityReport(j) + notes + stallReport(j) + networkFaultReport(j) + profileReport(j) + recipeReport(j))
	if failures := j.failures(); len(failures) > 0 {
		b.WriteString("\n## What failed\n\n")
		for _, f := range failures {
			fmt.Fprintf(&b, "- %s, %s, round %d: %s\n", f.Row, f.System, f.Round+1, strings.Join(strings.Fields(f.Error), " "))
		}
	}
	return b.String()
}

// section returns a heading, an introduction and the lines of each row of a kind, or "" if none was
// measured. It names its own run, so that a partial run can replace one section of a report.
func section(j *journal, title, introduction string, kind func(row) bool, lines func(*strings.Builder, *journal, row)) string {
	var table strings.Builder
	eachRow(j, kind, func(r row) { lines(&table, j, r) })
	if table.Len() == 0 {
		return ""
	}
	s := j.setting
	return fmt.Sprintf("\n## %s\n\nMeasured on %s: %s; %s.\n", title, s.Date, s.Machine, s.Versions[0]) + introduction + table.String()
}

const capacityHeader = `
| what | coxswain | ZooKeeper | etcd | ratio |
|---|---:|---:|---:|---:|
`

func capacityReport(j *journal) string {
	isCapacity := func(r row) bool { return !r.throughput() && !r.injected() && r.stall == nil && r.fault == nil }
	return section(j, "Capacity and recovery", capacityHeader, isCapacity, capacityLines)
}

// eachRow visits the rows of a kind that were measured.
func eachRow(j *journal, kind func(row) bool, do func(row)) {
	for _, g := range groups {
		for _, r := range g.rows {
			if kind(r) && j.tried(r.name) {
				do(r)
			}
		}
	}
}

// missedGoals lists the goals that a run missed, one per line. They guide tuning and are not part
// of the report.
func missedGoals(j *journal) string {
	var b strings.Builder
	eachRow(j, func(row) bool { return true }, func(r row) {
		for _, goal := range r.bars {
			if goal.judge(j.all(r.name, goal.figure)).verdict == notHeld {
				fmt.Fprintf(&b, "goal missed: %s, %s %v\n", r.name, goal.figure.name, goal)
			}
		}
	})
	return b.String()
}

// throughputLine is a row with all that a workload has.
func throughputLine(b *strings.Builder, j *journal, r row) {
	clients := fmt.Sprint(r.clients)
	if r.callers > 0 {
		clients = fmt.Sprintf("%d × %d", r.clients, r.callers)
	}
	fmt.Fprintf(b, "| %s | %s |", r.title, clients)
	for _, name := range systemNames {
		fmt.Fprintf(b, " %s |", workloadCell(j, r.name, name))
	}
	var ratios []string
	for _, bar := range r.bars {
		judged := bar.judge(j.all(r.name, bar.figure))
		ratios = append(ratios, bar.figure.name+" "+ratioText(judged))
	}
	fmt.Fprintf(b, " %s |\n", strings.Join(ratios, "<br>"))
}

func workloadCell(j *journal, row, system string) string {
	rate := j.all(row, throughput)[system]
	if rate.median() == 0 {
		return "–"
	}
	text := fmt.Sprintf("%s/s%s<br>p50 %s, p99 %s ms<br>%s µs/op", number(rate.median()), rangeText(rate),
		number(j.all(row, p50)[system].median()), number(j.all(row, p99)[system].median()), number(j.all(row, cpu)[system].median()))
	var failed int64
	for _, r := range j.results(row, system) {
		failed += r.Errors
	}
	if failed > 0 {
		text += fmt.Sprintf("<br>%d errors", failed)
	}
	return text
}

// capacityLines are one for each figure, with all bars that are about it.
func capacityLines(b *strings.Builder, j *journal, r row) {
	for i := 0; i < len(r.bars); {
		f := r.bars[i].figure
		all := j.all(r.name, f)
		fmt.Fprintf(b, "| %s: %s |", r.title, f.name)
		for _, name := range systemNames {
			fmt.Fprintf(b, " %s |", figureCell(f, all[name]))
		}
		var judged judgement
		for ; i < len(r.bars) && r.bars[i].figure.name == f.name; i++ {
			judged = r.bars[i].judge(all)
		}
		fmt.Fprintf(b, " %s |\n", ratioText(judged))
	}
}

func figureCell(f figure, s series) string {
	v := f.value(s)
	if v == 0 {
		return "–"
	}
	if f.worst {
		return number(v) + " " + f.unit
	}
	return number(v) + " " + f.unit + rangeText(s)
}

// rangeText is empty if there is one round.
func rangeText(s series) string {
	if len(s.measured()) < 2 {
		return ""
	}
	least, most := s.ends()
	return fmt.Sprintf(" [%s–%s]", number(least), number(most))
}

func ratioText(j judgement) string {
	if j.ratio == 0 {
		return "–"
	}
	return fmt.Sprintf("%s × %s", number(j.ratio), j.peer)
}
