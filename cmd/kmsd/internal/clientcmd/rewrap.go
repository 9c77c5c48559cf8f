package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/envelope"
	"github.com/kmsd/kmsd/internal/safetext"
)

// largeFile is the size above which a file can need large buffers.
const largeFile = 1 << 20

var errFileChanged = errors.New("another program has changed the file: run the command again")

// Rewrap is "kmsd rewrap".
type Rewrap struct {
	Files       []string       `arg:"" name:"file" help:"The encrypted files to replace."`
	Key         []string       `required:"" sep:"none" placeholder:"KEY" help:"The new KMS key: an alias, a key ID or an ARN. Repeatable. These keys replace all of a file's keys."`
	FromKey     []string       `sep:"none" placeholder:"ARN" help:"Decrypt only with this key, named by ARN or ID. Repeatable. Default: any key that a file names."`
	FromAccount []string       `sep:"none" placeholder:"ID" help:"Decrypt only with keys of this account, or those of --from-key. Repeatable."`
	Context     ContextEntries `placeholder:"KEY=VALUE" help:"Require this entry in each file's encryption context. Repeatable."`
	Progress
	Connection
}

func (c *Rewrap) policy() envelope.Policy {
	return envelope.Policy{Keys: c.FromKey, Accounts: c.FromAccount, Context: c.Context}
}

// Validate checks the command line.
func (c *Rewrap) Validate() error {
	if len(c.Key) == 0 {
		return nil // kong reports the missing flag
	}
	if slices.Contains(c.Files, standardStream) {
		return errors.New("only named files can be replaced: for a stream, pipe kmsd decrypt into kmsd encrypt")
	}
	return errors.Join(envelope.CheckKeys(c.Key), c.policy().Check())
}

// Run encrypts each file again with a new data key. Wrapping the old data key again would be
// faster, but whoever could use the old KMS key may have kept it.
func (c *Rewrap) Run(ctx context.Context, std *cli.Streams) error {
	ctx, stop := cancelOnHangup(ctx)
	defer stop()
	client, err := c.connect(ctx, std)
	if err != nil {
		return err
	}
	return forEachFile(ctx, std, c.Files, "rewrapped", func(path string) error { return c.rewrap(ctx, std, client, path) })
}

func (c *Rewrap) rewrap(ctx context.Context, std *cli.Streams, client envelope.KMS, path string) error {
	if err := checkReplaceable(path); err != nil {
		return err
	}
	in, err := openFileInput(ctx, std, path)
	if err != nil {
		return err
	}
	defer in.close()
	if in.info == nil { // it was replaced after the check
		return in.blame(errFileChanged)
	}
	message, err := in.openMessage(ctx)
	if err != nil {
		return err
	}
	if err := message.Unlock(ctx, client, c.policy()); err != nil {
		return in.blame(err)
	}
	encrypter, err := envelope.NewEncrypter(ctx, client, c.Key, message.UserContext())
	if err != nil {
		return in.blame(err)
	}
	if in.info.Size() > largeFile {
		debug.FreeOSMemory() // the buffers of earlier files must not add to this one's
	}
	err = replaceInput(ctx, in, func(out io.Writer) error {
		return c.transfer(ctx, std, in, func() error { return reencrypt(out, message, encrypter) })
	})
	if err != nil {
		return in.blame(err)
	}
	note := ""
	if message.Suite == envelope.Signed {
		note = " (no longer signed)"
	}
	return std.Printf("%s: %s -> %s%s\n", path, keyNames(message.Keys), keyNames(encrypter.Keys), note)
}

func checkReplaceable(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", safetext.Line(path))
	}
	if info.Sys().(*syscall.Stat_t).Nlink > 1 {
		return fmt.Errorf("%s has other hard links, which would keep the old key: replace them with copies first", safetext.Line(path))
	}
	return nil
}

// replaceInput replaces a named input with what write writes, keeping its owner and permissions.
func replaceInput(ctx context.Context, in *fileInput, write func(io.Writer) error) error {
	target, err := filepath.EvalSymlinks(in.opened.Name())
	if err != nil {
		return err
	}
	out, err := newReplacement(target)
	if err != nil {
		return err
	}
	defer out.close()
	out.precondition = func() error {
		now, err := in.opened.Stat()
		if err != nil || !out.replaces(in.opened) || now.Size() != in.info.Size() || !now.ModTime().Equal(in.info.ModTime()) {
			return errFileChanged
		}
		return nil
	}
	if err := write(out); err != nil {
		return err
	}
	if err := copyAttributes(out.file, in.opened); err != nil {
		return err
	}
	return out.commit(ctx)
}

// reencrypt passes the plaintext from one message to the other, in memory.
func reencrypt(dst io.Writer, from *envelope.Message, to *envelope.Encrypter) error {
	plaintext, decrypted := io.Pipe()
	defer plaintext.Close()
	go func() { decrypted.CloseWithError(from.Decrypt(decrypted)) }()
	return to.Encrypt(dst, plaintext)
}

func keyNames(keys []envelope.WrappedKey) string {
	var names []string
	for _, key := range keys {
		if key.Provider == envelope.ProviderKMS {
			names = append(names, key.Info)
		} else {
			names = append(names, fmt.Sprintf("a key of %q", key.Provider))
		}
	}
	return strings.Join(names, ", ")
}
