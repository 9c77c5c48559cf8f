package backup

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
)

// CheckSum reads a backup to its end and compares it with its checksum. It returns ErrDamaged or an
// I/O error.
func CheckSum(r io.Reader) error {
	in, sum := bufio.NewReaderSize(r, 64<<10), sha256.New()
	for {
		data, err := in.Peek(in.Size())
		content := max(0, len(data)-sha256.Size)
		sum.Write(data[:content])
		switch {
		case err == nil:
			_, _ = in.Discard(content) // they are buffered
		case err != io.EOF:
			return fmt.Errorf("reading a backup: %w", err)
		case !bytes.Equal(sum.Sum(nil), data[content:]):
			return ErrDamaged
		default:
			return nil
		}
	}
}
