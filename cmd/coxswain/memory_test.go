package main

import (
	"testing"
	"testing/fstest"
)

// The limit of a container is the lowest of those of its control groups, in both versions of them.
func TestTheMemoryOfTheContainerIsKnown(t *testing.T) {
	type files map[string]string
	for name, c := range map[string]struct {
		files files
		want  uint64
	}{
		"not Linux": {files{}, 0},
		"version 2, a unit of systemd": {files{
			"proc/self/cgroup": "0::/system.slice/coxswain.service\n", "sys/fs/cgroup/system.slice/coxswain.service/memory.max": "800\n",
			"sys/fs/cgroup/system.slice/coxswain.service/memory.high": "max\n", "sys/fs/cgroup/system.slice/memory.max": "900\n",
		}, 800},
		"version 2, the group around it has less": {files{
			"proc/self/cgroup": "0::/pods/one\n", "sys/fs/cgroup/pods/one/memory.max": "800\n", "sys/fs/cgroup/pods/memory.max": "700\n",
		}, 700},
		"version 2, slowed down before": {files{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "800\n", "sys/fs/cgroup/memory.high": "600\n"}, 600},
		"version 2, no limit":           {files{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "max\n"}, 0},
		"version 1, a container that sees the path outside": {files{
			"proc/self/cgroup": "5:cpu:/docker/7f\n4:memory:/docker/7f\n0::/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "500\n",
		}, 500},
		"version 1, no limit": {files{
			"proc/self/cgroup": "4:memory:/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, 0},
		"version 1, a hidden parent and a shared mount": {files{
			"proc/self/cgroup": "4:cpu,memory:/pods/one\n", "sys/fs/cgroup/cpu,memory/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/cpu,memory/memory.stat": "cache 7\nhierarchical_memory_limit 400\nhierarchical_memsw_limit 300\n",
		}, 400},
		"malformed": {files{"proc/self/cgroup": "4:memory\n0::/../..\n\n", "sys/fs/cgroup/memory.max": "-1 x"}, 0},
	} {
		root := fstest.MapFS{}
		for path, text := range c.files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := containerMemory(root); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestMemoryIsLimitedByDefault(t *testing.T) {
	for _, c := range []struct{ container, machine, want uint64 }{
		{0, 4000, 3000}, {1000, 4000, 900}, {8000, 4000, 3000}, {1000, 0, 900}, {0, 0, 0},
	} {
		got, err := autoMemoryLimit(c.container<<20, c.machine<<20)
		if got != c.want<<20 || (err != nil) != (c.want == 0) {
			t.Errorf("%+v: got %d MiB, %v", c, got>>20, err)
		}
	}
	if limit, err := memoryLimit("auto"); limit == 0 {
		t.Errorf("this machine has no limit: %v", err)
	}
}
