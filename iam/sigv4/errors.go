package sigv4

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Dialect selects a service's authentication error codes and messages, and the clock skew that it
// tolerates.
type Dialect uint8

// The dialects.
const (
	// JSON is the dialect of KMS and CloudTrail: codes that end in "Exception",
	// and five minutes.
	JSON Dialect = iota
	// Query is the dialect of IAM and STS: codes without "Exception", and fifteen
	// minutes.
	Query
)

// dialectSpec holds the error codes and the time window of one dialect.
type dialectSpec struct {
	missing, incomplete, invalid, unrecognized, expiredToken string // codes
	missingText                                              string
	window                                                   time.Duration
}

var dialects = [...]dialectSpec{
	JSON: {
		missing:      awstypes.CodeMissingAuthentication,
		incomplete:   awstypes.CodeIncompleteSignature,
		invalid:      awstypes.CodeInvalidSignature,
		unrecognized: awstypes.CodeUnrecognizedClient,
		expiredToken: awstypes.CodeExpiredToken,
		missingText:  "Missing Authentication Token",
		window:       5 * time.Minute,
	},
	Query: {
		missing:      awstypes.CodeQueryMissingAuthentication,
		incomplete:   awstypes.CodeQueryIncompleteSignature,
		invalid:      awstypes.CodeQuerySignatureDoesNotMatch,
		unrecognized: awstypes.CodeQueryInvalidClientTokenID,
		expiredToken: awstypes.CodeQueryExpiredToken,
		missingText:  "Request is missing Authentication Token",
		window:       15 * time.Minute,
	},
}

func (d Dialect) missing() *awstypes.Error {
	return &awstypes.Error{Code: dialects[d].missing, Message: dialects[d].missingText}
}

func (d Dialect) incomplete(format string, args ...any) *awstypes.Error {
	return &awstypes.Error{Code: dialects[d].incomplete, Message: fmt.Sprintf(format, args...)}
}

func (d Dialect) invalid(format string, args ...any) *awstypes.Error {
	return &awstypes.Error{Code: dialects[d].invalid, Message: fmt.Sprintf(format, args...)}
}

// mismatch is the error for every incorrect signature. AWS can append the canonical request, but
// kmsd omits it because it contains the session token.
func (d Dialect) mismatch() *awstypes.Error {
	return d.invalid("The request signature we calculated does not match the signature you provided. " +
		"Check your AWS Secret Access Key and signing method. Consult the service documentation for details.")
}

func (d Dialect) unsigned(header string) *awstypes.Error {
	return d.invalid("%s must be a 'SignedHeader' in the AWS Authorization.", header)
}

// Unrecognized returns the error for an access key that does not exist, is inactive or was deleted,
// and for a session token that is missing or belongs to another key.
func (s *Signature) Unrecognized() *awstypes.Error {
	return &awstypes.Error{Code: dialects[s.dialect].unrecognized, Message: "The security token included in the request is invalid."}
}

// ExpiredToken returns the error for expired temporary credentials.
func (s *Signature) ExpiredToken() *awstypes.Error {
	return &awstypes.Error{Code: dialects[s.dialect].expiredToken, Message: "The security token included in the request is expired"}
}

// echo sanitizes a client's value for an error message: the result is printable ASCII of bounded
// length.
func echo(s string) string {
	b := []byte(s[:min(len(s), maxEcho)])
	for i, c := range b {
		if c < ' ' || c > '~' {
			b[i] = '?'
		}
	}
	return string(b)
}

// hashed returns the hash that replaces an Authorization header in an error message, as in AWS's
// newest front ends. The header itself often contains a valid signature.
func hashed(header string) string {
	sum := sha256.Sum256([]byte(header))
	return base64.StdEncoding.EncodeToString(sum[:])
}
