package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// neverCompressed is the size in bytes up to which an audit log is never compressed: its two newest
// files. Older files are compressed at once on a volume that is more than half full.
const neverCompressed = 2 * 64 << 20

// A node stops copying audit logs when less than copyingPercent of its volume is free, which makes a
// cluster look faster than it is. A measurement writes up to measurementBytes.
const copyingPercent, measurementBytes = 11, 2 << 30

// checkRoom returns an error if the nodes of a cluster in dir could stop copying.
func checkRoom(dir string) error {
	var volume unix.Statfs_t
	if err := unix.Statfs(dir, &volume); err != nil {
		return err
	}
	free, size := volume.Bavail*uint64(volume.Bsize), volume.Blocks*uint64(volume.Bsize)
	if needed := size/100*copyingPercent + measurementBytes; free < needed {
		return fmt.Errorf("nodes would not copy their audit logs: free %d MiB on the volume of %s, or set TMPDIR",
			(needed-free)>>20+1, dir)
	}
	return nil
}

// findAuditDirs returns the audit directory of each node below dir.
func findAuditDirs(dir string, nodes int) (found []string, err error) {
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && e.Name() == "audit" {
			found = append(found, path)
			return fs.SkipDir
		}
		return nil // a running node removes files
	})
	if err == nil && len(found) != nodes {
		err = fmt.Errorf("%d nodes have %d audit directories", nodes, len(found))
	}
	return found, err
}

// auditSizes are the bytes in the audit directories of a cluster.
type auditSizes struct {
	nodes      int
	own        int64 // each node's own log and its index
	longestLog int64
	others     int64 // everything else: what a node stores of the other nodes' logs
	index      int64 // the indexes' part of others
}

// onEachOtherNode returns what the records of a cluster take on one node that did not write them.
func (a auditSizes) onEachOtherNode() float64 {
	if a.nodes < 2 {
		return 0
	}
	return float64(a.others) / float64(a.nodes-1)
}

func (s *subject) auditSizes() (sum auditSizes) {
	for _, dir := range s.auditDirs {
		sum.addNode(os.DirFS(dir))
	}
	return sum
}

// addNode adds a node's audit directory. A file of an unknown kind counts as a cost of copies.
func (a *auditSizes) addNode(dir fs.FS) {
	var log int64
	for path, size := range fileSizes(dir) {
		switch inIndex := strings.HasPrefix(path, "index/"); {
		case strings.HasPrefix(path, "audit-"):
			log += size
		case inIndex && !isIndexOfCopy(dir, path):
			a.own += size
		case inIndex:
			a.index += size
			a.others += size
		default:
			a.others += size
		}
	}
	a.nodes++
	a.own += log
	a.longestLog = max(a.longestLog, log)
}

// isIndexOfCopy reports whether the file index/NAME/… belongs to the copy nodes/NAME.
func isIndexOfCopy(dir fs.FS, path string) bool {
	_, err := fs.Stat(dir, "nodes/"+strings.Split(path, "/")[1])
	return err == nil
}

// fileSizes returns the size of every file by its path. It skips those that are removed meanwhile.
func fileSizes(dir fs.FS) map[string]int64 {
	sizes := map[string]int64{}
	_ = fs.WalkDir(dir, ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return nil
		}
		if info, err := e.Info(); err == nil {
			sizes[path] = info.Size()
		}
		return nil
	})
	return sizes
}
