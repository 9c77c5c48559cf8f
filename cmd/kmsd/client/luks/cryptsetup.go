package luks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// cryptsetup's exit codes.
const (
	exitInvalid       = 1
	exitBadPassphrase = 2
)

const (
	// maxOutput limits cryptsetup's output. A header has at most 4 MiB of JSON, before indentation.
	maxOutput = 16 << 20
	// maxMessage limits the part of cryptsetup's messages that an error quotes.
	maxMessage = 500
)

// device is the storage of a LUKS2 header. Each change is atomic.
type device interface {
	// lock excludes other kmsd processes that change the header.
	lock() (unlock func(), err error)
	header(ctx context.Context) (*header, error)
	opens(ctx context.Context, slot int, passphrase []byte) (bool, error)
	addSlot(ctx context.Context, slot, iterations int, passphrase []byte, authority credential) error
	preferSlot(ctx context.Context, slot int) error
	removeSlot(ctx context.Context, slot int) error
	putToken(ctx context.Context, id int, json []byte) error
	removeToken(ctx context.Context, id int) error
}

// A credential is a passphrase and the slot that it opens.
type credential struct {
	slot       int
	passphrase []byte
}

// cryptsetup implements device with the program of that name.
type cryptsetup struct {
	program string
	path    string // absolute, so that it cannot be taken for an option
}

func newCryptsetup(path string) (*cryptsetup, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"cryptsetup", "/usr/sbin/cryptsetup", "/sbin/cryptsetup"} {
		if program, err := exec.LookPath(name); err == nil {
			return &cryptsetup{program, path}, nil
		}
	}
	return nil, errors.New("cryptsetup was not found: install version 2.6 or newer")
}

// lock uses a POSIX record lock, because cryptsetup and udev use flock on the same file.
func (c *cryptsetup) lock() (func(), error) {
	f, err := os.OpenFile(c.path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	if err := syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK, Len: 1}); err != nil {
		f.Close()
		return nil, fmt.Errorf("cannot lock %s; is another kmsd disk command changing it? %w", c.path, err)
	}
	return func() { f.Close() }, nil
}

// header, like opens, disables cryptsetup's locks so that it needs no write access to anything.
// Checksums protect it from a concurrent update.
func (c *cryptsetup) header(ctx context.Context) (*header, error) {
	if _, err := os.Stat(c.path); err != nil {
		return nil, err
	}
	uuid, err := c.run(ctx, nil, "luksUUID", "--disable-locks")
	if exitCode(err) == exitInvalid {
		return nil, fmt.Errorf("%s is not a LUKS volume\nFor a detached header, name the header. For a key file, pass --name to disk enroll or disk key. cryptsetup luksFormat creates a volume, and erases the device", c.path)
	} else if err != nil {
		return nil, err
	}
	metadata, err := c.run(ctx, nil, "luksDump", "--disable-locks", "--dump-json-metadata")
	if err != nil {
		if _, other := c.run(ctx, nil, "isLuks", "--disable-locks", "--type=luks1"); other == nil {
			return nil, fmt.Errorf("%s is a LUKS1 volume, which cannot store tokens\nBack up its header, then run cryptsetup convert --type luks2", c.path)
		}
		return nil, err
	}
	return parseHeader(strings.TrimSpace(string(uuid)), metadata)
}

// opens restricts the token type, because cryptsetup would otherwise succeed with a TPM or keyring
// token, without testing the passphrase.
func (c *cryptsetup) opens(ctx context.Context, slot int, passphrase []byte) (bool, error) {
	_, err := c.run(ctx, passphrase, "open", "--test-passphrase", "--disable-locks", "--disable-external-tokens",
		"--token-type="+tokenType, "--key-file=-", option("key-slot", slot))
	if exitCode(err) == exitBadPassphrase {
		return false, nil
	}
	return err == nil, err
}

func (c *cryptsetup) addSlot(ctx context.Context, slot, iterations int, passphrase []byte, authority credential) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = w.Write(passphrase) // it fits into the pipe's buffer
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	cmd := c.command(ctx, authority.passphrase, "luksAddKey", "--key-file=-", option("key-slot", authority.slot),
		"--new-keyfile=/dev/fd/3", option("new-key-slot", slot), "--pbkdf=pbkdf2", option("pbkdf-force-iterations", iterations))
	cmd.ExtraFiles = []*os.File{r}
	_, err = output(cmd)
	return err
}

// preferSlot makes cryptsetup try the slot first, so that a boot does not spend seconds and up to a
// gigabyte of memory on the recovery passphrase's slot.
func (c *cryptsetup) preferSlot(ctx context.Context, slot int) error {
	_, err := c.run(ctx, nil, "config", "--priority=prefer", option("key-slot", slot))
	return err
}

func (c *cryptsetup) removeSlot(ctx context.Context, slot int) error {
	cmd := c.command(ctx, nil, "luksKillSlot")
	cmd.Args = append(cmd.Args, strconv.Itoa(slot))
	_, err := output(cmd)
	return err
}

func (c *cryptsetup) putToken(ctx context.Context, id int, json []byte) error {
	_, err := c.run(ctx, json, "token", "import", "--token-replace", option("token-id", id))
	return err
}

func (c *cryptsetup) removeToken(ctx context.Context, id int) error {
	_, err := c.run(ctx, nil, "token", "remove", option("token-id", id))
	return err
}

func option(name string, value int) string { return fmt.Sprintf("--%s=%d", name, value) }

func (c *cryptsetup) run(ctx context.Context, stdin []byte, args ...string) ([]byte, error) {
	return output(c.command(ctx, stdin, args...))
}

// command does not pass on the environment, which may hold AWS credentials.
func (c *cryptsetup) command(ctx context.Context, stdin []byte, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.program, append(args, "--batch-mode", c.path)...)
	cmd.Env = []string{"LC_ALL=C"}
	cmd.Stdin = bytes.NewReader(stdin)
	return cmd
}

func output(cmd *exec.Cmd) ([]byte, error) {
	stdout, stderr := &limitedBuffer{limit: maxOutput}, &limitedBuffer{limit: maxMessage}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("cryptsetup %s: %w: %s", cmd.Args[1], err, safetext.Line(strings.TrimSpace(string(stderr.data))))
	}
	return stdout.data, nil
}

func exitCode(err error) int {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	return 0
}

// A limitedBuffer discards what exceeds its limit.
type limitedBuffer struct {
	data  []byte
	limit int
}

func (b *limitedBuffer) Write(p []byte) (int, error) {
	b.data = append(b.data, p[:min(len(p), b.limit-len(b.data))]...)
	return len(p), nil
}
