package encryptcmd_test

import (
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestOutputKeepsItsOwner(t *testing.T) {
	f := newFileFixture(t)
	message, path, owner := f.encrypt("new"), f.write("out", "old"), os.Getuid()
	f.must(os.Chmod(f.dir, 0o755))
	f.must(os.Chmod(path, 0o640))
	if owner == 0 {
		owner = 1234
		f.must(os.Chown(path, owner, 5678))
	}
	want := func(owner int, mode string) {
		t.Helper()
		info := f.stat("out")
		f.want(fmt.Sprintln(info.Sys().(*syscall.Stat_t).Uid, info.Mode()), fmt.Sprintln(owner, mode))
	}
	f.run(message, "decrypt", "--keep-mode", "-o", path)
	want(owner, "-rw-r-----")
	f.run(message, "decrypt", "-o", path)
	want(owner, "-rw-------")
	f.encrypt("new", "-o", path)
	want(owner, "-rw-------")

	f.must(os.Chmod(f.dir, 0o775))
	f.fail("other users can write", message, "decrypt", "--keep-mode", "-o", path)
	f.must(f.runIn(t.Context(), cli.Process{Stdin: strings.NewReader(message), Stderr: io.Discard}, "decrypt", "-o", path))
	want(os.Getuid(), "-rw-------")
}

func TestEmptyStreamReplacesNoFile(t *testing.T) {
	f := newFileFixture(t)
	f.must(os.Symlink(f.write("data", "precious"), f.path("link")))
	for _, name := range []string{"data", "link"} {
		f.fail("was not replaced", "", "encrypt", "--key", "alias/app", "-o", f.path(name))
	}
	f.want(f.read("data"), "precious")
	f.encrypt("", "-o", f.path("data"), os.DevNull)
	f.want(f.run(f.read("data"), "decrypt"), "")
}

func TestOutputToADescriptorAppends(t *testing.T) {
	f := newFileFixture(t)
	log, err := os.OpenFile(f.write("log", "1"), os.O_WRONLY|os.O_APPEND, 0)
	f.must(err)
	defer log.Close()
	path := fmt.Sprint("/dev/fd/", log.Fd())
	f.must(os.Symlink(path, f.path("link"))) // like /dev/stderr
	f.run(f.encrypt("2"), "decrypt", "-o", path)
	f.run(f.encrypt("3"), "decrypt", "-o", f.path("link"))
	f.want(f.read("log"), "123")
}
