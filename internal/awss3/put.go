package awss3

import (
	"bytes"
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// Put stores a single-part object with metadata, replacing any object of that name. It returns nil
// once the store has acknowledged all of it.
func (s *Store) Put(ctx context.Context, name string, content []byte, metadata map[string]string) error {
	_, err := s.put(ctx, name, content, metadata)
	return err
}

// put also returns the ID of the object's SSE-KMS key, if the store names one.
func (s *Store) put(ctx context.Context, name string, content []byte, metadata map[string]string) (keyID string, err error) {
	key, sum := s.prefix+name, checksum(content)
	out, err := call(ctx, s, func(ctx context.Context) (*s3.PutObjectOutput, error) {
		return s.client.PutObject(ctx, &s3.PutObjectInput{
			Bucket: &s.bucket, Key: &key, Body: bytes.NewReader(content), ChecksumSHA256: &sum, Metadata: metadata,
		})
	})
	if err != nil {
		return "", fmt.Errorf("storing %s: %w", name, err)
	}
	return aws.ToString(out.SSEKMSKeyId), acknowledged(out.ChecksumSHA256, out.ETag, content)
}

// Locate returns an object's bucket and its full key, including the store's prefix.
func (s *Store) Locate(name string) (bucket, key string) { return s.bucket, s.prefix + name }
