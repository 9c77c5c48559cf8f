package cli

import (
	"context"
	"io"
	"os"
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
		data, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
		if len(data) > limit {
			return nil, Usagef("the input %q is longer than the limit of %d bytes", path, limit)
		}
		return data, err
	})
}
