package encryptcmd

import (
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// replaceExisting returns the output for an existing regular file, which keeps its owner and group.
func replaceExisting(std *cli.Streams, path string, in *fileInput) (fileOutput, error) {
	r, err := newReplacement(path)
	if err != nil {
		return nil, err
	}
	r.finish = func() error {
		var old unix.Stat_t
		if unix.Fstatat(r.dirFD, r.name, &old, unix.AT_SYMLINK_NOFOLLOW) != nil || old.Mode&unix.S_IFMT != unix.S_IFREG {
			return nil // it is gone
		}
		if old.Size > 0 && in.isEmptyStream() {
			return cli.Usagef("%s is empty, so %s was not replaced: name the file to read, or /dev/null", in.name, safetext.Line(path))
		}
		return r.inherit(std, &old)
	}
	return r, nil
}

// inherit takes nothing from a file that another user could have placed to receive the output.
func (r *replacement) inherit(std *cli.Streams, old *unix.Stat_t) error {
	reason := "other users can write its directory"
	if dir, err := r.dir.Stat(); err == nil && dir.Mode()&0o022 == 0 && !mayRedirect(dir, os.Geteuid()) {
		if r.keepMode {
			return r.inheritAll()
		}
		if r.file.Chown(int(old.Uid), int(old.Gid)) == nil {
			return nil
		}
		reason = "only root can keep its owner"
	}
	if r.keepMode {
		return fmt.Errorf("%s cannot keep its mode, because %s", safetext.Line(r.path), reason)
	}
	if now, err := r.file.Stat(); err == nil && now.Sys().(*syscall.Stat_t).Uid != old.Uid {
		std.PrintError(fmt.Errorf("warning: %s now belongs to you, because %s", safetext.Line(r.path), reason))
	}
	return nil
}

func (r *replacement) inheritAll() error {
	fd, err := unix.Openat(r.dirFD, r.name, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return r.failure(err)
	}
	old := os.NewFile(uintptr(fd), r.path)
	defer old.Close()
	if err := copyAttributes(r.file, old); err != nil {
		return fmt.Errorf("%s: %w", safetext.Line(r.path), err)
	}
	return nil
}
