package cli

import (
	"context"
	"io"
	"os"

	"github.com/kmsd/kmsd/internal/sys/bounded"
)

// Open opens a file, or standard input for "-".
func (s *Streams) Open(path string) (io.ReadCloser, error) {
	if path == "-" {
		return io.NopCloser(s.In), nil
	}
	return os.Open(path)
}

// ReadFile reads what Open opens, and refuses more than limit bytes.
func (s *Streams) ReadFile(ctx context.Context, path string, limit int) ([]byte, error) {
	return Interruptible(ctx, func() ([]byte, error) {
		f, err := s.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		data, err := bounded.ReadAll(f, limit)
		if bounded.IsTooLong(err) {
			return nil, Usagef("the input %q is longer than the limit of %d bytes", path, limit)
		}
		return data, err
	})
}
