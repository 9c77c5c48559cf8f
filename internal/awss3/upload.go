package awss3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/fips140"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

const (
	// partSize is the size of a part in bytes, and so the memory that an upload uses. S3 allows
	// 10,000 parts per object, which makes 80 GB.
	partSize = 8 << 20
	// cleanupTimeout is the timeout for removing the remains of a failed upload.
	cleanupTimeout = 10 * time.Second
)

// An Upload is an object that is being written. It is not safe for concurrent use.
type Upload struct {
	ctx  context.Context
	s    *Store
	name string
	size int64 // total bytes written

	part  []byte  // buffered bytes that have not been sent
	id    *string // of the upload; nil while everything fits into one part
	parts []types.CompletedPart
	keyID string
	// noSHA256 is set once the store has refused that checksum for parts. Their ETags then confirm them.
	noSHA256 bool
	// mayExist is set when the object may have been created, and done when it is known to be
	// complete.
	mayExist, done bool
}

// Create starts writing an object, whose name must not have been used before. The caller finishes
// with Commit or Abort, and deferring Abort is always safe. ctx applies to all requests except
// those of Abort.
func (s *Store) Create(ctx context.Context, name string) *Upload {
	return &Upload{ctx: ctx, s: s, name: name}
}

// Write appends p.
func (u *Upload) Write(p []byte) (n int, err error) {
	for len(p) > 0 {
		if len(u.part) == partSize {
			if err := u.send(); err != nil {
				return n, err
			}
		}
		some := min(partSize-len(u.part), len(p))
		u.part = append(u.part, p[:some]...)
		p, n = p[some:], n+some
	}
	u.size += int64(n)
	return n, nil
}

// Commit completes the object. It returns nil once the store has acknowledged all of it.
func (u *Upload) Commit() error {
	if err := u.commit(); err != nil {
		return err
	}
	found, _, err := u.s.Stat(u.ctx, u.name)
	if err == nil && found != u.size {
		err = fmt.Errorf("the store has %d bytes of %s instead of %d", found, u.name, u.size)
	}
	u.done = err == nil
	return err
}

func (u *Upload) commit() error {
	if u.id == nil {
		keyID, err := u.s.put(u.ctx, u.name, u.part, nil)
		u.keyID = keyID
		u.mayExist = !refused(err)
		return err
	}
	key := u.s.prefix + u.name
	if err := u.send(); err != nil {
		return err
	}
	out, err := call(u.ctx, u.s, func(ctx context.Context) (*s3.CompleteMultipartUploadOutput, error) {
		return u.s.client.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
			Bucket: &u.s.bucket, Key: &key, UploadId: u.id, MultipartUpload: &types.CompletedMultipartUpload{Parts: u.parts},
		})
	})
	u.mayExist = !refused(err)
	if err != nil {
		return fmt.Errorf("completing %s: %w", u.name, err)
	}
	u.keyID = cmp.Or(aws.ToString(out.SSEKMSKeyId), u.keyID)
	return nil
}

// KeyID returns the ID of a committed object's SSE-KMS key, if the store's responses have named one.
func (u *Upload) KeyID() string { return u.keyID }

// refused reports whether the store definitely rejected the request and created no object. A 404
// does not count, because a retry after a lost response finds no upload.
func refused(err error) bool {
	code := status(err)
	return code/100 == 4 && code != http.StatusNotFound
}

// status returns the HTTP status of the response that caused an error, or 0 if there was none.
func status(err error) int {
	if response, ok := errors.AsType[*awshttp.ResponseError](err); ok {
		return response.HTTPStatusCode()
	}
	return 0
}

// begin starts the multipart upload.
func (u *Upload) begin() error {
	in := &s3.CreateMultipartUploadInput{Bucket: &u.s.bucket, Key: new(u.s.prefix + u.name)}
	if !u.noSHA256 {
		in.ChecksumAlgorithm = types.ChecksumAlgorithmSha256
	}
	out, err := call(u.ctx, u.s, func(ctx context.Context) (*s3.CreateMultipartUploadOutput, error) {
		return u.s.client.CreateMultipartUpload(ctx, in)
	})
	if u.refusesSHA256(err) {
		u.noSHA256 = true
		return u.begin()
	}
	if err != nil {
		return fmt.Errorf("starting a multipart upload: %w", err)
	}
	u.id = out.UploadId
	return nil
}

// refusesSHA256 reports whether the upload should start again without that checksum, for which Cloudflare R2
// answers 501. Other stores need it, because the ETag of an encrypted part is not its MD5.
func (u *Upload) refusesSHA256(err error) bool {
	return u.s.thirdParty && status(err) == http.StatusNotImplemented && !u.noSHA256 && len(u.parts) == 0
}

// send uploads the buffered bytes as one part.
func (u *Upload) send() error {
	if u.id == nil {
		if err := u.begin(); err != nil {
			return err
		}
	}
	key, number := u.s.prefix+u.name, int32(len(u.parts)+1)
	in := &s3.UploadPartInput{Bucket: &u.s.bucket, Key: &key, UploadId: u.id, PartNumber: &number, Body: bytes.NewReader(u.part)}
	if !u.noSHA256 {
		in.ChecksumSHA256 = new(checksum(u.part))
	}
	out, err := call(u.ctx, u.s, func(ctx context.Context) (*s3.UploadPartOutput, error) {
		return u.s.client.UploadPart(ctx, in, func(o *s3.Options) {
			if u.noSHA256 { // the SDK would add a CRC in a trailer
				o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
			}
		})
	})
	if u.refusesSHA256(err) {
		u.Abort() // an upload keeps the algorithm with which it was started
		u.id = nil
		u.noSHA256 = true
		return u.send()
	}
	if status(err) == http.StatusForbidden {
		return fmt.Errorf("storing a part of %s (with SSE-KMS, this needs kms:Decrypt on the bucket's key): %w", u.name, err)
	}
	if err != nil {
		return fmt.Errorf("storing a part of %s: %w", u.name, err)
	}
	if err := acknowledged(out.ChecksumSHA256, out.ETag, u.part); err != nil {
		return err
	}
	u.keyID = cmp.Or(aws.ToString(out.SSEKMSKeyId), u.keyID)
	u.parts = append(u.parts, types.CompletedPart{PartNumber: &number, ETag: out.ETag, ChecksumSHA256: out.ChecksumSHA256})
	u.part = u.part[:0]
	return nil
}

// Abort removes whatever was stored of an incomplete object. It does nothing after a successful
// Commit. Clear later removes anything that Abort could not.
func (u *Upload) Abort() {
	if u.done {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(u.ctx), cleanupTimeout)
	defer cancel()
	if u.id != nil {
		_ = u.s.abort(ctx, u.s.prefix+u.name, u.id)
	}
	if u.mayExist {
		_ = u.s.Remove(ctx, u.name)
	}
}

var errUnconfirmed = errors.New("the store did not confirm that it received the bytes that were sent: its checksum is missing or does not match")

// acknowledged compares the checksum that the store returned with the bytes that were sent.
func acknowledged(sha256sum, etag *string, sent []byte) error {
	if sha256sum != nil {
		if *sha256sum != checksum(sent) {
			return errUnconfirmed
		}
		return nil
	}
	if fips140.Enforced() { // MD5 would panic
		return errUnconfirmed
	}
	sum := md5.Sum(sent) // not a security check: the store knows what it was sent
	if etag == nil || strings.Trim(*etag, `"`) != hex.EncodeToString(sum[:]) {
		return errUnconfirmed
	}
	return nil
}

func checksum(b []byte) string {
	sum := sha256.Sum256(b)
	return base64.StdEncoding.EncodeToString(sum[:])
}
