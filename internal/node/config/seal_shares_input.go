package config

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/kmsd/kmsd/crypto/seal/shamir"
)

// maxShareLines bounds the lines of one share and the notes before it, without blank lines and comments.
const maxShareLines = 200

// A ShareReader reads unseal shares from standard input, without echo if it is a terminal. It stops at
// the line on which a share ends, because the rest of the input may be for another reader.
type ShareReader struct {
	In      io.Reader
	line    int      // the number of lines that were read
	lines   []string // those of the last Ask, without blank lines and comments
	skipped error    // about the first damaged share that askUntilIntact has skipped
}

// AtTerminal reports whether the input is a terminal.
func (r *ShareReader) AtTerminal() bool {
	f, ok := r.In.(*os.File)
	return ok && IsTerminal(f)
}

// Ask returns the next share. If the input has something else, the error is shamir.ErrNoShare.
func (r *ShareReader) Ask(ctx context.Context, why string) (string, error) {
	input := &secretReader{stdin: r.In, what: "share", question: why + "\nShare: ", echo: make(chan func(), 1)}
	if r.AtTerminal() {
		input.path = "/dev/tty" // unlike the terminal's own device, this can be opened by other users
	}
	r.lines = nil
	var numbers []int // of lines
	input.extract = func(raw []byte) []byte {
		r.line++
		line := withoutComment(raw)
		if line == "" {
			return nil
		}
		r.lines = append(r.lines, line)
		numbers = append(numbers, r.line)
		share, damagedLine := shamir.FindShare(strings.Join(r.lines, "\n"), false)
		if share != "" || damagedLine > 0 || len(r.lines) == maxShareLines {
			return raw
		}
		if len(r.lines) == 1 {
			input.hint = "\nEnter the rest of the share, or press Ctrl-D if there is no more: "
		}
		return nil
	}
	if _, err := input.wait(ctx); err != nil {
		endedEarly := errors.Is(err, errNoSecret) && len(r.lines) > 0
		if !endedEarly {
			return "", err
		}
	}
	share, damagedLine := shamir.FindShare(strings.Join(r.lines, "\n"), true)
	switch {
	case share != "":
		return share, nil
	case damagedLine > 0 && !r.AtTerminal():
		return "", fmt.Errorf("line %d: %w", numbers[damagedLine-1], shamir.ErrNoShare)
	case !r.AtTerminal():
		return "", fmt.Errorf("from line %d on: %w", numbers[0], shamir.ErrNoShare)
	}
	return "", shamir.ErrNoShare
}

// askUntilIntact is like Ask, but skips damaged shares, so that a person can correct a typo and a file can have a spare
// share. If the input ends first, the error names the first damaged one.
func (r *ShareReader) askUntilIntact(ctx context.Context, why string) (string, error) {
	share, err := r.Ask(ctx, why)
	for errors.Is(err, shamir.ErrNoShare) {
		r.skipped = cmp.Or(r.skipped, err)
		for start := range r.lines { // an intact share may have ended a truncated one
			if share, _ := shamir.FindShare(strings.Join(r.lines[start:], "\n"), true); share != "" {
				return share, nil
			}
		}
		share, err = r.Ask(ctx, err.Error()+"; "+why)
	}
	if errors.Is(err, errNoSecret) {
		err = cmp.Or(r.skipped, err)
	}
	return share, err
}

// withoutComment returns a line of input, or "" if it is blank or a comment. The input is split at each
// LF byte and cannot be decoded as a whole. Shares are ASCII, however, so dropping zero bytes and the
// byte order mark is enough to decode UTF-16.
func withoutComment(line []byte) string {
	line = bytes.ReplaceAll(line, []byte{0}, nil)
	for _, mark := range []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"} {
		line = bytes.TrimPrefix(line, []byte(mark))
	}
	line = bytes.TrimSpace(line)
	if bytes.HasPrefix(line, []byte("#")) {
		return ""
	}
	return string(line)
}
