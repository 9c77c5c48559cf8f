package pkcs11

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/kmsd/kmsd/crypto/seal/secretfile"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// maxPINFile bounds what is read of a PIN file, in bytes.
const maxPINFile = 64 << 10

// A pin is the content of a PIN file.
type pin struct {
	text    []byte
	version string // changes whenever the file is written or touched
}

// readPIN reads a PIN file. Without a path the PIN is empty.
func readPIN(path string) (pin, error) {
	if path == "" {
		return pin{}, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return pin{}, fmt.Errorf("reading the HSM's PIN: %w", err)
	}
	defer f.Close()
	info, statErr := f.Stat()
	data, err := io.ReadAll(io.LimitReader(f, maxPINFile))
	defer clear(data)
	if err := errors.Join(statErr, err); err != nil {
		return pin{}, fmt.Errorf("reading the HSM's PIN: %w", err)
	}
	text, err := parsePIN(data)
	if err != nil {
		return pin{}, fmt.Errorf("the PIN file %s %w", path, err)
	}
	return pin{[]byte(text), fileVersion(info)}, nil
}

// parsePIN returns the first line of text. If that is a comment and there are other lines, the PIN
// is the only line that is not a comment. A generated PIN may start with #, so a word without white
// space does not count as a comment.
func parsePIN(data []byte) (string, error) {
	lines := secretfile.Lines(data)
	if len(lines) == 0 {
		return "", errors.New("is empty")
	}
	oneWord := len(lines[0]) > 1 && !strings.ContainsAny(lines[0], " \t")
	if len(lines) == 1 || oneWord || !textfile.IsComment(lines[0]) {
		return lines[0], nil
	}
	lines = slices.DeleteFunc(lines, textfile.IsComment)
	if len(lines) != 1 {
		return "", errors.New("starts with a comment, and it is unclear which line is the PIN: leave only the PIN in it")
	}
	return lines[0], nil
}

func fileVersion(info os.FileInfo) string {
	var inode uint64
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		inode = stat.Ino
	}
	return shortHash(fmt.Sprint(inode, info.ModTime().UnixNano()))
}

// hint names a likely cause of a rejection, in parentheses; "" for none.
func (p pin) hint() string {
	switch {
	case len(bytes.TrimSpace(p.text)) != len(p.text):
		return " (white space at the start or end of the line counts as part of the PIN)"
	case bytes.Contains(p.text, []byte(" #")), bytes.HasPrefix(p.text, []byte("# ")):
		return " (a comment on the PIN's line counts as part of the PIN)"
	}
	return ""
}
