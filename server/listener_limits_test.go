package server

import (
	"math"
	"testing"
	"testing/fstest"
)

// TestProcessMemory reads the files of machines and containers as the kernel writes them.
func TestProcessMemory(t *testing.T) {
	t.Parallel()
	const machine = "MemTotal:        4030712 kB\nMemFree:          204800 kB\n"
	for name, tt := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no cgroup":        {map[string]string{"proc/meminfo": machine}, 4030712 << 10},
		"nothing is known": {nil, 2 << 30},
		"version 2, a service's limit": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "0::/system.slice/kmsd.service\n",
			"sys/fs/cgroup/system.slice/kmsd.service/memory.max": "1073741824\n", "sys/fs/cgroup/system.slice/memory.max": "max\n",
		}, 1 << 30},
		"version 2, the limit of the slice around it": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "0::/system.slice/kmsd.service\n",
			"sys/fs/cgroup/system.slice/kmsd.service/memory.max": "max\n", "sys/fs/cgroup/system.slice/memory.max": "536870912\n",
		}, 512 << 20},
		"version 2, in a container": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "268435456\n",
		}, 256 << 20},
		"version 1": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "5:cpu,cpuacct:/a\n4:memory:/a\n1:name=systemd:/b\n0::/c\n",
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes": "1073741824\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, 1 << 30},
		"version 1, in a container that shows the host's path": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "4:memory:/docker/0123\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "134217728\n",
		}, 128 << 20},
		"a limit above the machine's memory": {map[string]string{
			"proc/meminfo": machine, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "8589934592\n",
		}, 4030712 << 10},
	} {
		root := fstest.MapFS{}
		for path, text := range tt.files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := processMemory(root, math.MaxInt64); got != tt.want {
			t.Errorf("%s: got %d, want %d", name, got, tt.want)
		}
		if got := processMemory(root, 100<<20); got != 100<<20 {
			t.Errorf("%s, with a lower GOMEMLIMIT: got %d, want %d", name, got, 100<<20)
		}
	}
}

func TestLimitsFollowTheMemory(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		set    APILimits
		memory int64
		files  uint64
		want   APILimits
	}{
		{APILimits{}, 1 << 30, 1 << 20, APILimits{Connections: 1310, Memory: 128}},
		{APILimits{}, 4 << 30, 1 << 20, APILimits{Connections: 5242, Memory: 512}},
		{APILimits{}, 64 << 30, 1 << 20, APILimits{Connections: 10_000, Memory: 8192}},
		{APILimits{}, 4 << 30, 1024, APILimits{Connections: 512, Memory: 512}},
		{APILimits{}, 4 << 30, 1<<64 - 1, APILimits{Connections: 5242, Memory: 512}},
		{APILimits{Connections: 7, Memory: 9, Share: 11}, 1 << 30, 1024, APILimits{Connections: 7, Memory: 9, Share: 11}},
	} {
		if got := tt.set.withDefaults(tt.memory, tt.files); got != tt.want {
			t.Errorf("%+v of %d bytes and %d files: got %+v, want %+v", tt.set, tt.memory, tt.files, got, tt.want)
		}
	}
}
