package doctor

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

// SwapUse reports whether this process's memory can reach a disk unencrypted. root is the machine's
// root directory.
func SwapUse(root fs.FS) Result {
	table, err := fs.ReadFile(root, "proc/swaps")
	if err != nil {
		return Swap.Skip("this system does not list its swap areas", err, "swapon --show")
	}
	areas := swapAreas(string(table))
	switch {
	case len(areas) == 0:
		return Swap.OK("swap is off")
	case !slices.ContainsFunc(areas, func(area string) bool { return !isProtected(root, area) }):
		return Swap.OK("swap is encrypted or in RAM")
	case cgroupForbidsSwap(root):
		return Swap.OK("the process's cgroup may not use swap")
	}
	return Swap.Warn("swap is on and not known to be encrypted, so keys can be written to disk", nil,
		"sudo swapoff -a && sudoedit /etc/fstab")
}

// swapAreas returns the first column of /proc/swaps, without the heading.
func swapAreas(table string) (areas []string) {
	_, rows, _ := strings.Cut(table, "\n")
	for row := range strings.Lines(rows) {
		if fields := strings.Fields(row); len(fields) > 0 {
			areas = append(areas, fields[0])
		}
	}
	return areas
}

// isProtected reports whether a swap area is in RAM or on dm-crypt.
func isProtected(root fs.FS, area string) bool {
	device, ok := strings.CutPrefix(area, "/dev/")
	if strings.HasPrefix(device, "zram") {
		backing := readWord(root, path.Join("sys/block", device, "backing_dev"))
		return backing == "" || backing == "none"
	}
	return ok && isEncrypted(root, device)
}

// isEncrypted reports whether a block device is dm-crypt, or consists only of such devices, as a logical
// volume can.
func isEncrypted(root fs.FS, device string) bool {
	dir := path.Join("sys/block", device)
	if uuid := readWord(root, dir+"/dm/uuid"); strings.HasPrefix(uuid, "CRYPT-LUKS") || strings.HasPrefix(uuid, "CRYPT-PLAIN") {
		return true
	}
	below, _ := fs.ReadDir(root, dir+"/slaves")
	return len(below) > 0 && !slices.ContainsFunc(below, func(e fs.DirEntry) bool { return !isEncrypted(root, e.Name()) })
}

// cgroupForbidsSwap recognizes systemd's MemorySwapMax=0 and Kubernetes's default, on cgroup v2.
func cgroupForbidsSwap(root fs.FS) bool {
	_, group, ok := strings.Cut("\n"+readWord(root, "proc/self/cgroup"), "\n0::/")
	group, _, _ = strings.Cut(group, "\n")
	for ok {
		if readWord(root, path.Join("sys/fs/cgroup", group, "memory.swap.max")) == "0" {
			return true
		}
		parent := path.Dir(group)
		group, ok = parent, parent != group
	}
	return false
}

// readWord returns "" for a file that cannot be read.
func readWord(root fs.FS, name string) string {
	text, _ := fs.ReadFile(root, name)
	return strings.TrimSpace(string(text))
}
