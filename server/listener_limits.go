package server

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

const (
	// connectionMemory is the maximum memory that one connection may use, in bytes: TLS state and
	// buffers, incomplete headers, and the allowance for its requests.
	connectionMemory = 200 << 10
	// maxConnections is the highest default for the number of connections.
	maxConnections = 10_000
	// unknownMemory is the amount of memory to assume if the system does not report it.
	unknownMemory = 2 << 30
)

// APILimits limit the connections and the memory that API clients may use. The help texts of
// config.API describe them.
type APILimits struct {
	Connections int
	Memory      int // MiB
	Share       int // percent; 0 for the API's default
}

// withDefaults returns the limits with defaults for those that the operator left at 0: a quarter of the
// memory for connections and an eighth for requests. The garbage collector may double both, which
// leaves a quarter for everything else.
func (l APILimits) withDefaults(memory int64, files uint64) APILimits {
	if l.Connections == 0 {
		l.Connections = int(max(1, min(maxConnections, memory/4/connectionMemory, int64(min(files/2, maxConnections)))))
	}
	if l.Memory == 0 {
		l.Memory = int(max(1, memory/8>>20))
	}
	return l
}

// processMemory returns how much memory this process may use, in bytes: the smallest of the
// machine's memory, the limits of its cgroups and GOMEMLIMIT. root is the root file system, and
// goLimit is the value of GOMEMLIMIT.
func processMemory(root fs.FS, goLimit int64) int64 {
	limit := min(machineMemory(root), goLimit)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // none outside of Linux
	for line := range strings.Lines(string(groups)) {
		// "4:memory:/a/b", or "0::/a/b" of version 2 (cgroups(7)).
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		switch {
		case controllers == "":
			limit = min(limit, groupLimit(root, "sys/fs/cgroup", group, "memory.max"))
		case strings.Contains(","+controllers+",", ",memory,"):
			limit = min(limit, groupLimit(root, "sys/fs/cgroup/memory", group, "memory.limit_in_bytes"))
		}
	}
	return limit
}

// groupLimit returns the smallest limit of a cgroup and its ancestors. In a container the cgroup's
// own path may not exist; its limit then appears at the root.
func groupLimit(root fs.FS, mount, group, file string) int64 {
	limit := int64(math.MaxInt64)
	for group = path.Clean("/" + group); ; group = path.Dir(group) {
		text, err := fs.ReadFile(root, path.Join(mount, group, file))
		if n, parseErr := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && parseErr == nil && n > 0 {
			limit = min(limit, n) // "max" does not parse and is skipped
		}
		if group == "/" {
			return limit
		}
	}
}

// machineMemory returns the memory of the machine (proc(5), /proc/meminfo).
func machineMemory(root fs.FS) int64 {
	text, _ := fs.ReadFile(root, "proc/meminfo")
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "MemTotal:" && f[2] == "kB" {
			if n, err := strconv.ParseInt(f[1], 10, 64); err == nil && n > 0 {
				return n << 10
			}
		}
	}
	return unknownMemory
}

// openFiles returns how many files this process may have open.
func openFiles() uint64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 1024 // the lowest usual limit
	}
	return limit.Cur
}

// forThisProcess applies withDefaults with this process's available memory and open file limit.
func (l APILimits) forThisProcess() APILimits {
	return l.withDefaults(AvailableMemory(), openFiles())
}

// AvailableMemory returns the memory that this process may use, in bytes, as determined on the first
// call.
var AvailableMemory = sync.OnceValue(func() int64 { return processMemory(os.DirFS("/"), debug.SetMemoryLimit(-1)) })
