// Package valuecmd has the commands for stored values: secret, parameter and run.
//
// Trust: whoever can write a value chooses its bytes and the names of its fields. Errors never quote a
// value, a terminal gets it escaped, and run limits which variables its names can set.
package valuecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

type input = kmsclient.Input

// common is embedded by the commands of the groups secret and parameter.
type common struct {
	cli.Format
	target.KmsdOnly
}

// valueSource is embedded by the commands that store a value.
type valueSource struct {
	File        *string `xor:"source" placeholder:"FILE" help:"Read the value from this file, byte for byte. - is standard input. Default: standard input, or a hidden prompt on a terminal."`
	TrimNewline bool    `help:"Drop the value's final newline. One piped line that ends in a newline needs this, or --file - to keep it."`
	Key         *string `placeholder:"KEY" help:"The KMS key to encrypt it under. Default: its current key, or at first the account's default key."`
}

// Validate refuses an empty --key, which usually comes from a shell variable that is not set.
func (s *valueSource) Validate() error {
	if s.Key != nil && *s.Key == "" {
		return errors.New("--key is empty")
	}
	return nil
}

func (s *valueSource) read(ctx context.Context, std *cli.Streams, limit int) (value []byte, err error) {
	switch {
	case s.File != nil:
		value, err = std.ReadFile(ctx, *s.File, limit)
	case std.Interactive():
		value, err = promptTwice(ctx, std)
		if err == nil && len(value) == 0 {
			err = cli.Usagef("the value is empty, so nothing was stored")
		}
	default:
		if value, err = std.ReadFile(ctx, "-", limit); isEmpty(value) {
			value = nil
		}
	}
	if s.TrimNewline {
		value, _ = cutNewline(value)
	}
	if err == nil && len(value) == 0 {
		err = cli.Usagef("the value is empty: pipe it in, pass --file, or run the command on a terminal")
	}
	return value, err
}

// readVerbatim is read for a value that is stored byte for byte, including what an editor on Windows has added.
func (s *valueSource) readVerbatim(ctx context.Context, std *cli.Streams, limit int) ([]byte, error) {
	value, err := s.read(ctx, std, limit)
	if bytes.HasPrefix(value, []byte("\ufeff")) || bytes.HasPrefix(value, []byte("\xff\xfe")) {
		std.PrintError(errors.New("warning: the value begins with a byte-order mark, which is stored too: if it is text, save it as plain UTF-8"))
	}
	return value, err
}

// isEmpty is also true for the output of echo $UNSET.
func isEmpty(value []byte) bool { return len(bytes.Trim(value, "\r\n")) == 0 }

// maxTyped is below the length at which a terminal silently cuts a line: 1,024 bytes on macOS.
const maxTyped = 1000

// promptTwice catches typing errors, keys that the terminal has not handled, and a pasted value of several lines.
func promptTwice(ctx context.Context, std *cli.Streams) ([]byte, error) {
	defer std.DiscardPasted(ctx)
	value, err := std.PromptHidden(ctx, "Value (one line): ")
	if err != nil {
		return nil, err
	}
	if len(value) > maxTyped {
		return nil, cli.Usagef("a terminal may cut a value of this length: pass --file")
	}
	if bytes.ContainsFunc(value, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }) {
		return nil, cli.Usagef("the entry has a control character, so nothing was stored. An arrow key sends one, and so does a Ctrl-V that does not paste.\n" +
			"Paste with the terminal's menu, or pass --file")
	}
	again, err := std.PromptHidden(ctx, "Again: ")
	if err == nil && !bytes.Equal(value, again) {
		err = cli.Usagef("the two entries differ, so nothing was stored: for several lines, pass --file")
	}
	return value, err
}

// A stored value is one version of a secret or a parameter.
type stored struct {
	Name    string `json:"name"`
	ARN     string `json:"arn,omitempty"`
	Version string `json:"version,omitempty"`
	data    []byte
	binary  bool // it is stored as SecretBinary
}

// printValue adds nothing, except on a terminal.
func (c *common) printValue(std *cli.Streams, v stored) (err error) {
	switch f, isFile := std.Raw.(*os.File); {
	case c.JSON:
		out := struct {
			stored
			Text   *string `json:"value,omitempty"`
			Binary []byte  `json:"valueBase64,omitempty"`
		}{stored: v, Binary: v.data}
		if utf8.Valid(v.data) {
			out.Text, out.Binary = new(string(v.data)), nil
		}
		return std.JSON(out)
	case isFile && term.IsTerminal(int(f.Fd())):
		_, err = fmt.Fprintf(std.Out, "%s\n", bytes.TrimSuffix(v.data, []byte("\n")))
	default:
		_, err = std.Raw.Write(v.data)
	}
	return err
}
