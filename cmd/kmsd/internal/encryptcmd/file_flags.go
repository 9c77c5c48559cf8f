package encryptcmd

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
)

// ContextEntries is an encryption context that a repeated flag builds. Unlike kong's maps, it
// allows any character in a value and refuses a repeated key.
type ContextEntries map[string]string

// Decode implements kong.MapperValue.
func (c *ContextEntries) Decode(ctx *kong.DecodeContext) error {
	if text, ok := ctx.Scan.Peek().Value.(string); ok && !utf8.ValidString(text) { // kong would alter it
		return fmt.Errorf("%q is not valid UTF-8", text)
	}
	var entry string
	if err := ctx.Scan.PopValueInto("context", &entry); err != nil {
		return err
	}
	key, value, found := strings.Cut(entry, "=")
	if !found || key == "" {
		return fmt.Errorf("expected KEY=VALUE, not %q", entry)
	}
	if _, repeated := (*c)[key]; repeated {
		return fmt.Errorf("the key %q is given twice", key)
	}
	if *c == nil {
		*c = ContextEntries{}
	}
	(*c)[key] = value
	return nil
}

// Restrictions is embedded by the commands that limit which files are decrypted.
type Restrictions struct {
	Key     []string       `sep:"none" placeholder:"KEY" help:"Decrypt only with this key. Repeatable. Default: any key that the file names."`
	Account []string       `sep:"none" placeholder:"ID" help:"Decrypt only with keys of this account, or those of --key. Repeatable."`
	Context ContextEntries `placeholder:"KEY=VALUE" help:"Require this entry in the file's encryption context. Repeatable."`
}

func (r *Restrictions) policy() envelope.Policy {
	return envelope.Policy{Keys: r.Key, Accounts: r.Account, Context: r.Context}
}

// Format1 is embedded by the commands that decrypt files.
type Format1 struct {
	AllowFormat1 bool `name:"allow-format-1" help:"Also read the Encryption SDK's format 1. It has no key commitment, so a file could give other readers another plaintext."`
}

// FileStreams is embedded by the commands that turn one file into another.
type FileStreams struct {
	Input    string `arg:"" optional:"" name:"file" default:"-" help:"The file to read. Default: standard input."`
	Output   string `short:"o" default:"-" placeholder:"FILE" help:"Write to this file instead of standard output. It is created or replaced only on success, and only its owner can read it."`
	KeepMode bool   `help:"Keep the mode and extended attributes of the file that -o replaces."`
	Progress
}

// standardStream is the file name that stands for standard input or output.
const standardStream = "-"

// check refuses empty names, which usually come from a shell variable that is not set.
func (f *FileStreams) check() error {
	if f.Input == "" || f.Output == "" {
		return errors.New("a file name is empty")
	}
	return nil
}
