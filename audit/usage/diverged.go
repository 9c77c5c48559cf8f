package usage

import (
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
)

// A node that loses the end of its log in a power failure writes other lines with the same numbers.
// The other nodes then move the lost lines from their copy into a separate one. position.Sum tells
// which of the two copies has the lines that were counted.

// sumOf returns the checksum of a line. Callers treat 0 as unknown.
func sumOf(line []byte) uint32 { return crc32.Checksum(line, castagnoli) }

// lineSum returns the checksum of a line of the log in dir, or 0 if there is no such line.
func lineSum(dir string, seq uint64) uint32 {
	r := store.NewReader(dir, seq-1)
	defer r.Close()
	line, _, err := r.Next()
	if err != nil {
		return 0
	}
	return sumOf(line)
}

// isIn reports whether the log in dir is known to have the last counted line.
func (p *position) isIn(dir string) bool { return p.Sum != 0 && lineSum(dir, p.Seq) == p.Sum }

// differsFrom reports whether the log in dir is known to have another line in its place.
func (p *position) differsFrom(dir string) bool {
	return p.Sum != 0 && !slices.Contains([]uint32{0, p.Sum}, lineSum(dir, p.Seq))
}

// positionOf returns a copy of a node's position, without its holes.
func (c *Counter) positionOf(node string) position {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.logs[c.logs.resolve(node)]; p != nil {
		return position{Seq: p.Seq, Sum: p.Sum}
	}
	return position{}
}

// lostLines parses the name of a copy of lost lines, <node>.<first line>-<hash>. first is 0 for any
// other name.
func lostLines(name string) (node string, first uint64) {
	node, part, _ := strings.Cut(name, ".")
	number, _, _ := strings.Cut(part, "-")
	first, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return node, 0
	}
	return node, first
}

// resume returns the line after which a node's log, or its main copy, must be read.
func (c *Counter) resume(s *source) uint64 {
	p := c.logs[s.key]
	if s.part != "" || s.Dir == "" || p.Seq == 0 || p.isIn(s.Dir) || c.moveLost(s) {
		return p.Seq
	}
	if p.differsFrom(s.Dir) || s.Head != nil && s.Head() < p.Seq {
		// No copy shows where the lines began to differ, so follow goes by their times.
		before, _ := store.Before(s.Dir, time.Unix(p.Time, 0).Add(-time.Minute)) // 0 after an error
		return min(before, p.Seq-1)
	}
	return p.Seq
}

// moveLost looks for the last counted line among the node's lost lines. If it is there, their copy
// takes over the position, and the main copy continues where the two diverge.
func (c *Counter) moveLost(s *source) bool {
	p, parent := c.logs[s.key], filepath.Dir(s.Dir)
	entries, _ := os.ReadDir(parent) // after an error, resume goes by times
	for _, entry := range entries {
		node, first := lostLines(entry.Name())
		if node == s.node && 0 < first && first <= p.Seq && p.isIn(filepath.Join(parent, entry.Name())) {
			c.logs[entry.Name()] = p.split(first)
			p.Seq, p.Sum, c.now.changed = first-1, 0, true
			return true
		}
	}
	return false
}

// awaitsSplit reports whether log is a copy of lost lines that must not be counted yet, because the
// main copy or its position still includes them.
func (c *Counter) awaitsSplit(log search.Log) bool {
	node, first := lostLines(log.Name)
	if first == 0 {
		return false
	}
	main, start := filepath.Join(filepath.Dir(log.Dir), node), position{Seq: first, Sum: lineSum(log.Dir, first)}
	if log.Head() == 0 || start.isIn(main) {
		return true
	}
	p := c.positionOf(node)
	return p.Seq >= first && (p.isIn(log.Dir) || p.differsFrom(main))
}
