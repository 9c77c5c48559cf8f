package store

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
)

// CheckFiles looks for accidental damage in the files of a log or a copy, newest first, until ctx
// is done. It returns a *BreakError or a read error for each bad file, and the number of files that
// it has not read. Unlike Verify, it trusts the checksums of blocks and ignores missing files.
func CheckFiles(ctx context.Context, dir string) (bad []error, unread int) {
	files, err := readFiles(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return []error{err}, 0
	}
	var next logStart // of the following file, if that is intact
	for i, f := range slices.Backward(files) {
		if ctx.Err() != nil {
			return bad, i + 1
		}
		if f.blocks {
			err = checkBlocks(dir, f)
		} else {
			next, err = checkLines(dir, f, next)
		}
		unfinished := i == len(files)-1 && (errors.Is(err, errTorn) || errors.Is(err, errHole) || errors.As(err, new(tornBlockError)))
		if err != nil && !unfinished && !errors.Is(err, fs.ErrNotExist) {
			bad, next = append(bad, err), logStart{}
		}
	}
	return bad, 0
}

var errLastLine = errors.New("its last line does not match the hash in the next file")

// checkLines checks the chain from a file's start, which it returns, to that of the next file.
func checkLines(dir string, f logFile, next logStart) (start logStart, err error) {
	c := chainBefore(f)
	_, err = scanFile(dir, f, &c, func(line []byte) (err error) {
		if start.seq == 0 {
			start.seq, start.prev, err = parseLink(line)
		}
		return err
	})
	if err == nil && next.seq == c.seq+1 && next.prev != c.hash {
		err = &BreakError{File: f.name, Reason: errLastLine}
	}
	return start, err
}

func checkBlocks(dir string, f logFile) error {
	in, err := openBlockFile(dir, f)
	if err != nil {
		return err
	}
	defer in.Close()
	for err == nil {
		_, err = in.next()
	}
	switch {
	case errors.Is(err, io.EOF):
		return nil
	case isDamage(err):
		return &BreakError{File: f.name, Reason: err}
	}
	return err
}

// IntactPrefix returns the lines before the first damaged one. Each line must end with a newline.
// A change to the last line may go unnoticed, because only its successor has its hash.
func IntactPrefix(lines []byte) []byte {
	var c chain
	previous, end := 0, 0
	for line := range bytes.Lines(lines) {
		text := line[:len(line)-1]
		if end == 0 {
			first, _ := lineSeq(text)
			c = chainBefore(logFile{first: first})
		}
		if err := c.follow(text); err != nil {
			if errors.Is(err, errPrev) && !contradicted(text, lines[end+len(line):]) {
				end = previous
			}
			break
		}
		previous, end = end, end+len(line)
	}
	return lines[:end]
}

// contradicted reports whether the first line of rest has another hash for line.
func contradicted(line, rest []byte) bool {
	following, _, _ := bytes.Cut(rest, []byte("\n"))
	_, prev, err := parseLink(following)
	mark, _ := MarkOf(line)
	return err == nil && prev != mark.Hash
}
