// Package testsign signs the requests of tests and benchmarks with the AWS SDK's signer. It is not part
// of the product.
package testsign

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// Sign adds a Signature Version 4 to a request that will be sent with the given body.
func Sign(r *http.Request, body string, who aws.Credentials, service, region string, at time.Time) error {
	sum := sha256.Sum256([]byte(body))
	return v4.NewSigner().SignHTTP(r.Context(), who, r, hex.EncodeToString(sum[:]), service, region, at)
}
