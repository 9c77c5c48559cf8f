package envelope

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// The reasons for which a message is refused. They are wrapped with details.
var (
	ErrNotEncrypted  = errors.New("not an encrypted file")
	ErrUnsupported   = errors.New("unsupported encrypted file")
	ErrTruncated     = errors.New("the encrypted file is truncated: restore it from another copy")
	ErrCorrupt       = errors.New("the encrypted file is corrupt or was altered")
	ErrWrongContext  = errors.New("wrong encryption context")
	ErrKeyNotAllowed = errors.New("not encrypted under an allowed key")
)

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w (%s): restore it from another copy", ErrCorrupt, fmt.Sprintf(format, args...))
}

func unsupported(format string, args ...any) error {
	return fmt.Errorf("%w (%s): decrypt it with the AWS Encryption SDK", ErrUnsupported, fmt.Sprintf(format, args...))
}

// readFull fills p from a message that must not end before p is full.
func readFull(r io.Reader, p []byte) error {
	_, err := io.ReadFull(r, p)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return ErrTruncated
	}
	return err
}

// maxListed is the number of keys that an error describes.
const maxListed = 3

// abridge joins the first few items, which are about one key each, and counts the rest.
func abridge(items []string, separator string) string {
	if len(items) <= maxListed+1 {
		return strings.Join(items, separator)
	}
	return fmt.Sprintf("%s%sand %d more keys", strings.Join(items[:maxListed], separator), separator, len(items)-maxListed)
}

// keyFailures has the reason for each key that did not decrypt a file.
type keyFailures struct{ errs []error }

func (f *keyFailures) Unwrap() []error { return f.errs }

func (f *keyFailures) Error() string {
	var reasons []string
	for _, err := range f.errs {
		reasons = append(reasons, err.Error())
	}
	return abridge(reasons, "\n")
}
