package nodelogs_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Whatever has happened to a copy, the node runs and fetches it again.
func TestDamagedCopies(t *testing.T) {
	t.Parallel()
	rewrite := func(change func([]byte) []byte) func(string) error {
		return func(file string) error {
			text, err := os.ReadFile(file)
			return errors.Join(err, os.WriteFile(file, change(text), 0o600))
		}
	}
	replaceDir := func(dir string) error { return errors.Join(os.RemoveAll(dir), os.WriteFile(dir, []byte("x"), 0o600)) }
	for name, damage := range map[string]func(file string) error{
		"flipped bit":          rewrite(func(b []byte) []byte { b[20] ^= 1; return b }),
		"flipped last line":    rewrite(flipLastLine),
		"truncated":            rewrite(func(b []byte) []byte { return b[:len(b)/2] }),
		"empty":                rewrite(func([]byte) []byte { return nil }),
		"garbage":              rewrite(func([]byte) []byte { return bytes.Repeat([]byte("garbage\n"), 100) }),
		"directory for a file": func(file string) error { return errors.Join(os.Remove(file), os.Mkdir(file, 0o700)) },
		"file for the copy":    func(file string) error { return replaceDir(filepath.Dir(file)) },
		"file for all copies":  func(file string) error { return replaceDir(filepath.Dir(filepath.Dir(file))) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, c *cluster, dirs []string) {
				a, b := c.start("a", dirs[0], "b"), c.start("b", dirs[1], "a")
				a.write(t, "A1", "A2", "A3")
				<-time.After(time.Second)
				c.stop(b)
				files, _ := filepath.Glob(filepath.Join(b.dir, "nodes", a.id, "audit-*"))
				if len(files) != 1 {
					t.Fatalf("the copy has the files %q", files)
				}
				if err := damage(files[0]); err != nil {
					t.Fatal(err)
				}
				b = c.start("b", dirs[1], "a")
				a.write(t, "A4")
				<-time.After(time.Minute)
				b.wantCopy(t, a.id, "A1 A2 A3 A4")
			})
		})
	}
}

// flipLastLine changes the record A3, or the end of a block.
func flipLastLine(b []byte) []byte {
	at := len(b) - 1
	if b[0] == '{' {
		at = bytes.Index(b, []byte("A3"))
	}
	b[at] ^= 2
	return b
}

// A member that is down lags at once, and one that is only idle never does.
func TestLags(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		a, b := c.start("a", dirs[0], "b"), c.start("b", dirs[1], "a", "d")
		for second := range 40 {
			<-time.After(time.Second + time.Millisecond)
			if b.copies.Lags(a.id) || !b.copies.Lags(id("d")) {
				t.Fatalf("after %d s: the idle member lags: %v, the hanging one: %v", second+1, b.copies.Lags(a.id), b.copies.Lags(id("d")))
			}
		}
		c.stop(a)
		<-time.After(time.Second)
		if !b.copies.Lags(a.id) {
			t.Error("a member that is down does not lag")
		}
		c.start("a", dirs[0], "b")
		<-time.After(2 * time.Second)
		if b.copies.Lags(a.id) {
			t.Error("a member that is back lags")
		}
	})
}
