package encryptcmd

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// Inspect is "kmsd inspect".
type Inspect struct {
	Files []string `arg:"" optional:"" name:"file" default:"-" help:"The encrypted files. Default: standard input."`
	JSON  bool     `help:"Print a JSON object for each file."`
}

// InspectResult is what "kmsd inspect --json" prints for a file.
type InspectResult struct {
	File        string            `json:"file"`
	Suite       string            `json:"suite"`
	Signed      bool              `json:"signed"`
	MessageID   string            `json:"messageId"`
	FrameLength uint32            `json:"frameLength"`
	Keys        []inspectedKey    `json:"keys"`
	Context     map[string]string `json:"context"`
}

type inspectedKey struct {
	Provider string `json:"provider"`
	ARN      string `json:"arn,omitempty"`
	// Material is the first half of the ID of the key material, if the ciphertext is kmsd's.
	Material string `json:"keyMaterialIdPrefix,omitempty"`
	// Info is what any other provider has stored, in base64.
	Info []byte `json:"info,omitempty"`
}

// Run prints the headers. It makes no KMS call, so it cannot authenticate them.
func (c *Inspect) Run(ctx context.Context, std *cli.Streams) error {
	separator := ""
	return forEachFile(ctx, std, c.Files, "read", func(path string) error {
		in, err := openFileInput(ctx, std, path)
		if err != nil {
			return err
		}
		defer in.close()
		message, err := in.openMessage(ctx)
		if err != nil {
			return err
		}
		if needsAWS(message.Keys) {
			fmt.Fprintf(std.Err, "kmsd: note: %s: its data key is a ciphertext of AWS KMS: kmsd rewrap --from-profile moves it to kmsd\n", in.name)
		}
		file := describeHeader(path, &message.Header)
		if c.JSON {
			return std.JSON(file)
		}
		if _, err := fmt.Fprint(std.Out, separator); err != nil {
			return err
		}
		separator = "\n"
		return std.Table(file.rows()...)
	})
}

// jsonPath escapes a path with bytes that JSON cannot hold.
func jsonPath(path string) string {
	if !utf8.ValidString(path) {
		return safetext.Line(path)
	}
	return path
}

func describeHeader(path string, h *envelope.Header) InspectResult {
	file := InspectResult{
		File: jsonPath(path), Suite: h.Suite.String(), Signed: h.Suite.IsSigned(),
		MessageID: hex.EncodeToString(h.MessageID), FrameLength: h.FrameLength, Context: h.Context,
	}
	for _, key := range h.Keys {
		if key.Provider == envelope.ProviderKMS && utf8.ValidString(key.Info) {
			file.Keys = append(file.Keys, inspectedKey{Provider: key.Provider, ARN: key.Info, Material: materialOf(key)})
		} else {
			file.Keys = append(file.Keys, inspectedKey{Provider: key.Provider, Info: []byte(key.Info)})
		}
	}
	return file
}

// materialOf returns the material that a wrapped key names, or "". Some of AWS's ciphertexts pass for kmsd's, but
// then name another key.
func materialOf(key envelope.WrappedKey) string {
	blob, err := crypto.ParseBlob(key.Ciphertext)
	if err != nil || !strings.HasSuffix(key.Info, "/"+blob.KeyID) {
		return ""
	}
	return blob.MaterialID
}

func (f InspectResult) rows() [][]string {
	rows := [][]string{{"file", f.File}, {"suite", f.Suite}}
	for _, key := range f.Keys {
		if key.ARN != "" {
			rows = append(rows, []string{"key", key.ARN})
		} else {
			rows = append(rows, []string{"other key", fmt.Sprintf("%q of the provider %q", key.Info, key.Provider)})
		}
		if key.Material != "" {
			rows = append(rows, []string{"", "material " + key.Material}) // as a label, it would widen the column
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.Context)) {
		rows = append(rows, []string{"context", name + "=" + f.Context[name]})
	}
	return rows
}

// fatalError is the failure of one file that the remaining files would repeat.
type fatalError struct{ error }

func (e fatalError) Unwrap() error { return e.error }

// forEachFile calls process for each path. It reports failures and continues, unless ctx is canceled
// or the failure is a fatalError. done is the past participle of what process does.
func forEachFile(ctx context.Context, std *cli.Streams, paths []string, done string, process func(path string) error) error {
	if len(paths) == 1 {
		return process(paths[0])
	}
	tried, failed := 0, 0
	var lastFailure error
	for fatal := false; tried < len(paths) && !fatal && ctx.Err() == nil; tried++ {
		if err := process(paths[tried]); err != nil {
			std.PrintError(err)
			failed++
			lastFailure = err
			_, fatal = errors.AsType[fatalError](err)
		}
	}
	if skipped := len(paths) - tried; skipped > 0 {
		return cli.Summaryf(lastFailure, "stopped early: %d of %d files were not %s (%d failed, %d not tried)", failed+skipped, len(paths), done, failed, skipped)
	}
	if failed > 0 {
		return cli.Summaryf(lastFailure, "%d of %d files were not %s", failed, len(paths), done)
	}
	return nil
}
