package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/kmsd/kmsd/crypto/seal/shamir"
)

// A ShareReader reads unseal shares from standard input, without echo if it is a terminal. It stops at
// the line on which a share ends, because the rest of the input may be for another reader.
type ShareReader struct {
	In      io.Reader
	line    int   // the number of lines that were read
	size    int   // their bytes
	skipped error // about the first damaged share
}

// AtTerminal reports whether the input is a terminal.
func (r *ShareReader) AtTerminal() bool {
	f, ok := r.In.(*os.File)
	return ok && IsTerminal(f)
}

// Ask returns the next share. If the input has something else, the error is shamir.ErrNoShare.
func (r *ShareReader) Ask(ctx context.Context, why string) (string, error) {
	input := &secretReader{stdin: r.In, what: "share", question: why + "\nShare: ", longLines: true, size: r.size, echo: make(chan func(), 1)}
	if r.AtTerminal() {
		input.path = "/dev/tty" // unlike the terminal's own device, this can be opened by other users
	}
	var live, comments shamir.Finder
	var numbers []int // of the lines in live
	commentedOut := 0 // the line of a share in a comment
	input.extract = func(raw []byte) []byte {
		r.line++
		r.size = input.size
		line := decodeLine(raw)
		switch {
		case strings.HasPrefix(line, "#"):
			if commentedOut == 0 && comments.Add(line) && comments.Share() != "" {
				commentedOut = r.line
				input.hint = "\nEnter the share without the #: "
			}
		case line != "":
			numbers = append(numbers, r.line)
			if live.Add(line) {
				return raw
			}
			if len(numbers) == 1 {
				input.hint = "\nEnter the rest of the share, or press Ctrl-D if there is no more: "
			}
		}
		return nil
	}
	_, err := input.wait(ctx)
	if err != nil && !errors.Is(err, errNoSecret) {
		return "", err
	}
	var damaged error
	if line := live.DamagedLine(); line > 0 {
		damaged = r.noShare("line %d", numbers[line-1])
		r.skipped = cmp.Or(r.skipped, damaged)
	}
	switch {
	case live.Share() != "":
		return live.Share(), nil
	case damaged != nil:
		return "", damaged
	case commentedOut > 0 && err != nil:
		return "", fmt.Errorf("%w outside comments: line %d starts with #", err, commentedOut)
	case len(numbers) > 0:
		return "", r.noShare("from line %d on", numbers[0])
	}
	return "", err
}

// noShare returns shamir.ErrNoShare with its place in the input, unless that is a terminal.
func (r *ShareReader) noShare(place string, line int) error {
	if r.AtTerminal() {
		return shamir.ErrNoShare
	}
	return fmt.Errorf("%s: %w", fmt.Sprintf(place, line), shamir.ErrNoShare)
}

// askUntilIntact is like Ask, but skips damaged shares, so that a person can correct a typo and a file can have a spare
// share. If the input ends first, the error names the first damaged one.
func (r *ShareReader) askUntilIntact(ctx context.Context, why string) (string, error) {
	share, err := r.Ask(ctx, why)
	for errors.Is(err, shamir.ErrNoShare) {
		r.skipped = cmp.Or(r.skipped, err)
		share, err = r.Ask(ctx, err.Error()+"; "+why)
	}
	if errors.Is(err, errNoSecret) {
		err = cmp.Or(r.skipped, err)
	}
	return share, err
}

// decodeLine returns a line of input without the space around it. The input is split at each
// LF byte and cannot be decoded as a whole. Shares are ASCII, however, so dropping zero bytes and the
// byte order mark is enough to decode UTF-16.
func decodeLine(raw []byte) string {
	line := strings.ReplaceAll(string(raw), "\x00", "")
	for _, mark := range []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"} {
		line = strings.TrimPrefix(line, mark)
	}
	return strings.TrimSpace(line)
}
