package awss3

import (
	"context"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// portableSigner signs requests for stores other than Amazon's. It works around two habits of the
// SDK for Go that the AWS CLI does not share:
//
//   - The SDK signs Accept-Encoding, which Google Cloud Storage and some reverse proxies rewrite
//     before the signature is verified (aws/aws-sdk-go-v2#1816).
//   - It adds the query parameter x-id, which is not part of S3's API and which some stores
//     refuse (rclone/rclone#8373).
type portableSigner struct{ next s3.HTTPSignerV4 }

// SignHTTP implements s3.HTTPSignerV4.
func (s portableSigner) SignHTTP(ctx context.Context, credentials aws.Credentials, r *http.Request,
	payloadHash, service, region string, at time.Time, options ...func(*v4.SignerOptions),
) error {
	query := r.URL.Query()
	query.Del("x-id")
	r.URL.RawQuery = query.Encode()
	// The header is still sent: without it, net/http would ask for gzip and decompress objects.
	if encoding, ok := r.Header["Accept-Encoding"]; ok {
		r.Header.Del("Accept-Encoding")
		defer func() { r.Header["Accept-Encoding"] = encoding }()
	}
	return s.next.SignHTTP(ctx, credentials, r, payloadHash, service, region, at, options...)
}
