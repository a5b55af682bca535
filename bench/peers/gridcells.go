package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

const smallValue, largeValue = 100, 100_000

// A gridLoad is what the callers of one client do in a cell.
type gridLoad struct {
	operation     string
	size, callers int
}

// A matchup compares some of coxswain's clients with one client of a peer.
type matchup struct {
	system, peer string
	clients      []string
	loads        []gridLoad
}

// matchups is the whole grid. Those of one system are adjacent, so that they share its servers.
var matchups = []matchup{
	{"floor", "floor", []string{"go"}, []gridLoad{{"put", smallValue, 1}}},
	{"ZooKeeper", "kazoo", []string{"blocking", "asyncio"}, append(gridLoads("get", "put", "lock"), gridLoad{"contend", smallValue, 32})},
	{"etcd", "etcd3", []string{"typescript"}, gridLoads("get", "put", "lock")},
	{"etcd", "etcd-json", []string{"http"}, gridLoads("get", "put")},
	{"etcd", "clientv3", []string{"etcd-port"}, gridLoads("get", "put", "lock")},
	{"etcd", "etcdctl", []string{"cox"}, gridLoads("get", "put")},
	{"Redis", "bullmq", []string{"blocking", "asyncio", "typescript"}, gridLoads("add", "drain")},
}

func gridLoads(operations ...string) (loads []gridLoad) {
	for _, operation := range operations {
		for _, size := range []int{smallValue, largeValue} {
			if operation != "lock" || size == smallValue { // a lock has no value
				loads = append(loads, gridLoad{operation, size, 1}, gridLoad{operation, size, 32})
			}
		}
	}
	return loads
}

// A cell is one of coxswain's clients under one load.
type cell struct {
	system, peer, client string
	gridLoad
}

func (c cell) String() string {
	size := fmt.Sprint(c.size, "B")
	if c.size >= 1000 {
		size = fmt.Sprint(c.size/1000, "KB")
	}
	return fmt.Sprintf("%s/%s/%s/%d", c.client, c.operation, size, c.callers)
}

// matches reports whether pattern matches the leading elements of the cell's name.
func (c cell) matches(pattern string) bool {
	elements := strings.Split(c.String(), "/")
	leading := elements[:min(len(elements), strings.Count(pattern, "/")+1)]
	matched, _ := path.Match(pattern, path.Join(leading...)) // a malformed pattern matches nothing
	return matched
}

// selectCells returns the cells that match any pattern, or all cells if there are no patterns.
func selectCells(patterns []string) ([]cell, error) {
	var all []cell
	for _, m := range matchups {
		for _, l := range m.loads {
			for _, client := range m.clients {
				all = append(all, cell{m.system, m.peer, client, l})
			}
		}
	}
	if len(patterns) == 0 {
		return all, nil
	}
	for _, pattern := range patterns {
		if !slices.ContainsFunc(all, func(c cell) bool { return c.matches(pattern) }) {
			return nil, fmt.Errorf("no cell matches %q; --list prints their names", pattern)
		}
	}
	return slices.DeleteFunc(all, func(c cell) bool { return !slices.ContainsFunc(patterns, c.matches) }), nil
}

// groupBy splits cells by key, and orders the groups by their first cells.
func groupBy[K comparable](cells []cell, key func(cell) K) (groups [][]cell) {
	for _, c := range cells {
		i := slices.IndexFunc(groups, func(g []cell) bool { return key(g[0]) == key(c) })
		if i < 0 {
			groups = append(groups, []cell{c})
		} else {
			groups[i] = append(groups[i], c)
		}
	}
	return groups
}

// heat returns the key of the cells that are measured in the same rounds. They share the peer's
// measurements. Adding and draining go together, because one removes the jobs of the other.
func (c cell) heat() cell {
	c.client = ""
	if c.operation == "drain" {
		c.operation = "add"
	}
	return c
}
