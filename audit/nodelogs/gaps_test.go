package nodelogs_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

// flipBit changes the line of an event in the plain files of dir. A negative offset counts from the
// end of the line.
func flipBit(t *testing.T, dir, event string, offset int, bit byte) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, "audit-*.jsonl"))
	for _, path := range paths {
		text, err := os.ReadFile(path)
		for line := range bytes.Lines(text) {
			if bytes.Contains(line, []byte(event)) {
				line[(offset+len(line))%len(line)] ^= bit
			}
		}
		if err := errors.Join(err, os.WriteFile(path, text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// wantParts checks that the parts of a node's copy are intact, and have each of these events once.
func (n *node) wantParts(t *testing.T, of, want string) {
	t.Helper()
	dirs, _ := filepath.Glob(filepath.Join(n.dir, "nodes", of+"*"))
	var got string
	for _, dir := range dirs {
		got += events(t, dir) + " | "
		if _, err := store.Verify(dir); err != nil {
			t.Error(err)
		}
	}
	for event := range strings.FieldsSeq(want) {
		if strings.Count(got, event) != 1 {
			t.Fatalf("%s has %q, want %q", n.id, got, want)
		}
	}
}

// Node b has copied the records before the damage, and c gets them only afterwards.
func TestDamagedOriginal(t *testing.T) {
	t.Parallel()
	for name, flip := range map[string]struct {
		event  string
		offset int
		bit    byte
	}{
		"first text": {"A1", 3, 1}, "first hash": {"A1", -10, 0x40},
		"text": {"A2", 3, 1}, "syntax": {"A2", 0, 1}, "number": {"A2", -78, 4}, "hash": {"A2", -10, 1},
		"last syntax": {"A4", 0, 1}, "last number": {"A4", -78, 1},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, c *cluster, dirs []string) {
				a, b := c.start("a", dirs[0]), c.start("b", dirs[1], "a")
				a.write(t, "A1", "A2", "A3", "A4")
				<-time.After(time.Second)
				c.stop(a)
				flipBit(t, a.dir, flip.event, flip.offset, flip.bit)
				a = c.start("a", dirs[0])
				late := c.start("c", dirs[2], "a")
				a.write(t, "A5", "A6")
				<-time.After(15 * time.Second)
				const all = "A1 A2 A3 A4 A5 A6"
				b.wantParts(t, a.id, all)
				late.wantParts(t, a.id, strings.Replace(all, flip.event, "", 1))
			})
		})
	}
}

func TestDamagedRecordComesFromAnotherCopy(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		a := c.start("a", dirs[0])
		// Written first, so that one response has all three. Only the next record reveals the damage of a response's last one.
		a.write(t, "A1", "A2", "A3")
		c.start("b", dirs[1], "a")
		<-time.After(2 * time.Second)
		flipBit(t, a.dir, "A2", 3, 1)
		late := c.start("c", dirs[2], "a", "b")
		<-time.After(15 * time.Second)
		late.wantCopy(t, a.id, "A1 A2 A3")
	})
}

func TestBackfillPassesDamage(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		c.fileBytes = 1
		a := c.start("a", dirs[0])
		a.write(t, "A1", "A2", "A3", "A4", "A5")
		flipBit(t, a.dir, "A2", 3, 1)
		c.ahead.Store(int64(2 * time.Hour))
		b := c.start("b", dirs[1], "a")
		<-time.After(5 * time.Second)
		b.wantParts(t, a.id, "A1 A3 A4 A5")
	})
}

func TestOnlyCopyIsDamaged(t *testing.T) {
	runOnce(t, func(t *testing.T, c *cluster) {
		a, dir := c.start("a", t.TempDir()), t.TempDir()
		a.write(t, "A1", "A2", "A3", "A4")
		c.stop(a)
		a.copyPlainly(t, dir)
		b := c.start("b", dir, "a")
		<-time.After(time.Second)
		flipBit(t, filepath.Join(b.dir, "nodes", a.id), "A2", 3, 1)
		late := c.start("c", t.TempDir(), "b")
		<-time.After(time.Minute)
		late.wantParts(t, a.id, "A1 A3 A4")
	})
}
