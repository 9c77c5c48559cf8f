// Package bounded reads files and streams into memory, up to a limit.
//
// Trust: whoever supplies an input chooses its length, and can make it endless. That costs no more than the limit.
// Errors never quote the input.
package bounded

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// DefaultLimit is for inputs whose format has no limit of its own, such as CA bundles.
const DefaultLimit = 16 << 20

// TooLongError is returned for an input that exceeds its limit.
type TooLongError struct{ Limit int }

func (e TooLongError) Error() string { return fmt.Sprintf("it is longer than %d bytes", e.Limit) }

// IsTooLong reports whether err is, or wraps, a TooLongError.
func IsTooLong(err error) bool {
	_, ok := errors.AsType[TooLongError](err)
	return ok
}

// ReadAll is like io.ReadAll, but refuses more than limit bytes. It returns no data with an error.
func ReadAll(r io.Reader, limit int) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err == nil && len(data) > limit {
		err = TooLongError{limit}
	}
	if err != nil {
		clear(data) // it may be a secret
		return nil, err
	}
	return data, nil
}

// ReadFile is like os.ReadFile, but refuses more than limit bytes. Its errors name the file.
func ReadFile(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := ReadAll(f, limit)
	if IsTooLong(err) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return data, err
}
