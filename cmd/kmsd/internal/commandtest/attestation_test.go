package commandtest

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/test/kit/fakeenclave"
)

// TestServerUsesAttestationRoots checks that a server trusts attestation documents that chain to its
// configured root, and none if it has no root.
func TestServerUsesAttestationRoots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, e := newSimulatedNode(t), fakeenclave.New(t, time.Now())
		n.init()
		file := filepath.Join(n.dir, "roots.pem")
		if err := os.WriteFile(file, e.RootPEM(), 0o600); err != nil {
			t.Fatal(err)
		}
		random := func() (*awskms.GenerateRandomOutput, error) {
			return n.kms().GenerateRandom(t.Context(), &awskms.GenerateRandomInput{NumberOfBytes: aws.Int32(24), Recipient: &types.RecipientInfo{
				AttestationDocument: e.Document(t, time.Now()), KeyEncryptionAlgorithm: types.KeyEncryptionMechanismRsaesOaepSha256,
			}})
		}
		n.serve("--attestation-roots", file)
		got, err := random()
		if err != nil {
			t.Fatal(err)
		}
		if len(got.Plaintext) != 0 || len(e.Open(t, got.CiphertextForRecipient)) != 24 {
			t.Errorf("got %d bytes for the caller", len(got.Plaintext))
		}
		n.stop()
		n.serve()
		_, err = random()
		if failure := smithy.APIError(nil); !errors.As(err, &failure) || failure.ErrorCode() != "ValidationException" || !strings.Contains(failure.ErrorMessage(), "no root certificate is configured for attestation documents") {
			t.Errorf("got %v", err)
		}
	})
}
