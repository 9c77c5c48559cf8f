package awss3

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/kmsd/kmsd/internal/sys/awsload"
	"github.com/kmsd/kmsd/internal/sys/tlserror"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// requestTimeout is the timeout for one request, including the SDK's retries and credential lookup.
const requestTimeout = 5 * time.Minute

// A Store is a bucket, or the objects in it under a prefix.
type Store struct {
	client *s3.Client
	bucket string
	prefix string // empty, or ends with "/"
	// thirdParty is set if the settings name an endpoint, which is then probably not Amazon's.
	thirdParty bool
	// envCABundle is set if the environment variable AWS_CA_BUNDLE names the trusted CAs.
	envCABundle bool
}

// Open returns the store of a URL. It reads the settings and sends no request.
func Open(ctx context.Context, url string) (*Store, error) {
	return OpenWith(ctx, url, awsload.Load)
}

// OpenWith is like Open, but calls load in place of awsload.Load.
func OpenWith(ctx context.Context, url string, load func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error)) (*Store, error) {
	at, err := parse(url)
	if err != nil {
		return nil, err
	}
	settings, err := awsload.Config(ctx, load, at.profile)
	if err != nil {
		return nil, err
	}
	if settings.Region == "" {
		return nil, errors.New("the store has no Region: set AWS_REGION, or the profile's region")
	}
	s := &Store{bucket: at.bucket, prefix: at.prefix}
	for _, source := range settings.ConfigSources {
		if env, ok := source.(config.EnvConfig); ok {
			s.envCABundle = env.CustomCABundle != ""
		}
	}
	s.client = s3.NewFromConfig(settings, func(o *s3.Options) {
		s.thirdParty = o.BaseEndpoint != nil
		if s.thirdParty {
			// These stores have one host name and one certificate, not one for each bucket.
			o.UsePathStyle = true
			o.HTTPSignerV4 = portableSigner{o.HTTPSignerV4}
		}
		// Otherwise the SDK logs to standard error for each object that it reads without a
		// checksum.
		o.DisableLogOutputChecksumValidationSkipped = true
	})
	return s, nil
}

// List returns the names of the objects that begin with prefix. Names do not include the store's
// own prefix.
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	var names []string
	err := s.each(ctx, prefix, func(name string, _ types.Object) { names = append(names, name) })
	return names, err
}

// Stat returns an object's size in bytes, and a stamp that changes with its ETag or date. It needs no read
// access. The error matches fs.ErrNotExist if the object does not exist.
func (s *Store) Stat(ctx context.Context, name string) (size int64, stamp string, err error) {
	err = s.each(ctx, name, func(listed string, o types.Object) {
		if listed == name {
			size = aws.ToInt64(o.Size)
			stamp = aws.ToString(o.ETag) + aws.ToTime(o.LastModified).String()
		}
	})
	if err == nil && stamp == "" {
		err = fmt.Errorf("the store does not list %s: %w", name, fs.ErrNotExist)
	}
	return size, stamp, err
}

// each calls visit with each object and its name.
func (s *Store) each(ctx context.Context, prefix string, visit func(name string, o types.Object)) error {
	prefix = s.prefix + prefix
	pages := s3.NewListObjectsV2Paginator(s.client, &s3.ListObjectsV2Input{Bucket: &s.bucket, Prefix: &prefix})
	for pages.HasMorePages() {
		page, err := call(ctx, s, func(ctx context.Context) (*s3.ListObjectsV2Output, error) { return pages.NextPage(ctx) })
		if err != nil {
			return fmt.Errorf("listing the bucket %s: %w", s.bucket, err)
		}
		for _, o := range page.Contents {
			if name, ours := strings.CutPrefix(aws.ToString(o.Key), s.prefix); ours {
				visit(name, o)
			}
		}
	}
	return nil
}

// Remove deletes an object. A missing object is not an error.
func (s *Store) Remove(ctx context.Context, name string) error {
	key := s.prefix + name
	_, err := call(ctx, s, func(ctx context.Context) (*s3.DeleteObjectOutput, error) {
		return s.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.bucket, Key: &key})
	})
	if err != nil {
		return fmt.Errorf("removing %s: %w", name, err)
	}
	return nil
}

// Clear aborts interrupted multipart uploads whose names begin with prefix. old reports whether the
// named object is no longer being written.
func (s *Store) Clear(ctx context.Context, prefix string, old func(name string) bool) error {
	prefix = s.prefix + prefix
	uploads, err := s.unfinished(ctx, &prefix, prefix)
	if err == nil && len(uploads) == 0 && s.thirdParty {
		// MinIO treats a prefix as an object's full name, but lists all uploads if no prefix is
		// given (minio/minio#20989). Credentials that are limited to the prefix may be denied that
		// request.
		uploads, err = s.unfinished(ctx, nil, prefix)
		if refused(err) {
			return nil
		}
	}
	if err != nil {
		return err
	}
	for _, upload := range uploads {
		key := aws.ToString(upload.Key)
		if !old(strings.TrimPrefix(key, s.prefix)) {
			continue
		}
		// Another node may have aborted it since it was listed.
		if err := s.abort(ctx, key, upload.UploadId); err != nil && status(err) != http.StatusNotFound {
			return err
		}
	}
	return nil
}

// unfinished returns the uploads whose keys begin with prefix. filter is the prefix in the request,
// nil for none.
func (s *Store) unfinished(ctx context.Context, filter *string, prefix string) ([]types.MultipartUpload, error) {
	var uploads []types.MultipartUpload
	pages := s3.NewListMultipartUploadsPaginator(s.client, &s3.ListMultipartUploadsInput{Bucket: &s.bucket, Prefix: filter})
	for pages.HasMorePages() {
		page, err := call(ctx, s, func(ctx context.Context) (*s3.ListMultipartUploadsOutput, error) { return pages.NextPage(ctx) })
		if api, ok := errors.AsType[apiError](err); ok && api.ErrorCode() == "NoSuchUpload" {
			break // rclone has no list until its first multipart upload
		}
		if err != nil {
			return nil, fmt.Errorf("listing incomplete multipart uploads: %w", err)
		}
		for _, upload := range page.Uploads {
			if strings.HasPrefix(aws.ToString(upload.Key), prefix) {
				uploads = append(uploads, upload)
			}
		}
	}
	return uploads, nil
}

// An apiError is an error response of the store.
type apiError interface {
	error
	ErrorCode() string
}

func (s *Store) abort(ctx context.Context, key string, id *string) error {
	_, err := call(ctx, s, func(ctx context.Context) (*s3.AbortMultipartUploadOutput, error) {
		return s.client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &s.bucket, Key: &key, UploadId: id})
	})
	if err != nil {
		return fmt.Errorf("aborting an incomplete multipart upload: %w", err)
	}
	return nil
}

// Check verifies that the store can list objects and accepts uploads through Create. It leaves
// nothing behind.
func (s *Store) Check(ctx context.Context) error {
	if _, err := s.List(ctx, checkName); err != nil {
		return err
	}
	// A part can need more permissions than a whole object, and only large objects have parts.
	u := s.Create(ctx, checkName)
	u.part = []byte(checkName)
	if err := u.send(); err != nil {
		u.Abort()
		return err
	}
	return s.abort(ctx, s.prefix+checkName, u.id)
}

// CheckPut verifies that the store accepts uploads through Put. It leaves nothing behind. It sends
// no part, because with SSE-KMS that would require kms:Decrypt, which Put does not.
func (s *Store) CheckPut(ctx context.Context) error {
	u := s.Create(ctx, checkName)
	if err := u.begin(); err != nil {
		return err
	}
	return s.abort(ctx, s.prefix+checkName, u.id)
}

// checkName names the upload that the checks start and never complete.
const checkName = "kmsd-check"

// call makes one request with requestTimeout, and wraps its error in a failure.
func call[Out any](ctx context.Context, s *Store, request func(context.Context) (Out, error)) (Out, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	out, err := request(ctx)
	if err != nil {
		err = &failure{err, s.envCABundle}
	}
	return out, err
}

// A failure is an error whose text may come from the store, and is sanitized for logs and
// terminals.
type failure struct {
	error
	envCABundle bool // as in Store
}

// maxText bounds a failure's text, in characters.
const maxText = 500

// Error returns the beginning of the text on one line, without control characters and credentials.
func (f *failure) Error() string {
	text := []rune(safetext.Line(safetext.Redact(f.error.Error())))
	if len(text) > maxText {
		text = append(text[:maxText], '…')
	}
	if f.envCABundle && tlserror.UnknownCA(f.error) {
		return string(text) + " (AWS_CA_BUNDLE is set: it replaces the host's CAs and every profile's ca_bundle)"
	}
	return string(text)
}

// Unwrap returns the error as it is.
func (f *failure) Unwrap() error { return f.error }
