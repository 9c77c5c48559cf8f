package awss3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// Get returns an object with its metadata. The error matches fs.ErrNotExist if the object does not
// exist, and fs.ErrPermission if access is denied. The caller must close content,
// whose reads fail once ctx is done. It must also verify content, because many objects come without a
// checksum that the SDK can compare.
func (s *Store) Get(ctx context.Context, name string) (content io.ReadCloser, metadata map[string]string, err error) {
	key := s.prefix + name
	out, err := s.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &s.bucket, Key: &key}, func(o *s3.Options) {
		if s.thirdParty {
			o.HTTPClient = compositeFilter{o.HTTPClient}
		}
	})
	if _, ok := errors.AsType[*types.NoSuchKey](err); ok {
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

// compositeFilter hides from the SDK a checksum that may be one of the parts' checksums. Amazon marks those
// with the suffix -N, and the SDK skips them. Garage omits the suffix, so the SDK would compare the value with the
// whole object, and reject an intact one.
type compositeFilter struct{ next s3.HTTPClient }

// Do implements s3.HTTPClient.
func (f compositeFilter) Do(r *http.Request) (*http.Response, error) {
	response, err := f.next.Do(r)
	if err != nil {
		return response, err
	}
	etag := response.Header.Get("ETag") // a proxy may have removed it
	singlePart := etag != "" && !strings.Contains(etag, "-")
	if !singlePart && response.Header.Get("X-Amz-Checksum-Type") != string(types.ChecksumTypeFullObject) {
		maps.DeleteFunc(response.Header, func(name string, _ []string) bool { return strings.HasPrefix(name, "X-Amz-Checksum-") })
	}
	return response, nil
}

// KeyID returns the ID of an object's SSE-KMS key. It returns "" if there is none, or if read access is denied.
func (s *Store) KeyID(ctx context.Context, name string) (string, error) {
	key := s.prefix + name
	out, err := call(ctx, s, func(ctx context.Context) (*s3.HeadObjectOutput, error) {
		return s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.bucket, Key: &key})
	})
	if status(err) == http.StatusForbidden {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("reading the metadata of %s: %w", name, err)
	}
	return aws.ToString(out.SSEKMSKeyId), nil
}
