package encryptcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// fileOutput is where a command writes its result.
type fileOutput interface {
	io.Writer
	// commit completes the output, unless ctx is canceled.
	commit(ctx context.Context) error
	// close discards what it can of an uncommitted output. An interrupted Write may still be running.
	close()
}

func (f *FileStreams) openOutput(ctx context.Context, std *cli.Streams, in *fileInput) (fileOutput, error) {
	out, err := openFileOutput(ctx, std, f.Output, in)
	if r, ok := out.(*replacement); ok && err == nil {
		r.keepMode = f.KeepMode
	}
	return out, err
}

// WritePublic writes the file of -o for public keys. Everybody may read it, as a web server must.
func WritePublic(ctx context.Context, std *cli.Streams, path string, data []byte) error {
	out, err := openFileOutput(ctx, std, path, new(fileInput))
	if err != nil {
		return err
	}
	defer out.close()
	if r, ok := out.(*replacement); ok {
		_ = r.file.Chmod(0o644) // some file systems have no modes
	}
	if _, err := out.Write(data); err != nil {
		return err
	}
	return out.commit(ctx)
}

// openFileOutput replaces regular files atomically, and writes directly to devices and pipes.
func openFileOutput(ctx context.Context, std *cli.Streams, path string, in *fileInput) (fileOutput, error) {
	if path == standardStream {
		return newStreamOutput(std.Raw, nil, in)
	}
	entry, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return newReplacement(path)
	case err != nil:
		return nil, err
	case os.SameFile(entry, statStream(std.Raw)):
		return newStreamOutput(std.Raw, nil, in)
	case entry.Mode().IsRegular():
		if fd, ok := descriptorNamed(path); ok { // on macOS, /dev/fd/3 is not a link
			return newDescriptorOutput(fd, path, in)
		}
		return replaceExisting(std, path, in) // this follows no link, even if one has taken the file's place
	case mayRedirect(entry, os.Geteuid()):
		return nil, fmt.Errorf("%s belongs to another user and is not a regular file: choose another name, or redirect standard output", safetext.Line(path))
	}
	return openIndirectOutput(ctx, std, path, in)
}

// mayRedirect reports whether another user could have placed an entry to receive the output, or to
// have it replace a file of their choice. Only root can create devices.
func mayRedirect(entry fs.FileInfo, user int) bool {
	owner := int(entry.Sys().(*syscall.Stat_t).Uid)
	return owner != user && owner != 0 && entry.Mode()&fs.ModeDevice == 0
}

// openIndirectOutput opens a symbolic link, a device or a pipe.
func openIndirectOutput(ctx context.Context, std *cli.Streams, path string, in *fileInput) (fileOutput, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s is a symbolic link to a missing file: remove it, or name its target", safetext.Line(path))
	case err != nil:
		return nil, err
	case os.SameFile(info, statStream(std.Raw)): // such as /dev/stdout
		return newStreamOutput(std.Raw, nil, in)
	case info.Mode().IsRegular():
		if fd, ok := descriptorOf(path); ok { // opening it again would lose its position
			return newDescriptorOutput(fd, path, in)
		}
		target, err := filepath.EvalSymlinks(path)
		if err != nil {
			return nil, err
		}
		return replaceExisting(std, target, in)
	}
	file, err := cli.Interruptible(ctx, func() (*os.File, error) { return os.OpenFile(path, os.O_WRONLY, 0) })
	if err != nil {
		return nil, err
	}
	return newStreamOutput(file, file, in)
}

var descriptorPath = lazyre.New(`^/(?:dev|proc/self)/fd/(\d{1,9})$`)

// descriptorNamed returns the number in a path such as /dev/fd/3.
func descriptorNamed(path string) (fd int, ok bool) {
	match := descriptorPath.FindStringSubmatch(filepath.Clean(path))
	if match == nil {
		return 0, false
	}
	fd, err := strconv.Atoi(match[1])
	return fd, err == nil
}

// descriptorOf follows symbolic links to a path that names a descriptor.
func descriptorOf(path string) (fd int, ok bool) {
	const maxLinks = 40
	for range maxLinks {
		if fd, ok := descriptorNamed(path); ok {
			return fd, true
		}
		target, err := os.Readlink(path)
		if err != nil {
			break
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(path), target)
		}
		path = target
	}
	return 0, false
}

func newDescriptorOutput(fd int, path string, in *fileInput) (fileOutput, error) {
	fd, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), path)
	return newStreamOutput(file, file, in)
}

// streamOutput is standard output, a device or a pipe. What it has written cannot be taken back.
type streamOutput struct {
	io.Writer
	opened *os.File // nil for standard output
}

func newStreamOutput(dst io.Writer, opened *os.File, in *fileInput) (fileOutput, error) {
	if os.SameFile(in.info, statStream(dst)) {
		return nil, &cli.ExitError{Code: cli.ExitUsage, Err: fmt.Errorf("%s is both the input and standard output: to replace a file, use only -o", in.name)}
	}
	out := streamOutput{dst, opened}
	if sameDisk(statStream(in.src), statStream(dst)) {
		out.close()
		return nil, &cli.ExitError{Code: cli.ExitUsage, Err: fmt.Errorf("%s is both the input and the output, and a disk cannot be converted in place: write to another one", in.name)}
	}
	if isTerminalStream(dst) {
		return &terminalOutput{stream: out}, nil
	}
	return out, nil
}

// sameDisk reports whether a and b, which may be nil, are the same block device.
func sameDisk(a, b fs.FileInfo) bool {
	isDisk := func(info fs.FileInfo) bool { return info != nil && info.Mode().Type() == fs.ModeDevice }
	return isDisk(a) && isDisk(b) && a.Sys().(*syscall.Stat_t).Rdev == b.Sys().(*syscall.Stat_t).Rdev
}

func (o streamOutput) commit(ctx context.Context) error {
	if ctx.Err() != nil {
		return cli.ErrInterrupted
	}
	if o.opened == nil {
		return nil
	}
	if info := statStream(o.opened); info != nil && info.Mode().Type() == fs.ModeDevice { // a disk
		return o.opened.Sync()
	}
	return nil
}

func (o streamOutput) close() {
	if o.opened != nil {
		_ = o.opened.Close() // commit has synced what can be synced
	}
}

// maxTerminalOutput is the most text that is shown on a terminal.
const maxTerminalOutput = 1 << 20

var errNotForTerminal = &cli.ExitError{Code: cli.ExitUsage, Err: errors.New(
	"the output is binary or longer than 1 MiB, so it is not written to a terminal: use -o FILE, or redirect it")}

// terminalOutput holds everything back until commit, and shows it only if it is plain text.
type terminalOutput struct {
	stream streamOutput
	mu     sync.Mutex
	text   []byte // guarded by mu
}

func (o *terminalOutput) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.text)+len(p) > maxTerminalOutput {
		return 0, errNotForTerminal
	}
	if o.text == nil {
		o.text = make([]byte, 0, maxTerminalOutput) // growing would leave copies that close cannot wipe
	}
	o.text = append(o.text, p...)
	return len(p), nil
}

func (o *terminalOutput) commit(ctx context.Context) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if ctx.Err() != nil {
		return cli.ErrInterrupted
	}
	if !isPlainText(o.text) {
		return errNotForTerminal
	}
	_, err := o.stream.Write(o.text)
	return err
}

func (o *terminalOutput) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	clear(o.text)
	o.stream.close()
}

// isPlainText reports whether text is UTF-8 without control characters, except tabs and line ends.
func isPlainText(text []byte) bool {
	for line := range bytes.Lines(text) {
		if content, ended := bytes.CutSuffix(line, []byte("\n")); ended {
			line = bytes.TrimSuffix(content, []byte("\r"))
		}
		if bytes.ContainsFunc(line, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }) {
			return false
		}
	}
	return utf8.Valid(text)
}
