package guest

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// An Image is a guest's disks. Their contents persist from one boot to the next.
type Image struct {
	base  string
	disks []string // the first one holds the root file system
}

// NewImage returns a minimal Debian system with systemd and the given additional packages.
func NewImage(t testing.TB, packages ...string) *Image {
	t.Helper()
	root := filepath.Join(t.TempDir(), "root.img")
	im := &Image{base: base(t, packages), disks: []string{root}}
	run(t, exec.Command("cp", "--sparse=always", filepath.Join(im.base, "root.img"), root))
	return im
}

// AddDisk attaches a file as the next disk: /dev/vdb, /dev/vdc and so on.
func (im *Image) AddDisk(file string) { im.disks = append(im.disks, file) }

// Copy copies a file of the host, with its mode, to a new path in the root file system, and creates
// the missing directories. The guest must not be running.
func (im *Image) Copy(t testing.TB, from, to string) {
	t.Helper()
	im.mkdirAll(t, path.Dir(to))
	script := fmt.Sprintf("cd %q\nwrite %q %q\n", path.Dir(to), from, path.Base(to))
	if out := im.debugfs(t, script); !strings.Contains(out, "Allocated inode") {
		t.Fatalf("copying %s to %s:\n%s", from, to, out)
	}
}

func (im *Image) mkdirAll(t testing.TB, dir string) {
	t.Helper()
	if strings.Contains(im.debugfs(t, fmt.Sprintf("cd %q\n", dir)), "not found") {
		im.mkdirAll(t, path.Dir(dir))
		im.debugfs(t, fmt.Sprintf("mkdir %q\n", dir))
	}
}

// WriteFile creates a file in the root file system, like Copy.
func (im *Image) WriteFile(t testing.TB, to, text string, mode os.FileMode) {
	t.Helper()
	from := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(from, []byte(text), mode))
	im.Copy(t, from, to)
}

// Contains searches the root disk, including its free blocks.
func (im *Image) Contains(t testing.TB, text string) bool {
	t.Helper()
	grep := exec.Command("grep", "-qF", "-e", text, im.disks[0])
	if err := grep.Run(); grep.ProcessState.ExitCode() != 1 {
		check(t, err)
	}
	return grep.ProcessState.Success()
}

// debugfs edits the root file system and returns the output. Failed commands do not affect
// debugfs's exit code.
func (im *Image) debugfs(t testing.TB, script string) string {
	t.Helper()
	cmd := exec.Command("/sbin/debugfs", "-w", "-f", "-", im.disks[0])
	cmd.Stdin = strings.NewReader(script)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("debugfs: %v\n%s", err, out)
	}
	return string(out)
}
