package main

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	slashes "path"
	"runtime/debug"
	"strings"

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
		container := containerMemory(os.DirFS("/"))
		if container == 0 {
			return 0, nil
		}
		// Use nine tenths of the container's limit, leaving the rest for the page cache and
		// sockets.
		return max(container-container/10, overload.MemoryLimitMin), nil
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
		switch part[1] {
		case "":
		case "memory":
			top, files = mounted+"/memory", []string{"memory.limit_in_bytes"}
		default:
			continue
		}
		// Check this cgroup and all its ancestors, whose limits also apply. In a container, the
		// path may be the one that the host sees, in which case only the top-level directory
		// exists.
		for group := slashes.Join("/", part[2]); ; group = slashes.Dir(group) {
			for _, file := range files {
				text, err := fs.ReadFile(root, slashes.Join(top, group, file))
				if n, notNumber := usertext.Uint(strings.TrimSpace(string(text))); err == nil && notNumber == nil {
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
