//go:build unix

package cli_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// A foreignFile is a real file that claims an owner, and whose Chmod can fail or do nothing.
type foreignFile struct {
	*os.File
	owner int
	chmod func(fs.FileMode) error
}

func (f foreignFile) Chmod(mode fs.FileMode) error { return f.chmod(mode) }

func (f foreignFile) Stat() (fs.FileInfo, error) {
	info, err := f.File.Stat()
	if err == nil {
		info.Sys().(*syscall.Stat_t).Uid = uint32(f.owner)
	}
	return info, err
}

func TestProtectOutput(t *testing.T) {
	t.Parallel()
	me, other := os.Geteuid(), os.Geteuid()+1
	for name, c := range map[string]struct {
		before, after fs.FileMode
		owner         int
		sudoUser      string
		chmod         func(fs.FileMode) error
		warns         bool
	}{
		"the usual umask":       {before: 0o644, after: 0o640, owner: me},
		"a group that writes":   {before: 0o667, after: 0o660, owner: me},
		"already private":       {before: 0o600, after: 0o600, owner: me},
		"of the user of sudo":   {before: 0o644, after: 0o640, owner: other, sudoUser: strconv.Itoa(other)},
		"of another user":       {before: 0o646, after: 0o646, owner: other, warns: true},
		"private, of another":   {before: 0o660, after: 0o660, owner: other},
		"chmod fails":           {before: 0o644, after: 0o644, owner: me, chmod: func(fs.FileMode) error { return fs.ErrPermission }, warns: true},
		"chmod changes nothing": {before: 0o644, after: 0o644, owner: me, chmod: func(fs.FileMode) error { return nil }, warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := os.Create(filepath.Join(t.TempDir(), "out"))
			if err != nil || f.Chmod(c.before) != nil {
				t.Fatal("creating the file:", err)
			}
			defer f.Close()
			out := foreignFile{f, c.owner, c.chmod}
			if c.chmod == nil {
				out.chmod = f.Chmod
			}
			var stderr strings.Builder
			getenv := func(name string) string { return map[string]string{"SUDO_UID": c.sudoUser}[name] }
			cli.NewStreams(cli.Process{Stdout: out, Stderr: &stderr, Getenv: getenv}).ProtectOutput()
			if info, _ := f.Stat(); info.Mode() != c.after || strings.Contains(stderr.String(), "chmod o=") != c.warns {
				t.Errorf("got the mode %v and %q, want %v", info.Mode(), stderr.String(), c.after)
			}
		})
	}
}

// Run by root, a change of /dev/null or a terminal would break the whole host. A named pipe stands in for them.
func TestProtectOutputLeavesSpecialFiles(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0); err != nil || os.Chmod(path, 0o666) != nil {
		t.Fatal("creating the pipe:", err)
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var stderr strings.Builder
	cli.NewStreams(cli.Process{Stdout: f, Stderr: &stderr, Getenv: os.Getenv}).ProtectOutput()
	if info, _ := f.Stat(); info.Mode().Perm() != 0o666 || stderr.Len() > 0 {
		t.Errorf("got the mode %v and %q", info.Mode(), stderr.String())
	}
}
