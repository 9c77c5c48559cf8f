package esdk

import (
	"errors"
	"fmt"
	"io"
)

// The reasons for which a message is refused. They are wrapped with details.
var (
	ErrNotEncrypted = errors.New("not an encrypted file")
	ErrUnsupported  = errors.New("unsupported encrypted file")
	ErrTruncated    = errors.New("the encrypted file is truncated: restore it from another copy")
	ErrCorrupt      = errors.New("the encrypted file is corrupt or was altered")
)

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w (%s): restore it from another copy", ErrCorrupt, fmt.Sprintf(format, args...))
}

// Unsupported returns ErrUnsupported with a reason.
func Unsupported(format string, args ...any) error {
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
