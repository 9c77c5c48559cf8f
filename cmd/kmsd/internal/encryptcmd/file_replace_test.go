package encryptcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// TestReplacementWithoutUnnamedFiles covers macOS, and file systems such as NFS.
func TestReplacementWithoutUnnamedFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "out")
	for _, content := range []string{"committed", "abandoned"} {
		r, err := newReplacementWith(func(int, string) (*os.File, error) { return nil, errors.ErrUnsupported }, path)
		if err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(filepath.Join(dir, r.tempName)); err != nil || info.Mode() != 0o600 {
			t.Errorf("the temporary file is %v, %v", info, err)
		}
		if _, err = r.Write([]byte(content)); err == nil && content == "committed" {
			err = r.commit(t.Context())
		}
		r.close()
		got, _ := os.ReadFile(path)
		if files, _ := os.ReadDir(dir); err != nil || string(got) != "committed" || len(files) != 1 {
			t.Errorf("%s: %v; the file has %q, and the directory %v", content, err, got, files)
		}
	}
}

func TestReplacementStaysInItsDirectory(t *testing.T) {
	t.Parallel()
	base, other := t.TempDir(), t.TempDir()
	dir, moved := filepath.Join(base, "dir"), filepath.Join(base, "moved")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	r, err := newReplacement(filepath.Join(dir, "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	r.precondition = func() error { return errors.Join(os.Rename(dir, moved), os.Symlink(other, dir)) }
	if err := r.commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err = os.Stat(filepath.Join(moved, "out"))
	if files, _ := os.ReadDir(other); err != nil || len(files) > 0 {
		t.Errorf("got %v, and the link's target has %v", err, files)
	}
}

// describe returns the description of a file that only root could create.
func describe(t *testing.T, mode fs.FileMode, stat syscall.Stat_t) fs.FileInfo {
	t.Helper()
	info, err := fstest.MapFS{"file": {Mode: mode, Sys: &stat}}.Lstat("file")
	if err != nil {
		t.Fatal(err)
	}
	return info
}

func TestEntriesOfOtherUsersMayRedirect(t *testing.T) {
	t.Parallel()
	const user, other = 1000, 1001
	for _, c := range []struct {
		mode  fs.FileMode
		owner uint32
		want  bool
	}{
		{fs.ModeSymlink, other, true},
		{fs.ModeNamedPipe, other, true},
		{fs.ModeNamedPipe, user, false},
		{fs.ModeSymlink, 0, false},
		{fs.ModeDevice | fs.ModeCharDevice, other, false},
	} {
		if got := mayRedirect(describe(t, c.mode, syscall.Stat_t{Uid: c.owner}), user); got != c.want {
			t.Errorf("%v of user %d: got %t", c.mode, c.owner, got)
		}
	}
}

func TestSameDisk(t *testing.T) {
	t.Parallel()
	disk, other := describe(t, fs.ModeDevice, syscall.Stat_t{Rdev: 1}), describe(t, fs.ModeDevice, syscall.Stat_t{Rdev: 2})
	terminal := describe(t, fs.ModeDevice|fs.ModeCharDevice, syscall.Stat_t{Rdev: 1})
	if !sameDisk(disk, disk) || sameDisk(disk, other) || sameDisk(terminal, terminal) || sameDisk(nil, disk) {
		t.Error("sameDisk must be true only for one block device")
	}
}

// On macOS, /dev/fd/3 looks like the regular file that the descriptor has open.
func TestDescriptorPathNeedNotBeALink(t *testing.T) {
	dir := t.TempDir()
	original := descriptorPath
	descriptorPath = lazyre.New("^" + regexp.QuoteMeta(dir) + `/(\d+)$`)
	defer func() { descriptorPath = original }()
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	path := filepath.Join(dir, fmt.Sprint(log.Fd()))
	if err := os.Link(log.Name(), path); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"1", "2"} {
		if err := WritePublic(t.Context(), new(cli.Streams), path, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(log.Name()); string(got) != "12" {
		t.Errorf("the descriptor's file has %q, %v, want 12", got, err)
	}
}
