package encryptcmd

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// largeFile is the size above which a file can need large buffers.
const largeFile = 1 << 20

var errFileChanged = errors.New("another program has changed the file: run the command again")

// errOneProfile prevents a report that everything has moved, after which the user would retire the only key.
var errOneProfile = cli.Usagef("--from-profile names the target's own profile: select the target with --profile or AWS_PROFILE")

// Rewrap is "kmsd rewrap".
type Rewrap struct {
	Files           []string       `arg:"" optional:"" name:"file" help:"The encrypted files to replace."`
	Key             []string       `sep:"none" placeholder:"KEY" help:"The new KMS key: its name, alias, ID or ARN. Required and repeatable for files. A file with several keys loses only those of --from-key, and is refused if it has others, unless --keep-other-keys or --drop-other-keys decides."`
	FromKey         []string       `sep:"none" placeholder:"KEY" help:"Decrypt only with this key, and replace it. Repeatable. Default: any key that a file names."`
	FromAccount     []string       `sep:"none" placeholder:"ID" help:"Decrypt only with keys of this account, or those of --from-key. Repeatable."`
	FromProfile     *string        `placeholder:"NAME" help:"Decrypt with the service of this AWS profile, such as AWS KMS. Environment variables and the other flags apply only to the new keys."`
	Context         ContextEntries `placeholder:"KEY=VALUE" help:"Require this entry in each file's encryption context. Repeatable."`
	KeepOtherKeys   bool           `xor:"others" help:"Replace only the keys that --from-key or --from-account select. With --from-profile, keep all keys, so that either service opens the file. Kept keys need kms:Encrypt."`
	DropOtherKeys   bool           `xor:"others" help:"Also remove the KMS keys that no flag names."`
	DropForeignKeys bool           `help:"Also rewrap files with a key of another provider, such as an offline key. That key is lost."`
	DryRun          bool           `help:"Show the keys before and after, and write no file or row. KMS is called."`
	JSON            bool           `help:"Print a JSON object for each file."`
	Rows            bool           `help:"Instead of files, rewrap a table's ciphertexts: read JSON Lines with the fields ciphertext and context, and print each changed line with the field rewrapped. Without --from-key and --key, rows move to their key's pair in the target, or inside one service to its current material."`
	Check           bool           `help:"With --rows, only count the rows as JSON, and fail unless all are done. The service of --from-profile is not called."`
	Rate            *int           `placeholder:"N" help:"With --rows, handle at most N rows a second, or 0 for no limit. Default: 500."`
	Format1
	Progress
	target.KmsdOrAWS
}

// rewrapResult is what --json prints for a file.
type rewrapResult struct {
	File           string   `json:"file"`
	From           []string `json:"from"`
	To             []string `json:"to"`
	Replaced       bool     `json:"replaced"`
	LosesSignature bool     `json:"losesSignature"`
}

func (c *Rewrap) policy() envelope.Policy {
	return envelope.Policy{Keys: c.FromKey, Accounts: c.FromAccount, Context: c.Context, Format1: c.AllowFormat1}
}

// Validate checks the command line.
func (c *Rewrap) Validate() error {
	switch {
	case c.Rows:
		return c.validateRows()
	case c.Check || c.Rate != nil:
		return errors.New("--check and --rate need --rows")
	case len(c.Key) == 0:
		return errors.New("missing flags: --key=KEY")
	case len(c.Files) == 0:
		return errors.New(`expected "<file> ...", or --rows`)
	}
	if slices.Contains(c.Files, standardStream) {
		return errors.New("only named files can be replaced: for a stream, pipe kmsd decrypt into kmsd encrypt")
	}
	selectsKeys := len(c.FromKey)+len(c.FromAccount) > 0
	if c.KeepOtherKeys && !selectsKeys && c.FromProfile == nil {
		return errors.New("--keep-other-keys needs --from-key, --from-account or --from-profile")
	}
	return errors.Join(envelope.CheckKeys(c.Key), c.policy().Check())
}

// Run encrypts each file again with a new data key. Wrapping the old data key again would be
// faster, but anyone who could use the old KMS key may have kept it.
func (c *Rewrap) Run(ctx context.Context, std *cli.Streams) error {
	if c.Rows {
		return c.runRows(ctx, std)
	}
	ctx, stop := std.UntilHangup(ctx)
	defer stop()
	client, err := c.ConnectToEncrypt(ctx, std)
	if err != nil {
		return err
	}
	source := client
	if c.FromProfile != nil {
		if source, err = target.ResolveSource(ctx, std, client, *c.FromProfile, ""); err != nil {
			return err
		}
	}
	if c.addsKeys() && client.SameAs(ctx, source) {
		return errOneProfile
	}
	for i, name := range c.FromKey {
		if envelope.IsAlias(name) {
			if c.FromKey[i], err = source.KeyARN(ctx, name); err != nil {
				return err
			}
		}
	}
	target := &rewrapTarget{kms: client, keys: c.Key}
	return forEachFile(ctx, std, c.Files, "rewrapped", func(path string) error {
		err := c.rewrap(ctx, std, source, target, path)
		if kmsclient.AffectsAllKeys(err) {
			return fatalError{err}
		}
		return err
	})
}

func (c *Rewrap) rewrap(ctx context.Context, std *cli.Streams, source envelope.KMS, target *rewrapTarget, path string) error {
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
	if in.info.Size() > largeFile {
		std.ControlCollector(debug.FreeOSMemory) // the buffers of earlier files must not add to this one's
	}
	if c.FromProfile != nil { // the source does not know the new keys
		if err := target.resolve(ctx, message); err != nil {
			return in.blame(err)
		}
		if c.addsKeys() {
			return in.blame(c.addKeys(ctx, std, source, target, in, message))
		}
		if slices.Equal(sortedKeyNames(message.Keys), target.arns) {
			return in.blame(c.verify(ctx, std, target, in, message))
		}
	}
	err = message.Unlock(ctx, source, c.policy())
	if errors.Is(err, envelope.ErrKeyNotAllowed) {
		return in.blame(c.confirmRewrapped(ctx, std, target, in, message, err))
	}
	if err != nil {
		return in.blame(err)
	}
	return in.blame(c.replace(ctx, std, target, in, message, source.Region()))
}

// replace writes an unlocked message again. region is that of the service that has unlocked it.
func (c *Rewrap) replace(ctx context.Context, std *cli.Streams, target *rewrapTarget, in *fileInput, message *envelope.Message, region string) error {
	if err := c.checkForeignKeys(message); err != nil {
		return err
	}
	var kept []string
	if c.KeepOtherKeys {
		if err := target.resolve(ctx, message); err != nil {
			return err
		}
		others, areAll := otherKeys(message, c.policy(), region)
		if areAll {
			return c.confirmRewrapped(ctx, std, target, in, message, errOnlyReplica(others))
		}
		kept = slices.DeleteFunc(others, func(key string) bool { return slices.Contains(target.arns, key) })
	}
	encrypter, err := target.newEncrypter(ctx, message, kept...)
	if err != nil {
		return err
	}
	if err := c.checkOtherKeys(message, target.arns, region); err != nil {
		return err
	}
	return c.write(ctx, std, in, message, encrypter)
}

// write replaces a file, and prints its old and new keys.
func (c *Rewrap) write(ctx context.Context, std *cli.Streams, in *fileInput, message *envelope.Message, encrypter *envelope.Encrypter) error {
	if !c.DryRun {
		err := replaceInput(ctx, in, func(out io.Writer) error {
			return c.transfer(ctx, std, in, func() error { return reencrypt(out, message, encrypter) })
		})
		if err != nil {
			return err
		}
	}
	if c.JSON {
		return std.JSON(rewrapResult{
			File: jsonPath(in.opened.Name()), From: keyNames(message.Keys), To: keyNames(encrypter.Keys),
			Replaced: !c.DryRun, LosesSignature: message.Suite.IsSigned(),
		})
	}
	note := ""
	if message.Suite.IsSigned() {
		note = " (no longer signed)"
	}
	if c.DryRun {
		note += " (dry run)"
	}
	from, to := strings.Join(keyNames(message.Keys), ", "), strings.Join(keyNames(encrypter.Keys), ", ")
	return std.Printf("%s: %s -> %s%s\n", in.opened.Name(), from, to, note)
}

// confirmRewrapped accepts a file that has exactly the new keys, and returns refusal for any other.
func (c *Rewrap) confirmRewrapped(ctx context.Context, std *cli.Streams, target *rewrapTarget, in *fileInput, message *envelope.Message, refusal error) error {
	if err := target.resolve(ctx, message); err != nil {
		return errors.Join(refusal, fmt.Errorf("cannot tell whether it is already rewrapped: %w", err))
	}
	names := sortedKeyNames(message.Keys)
	if c.KeepOtherKeys {
		names = slices.DeleteFunc(names, func(key string) bool { return !slices.Contains(target.arns, key) })
	}
	if !slices.Equal(names, target.arns) {
		return refusal
	}
	return c.verify(ctx, std, target, in, message)
}

// verify accepts a file that names the new keys. Anyone can write a header, so the whole file must decrypt with one.
func (c *Rewrap) verify(ctx context.Context, std *cli.Streams, target *rewrapTarget, in *fileInput, message *envelope.Message) error {
	err := message.Unlock(ctx, target.kms, envelope.Policy{Keys: target.arns, Context: c.Context, Format1: c.AllowFormat1})
	if err == nil {
		err = c.transfer(ctx, std, in, func() error { return message.Decrypt(io.Discard) })
	}
	if err != nil {
		return fmt.Errorf("it names the new keys, but could not be verified: %w", err)
	}
	if c.JSON {
		keys := keyNames(message.Keys)
		return std.JSON(rewrapResult{File: jsonPath(in.opened.Name()), From: keys, To: keys})
	}
	return std.Printf("%s: already rewrapped\n", in.name)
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
	if !from.Base64 {
		return to.Encrypt(dst, plaintext)
	}
	buffered := bufio.NewWriterSize(dst, 64<<10)
	encoded := base64.NewEncoder(base64.StdEncoding, buffered)
	return cmp.Or(to.Encrypt(encoded, plaintext), encoded.Close(), buffered.Flush())
}

func keyNames(keys []envelope.WrappedKey) []string {
	var names []string
	for _, key := range keys {
		if key.Provider == envelope.ProviderKMS {
			names = append(names, key.Info)
		} else {
			names = append(names, fmt.Sprintf("a key of %q", key.Provider))
		}
	}
	return names
}
