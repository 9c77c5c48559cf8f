package awss3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// Get returns an object with its metadata. The error matches fs.ErrNotExist if the object does not
// exist, and fs.ErrPermission if access is denied. The caller must close content,
// whose reads fail once ctx is done.
func (s *Store) Get(ctx context.Context, name string) (content io.ReadCloser, metadata map[string]string, err error) {
	key := s.prefix + name
	out, err := s.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &s.bucket, Key: &key})
	if none := (*types.NoSuchKey)(nil); errors.As(err, &none) {
		return nil, nil, fs.ErrNotExist
	}
	if status(err) == http.StatusForbidden {
		return nil, nil, fmt.Errorf("reading %s: %w: %w", name, fs.ErrPermission, &failure{err, s.envCABundle})
	}
	if err != nil {
		return nil, nil, fmt.Errorf("reading %s: %w", name, &failure{err, s.envCABundle})
	}
	return out.Body, out.Metadata, nil
}
