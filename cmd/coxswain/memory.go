package main

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	slashes "path"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/pbnjay/memory"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/service/overload"
)

// uncountedBytes estimates the memory that the Go runtime's limit does not cover: the mapped
// executable, and allocations made during a garbage collection.
const uncountedBytes = 64 << 20

// limitHeap sets the Go runtime's memory limit so that the whole process stays within limit, where
// 0 means no limit. It leaves a margin of a tenth of limit or uncountedBytes, whichever is larger,
// but at most a fifth of limit. It does nothing if GOMEMLIMIT is set.
func limitHeap(limit uint64) {
	if _, chosen := os.LookupEnv("GOMEMLIMIT"); chosen {
		return
	}
	heap := int64(math.MaxInt64)
	if limit > 0 {
		heap = int64(min(limit-max(limit/10, min(limit/5, uncountedBytes)), math.MaxInt64))
	}
	debug.SetMemoryLimit(heap)
}

// memoryLimit parses --memory-limit. A result of 0 means no limit.
func memoryLimit(text string) (uint64, error) {
	switch text {
	case "off":
		return 0, nil
	case "auto", "":
		return autoMemoryLimit(containerMemory(os.DirFS("/")), memory.TotalMemory())
	}
	limit, err := usertext.Size(text)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w, or auto or off", err)
	case limit < overload.MemoryLimitMin:
		return 0, fmt.Errorf("want at least %d MiB, not %q", overload.MemoryLimitMin>>20, text)
	}
	return limit, nil
}

// autoMemoryLimit returns the default limit, given the container's and the machine's memory, which
// are 0 if unknown. A container needs a tenth for the page cache and sockets, and a machine needs
// more for its other programs.
func autoMemoryLimit(container, machine uint64) (uint64, error) {
	limit := machine - machine/4
	if container > 0 && (container < machine || machine == 0) {
		limit = container - container/10
	}
	if limit == 0 {
		return 0, errors.New("the size of this machine's memory is unknown; give a size, or off")
	}
	return max(limit, overload.MemoryLimitMin), nil
}

// limitLine matches a cgroup's limit file, or the line in version 1's memory.stat that includes the
// limits of ancestors outside the container.
var limitLine = regexp.MustCompile(`(?m)^(?:hierarchical_memory_limit )?(\d+)$`)

// containerMemory returns this process's cgroup memory limit, or 0 if there is none. root is the
// file system's root directory.
func containerMemory(root fs.FS) uint64 {
	groups, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return 0 // not Linux
	}
	const mounted = "sys/fs/cgroup"
	limit := uint64(math.MaxUint64)
	// Each line is ID:CONTROLLERS:PATH. In cgroup v2, CONTROLLERS is empty.
	for line := range strings.Lines(string(groups)) {
		part := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(part) != 3 {
			continue
		}
		top, files := mounted, []string{"memory.max", "memory.high"}
		switch {
		case part[1] == "":
		case slices.Contains(strings.Split(part[1], ","), "memory"): // the mount is named after all its controllers
			top, files = mounted+"/"+part[1], []string{"memory.limit_in_bytes", "memory.stat"}
		default:
			continue
		}
		// Check this cgroup and all its ancestors, whose limits also apply. In a container, the
		// path may be the one that the host sees, in which case only the top-level directory
		// exists.
		for group := slashes.Join("/", part[2]); ; group = slashes.Dir(group) {
			for _, file := range files {
				text, _ := fs.ReadFile(root, slashes.Join(top, group, file)) // most of these files do not exist
				if match := limitLine.FindSubmatch(text); match != nil {
					n, _ := strconv.ParseUint(string(match[1]), 10, 64) // an overflow yields the maximum
					limit = min(limit, n)
				}
			}
			if group == "/" {
				break
			}
		}
	}
	if limit >= 1<<62 { // cgroup v1's value for no limit
		return 0
	}
	return limit
}
