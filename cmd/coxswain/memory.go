package main

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	slashes "path"
	"runtime/debug"
	"strings"

	"github.com/coxswain-io/coxswain/internal/usertext"
	"github.com/coxswain-io/coxswain/server/overload"
)

// Memory that the Go runtime does not count or control.
const (
	programBytes   = 32 << 20 // the resident part of the executable
	uncountedBytes = 64 << 20 // that, and allocations during a collection
)

// limitHeap makes the garbage collector keep the process within limit, unless that is 0.
func limitHeap(limit uint64) {
	if _, chosen := os.LookupEnv("GOMEMLIMIT"); !chosen {
		debug.SetMemoryLimit(heapLimit(limit))
	}
}

// heapLimit returns the runtime's share of limit. A smaller limit reserves a larger fraction, but
// never more than a quarter, because data may take two thirds.
func heapLimit(limit uint64) int64 {
	if limit == 0 {
		return math.MaxInt64
	}
	reserve := max(limit/10, min(limit/5, uncountedBytes), min(limit/4, programBytes))
	return int64(min(limit-reserve, math.MaxInt64))
}

// memoryLimit parses how much memory the server may use; 0 is no limit.
func memoryLimit(text string) (uint64, error) {
	switch text {
	case "off":
		return 0, nil
	case "auto", "":
		container := containerMemory(os.DirFS("/"))
		if container == 0 {
			return 0, nil
		}
		return max(container-container/10, overload.MemoryLimitMin), nil // the system needs some for files and sockets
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

// containerMemory returns how much memory the control groups of this process may have, 0 if that is not limited. root is the root directory.
func containerMemory(root fs.FS) uint64 {
	groups, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return 0 // not Linux
	}
	const mounted = "sys/fs/cgroup"
	limit := uint64(math.MaxUint64)
	for line := range strings.Lines(string(groups)) { // ID:CONTROLLERS:PATH, in version 2 without controllers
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
		// A group is bound by those around it. In a container the path may be that outside of it, and only the top is there.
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
	if limit >= 1<<62 { // how version 1 writes that there is none
		return 0
	}
	return limit
}
