package rows

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// retryTime is how long a call is repeated while it is throttled or gets no answer.
const retryTime = 2 * time.Minute

// A service is the KMS on one side of a move.
type service struct {
	name   string
	client *kmsclient.Client
	retry  *transfer.Retrier
	calls  *atomic.Int64

	mu      sync.Mutex
	lookups map[string]*lookup // by key ID; guarded by mu
}

func newService(std *cli.Streams, name string, client *kmsclient.Client, calls *atomic.Int64) *service {
	return &service{
		name: name, client: client.ForBulk(), retry: transfer.NewRetrier(std, name, retryTime), calls: calls,
		lookups: map[string]*lookup{},
	}
}

func (s *service) call(ctx context.Context, action string, in kmsclient.Input, out any) error {
	return s.retry.Do(ctx, func() error {
		s.calls.Add(1)
		return s.client.Call(ctx, action, in, out)
	})
}

// decrypt returns a row's plaintext, which the caller wipes, and its key's ARN. key may be empty.
func (s *service) decrypt(ctx context.Context, key string, r *row) (plaintext []byte, keyARN string, err error) {
	in := kmsclient.Input{"CiphertextBlob": r.ciphertext}
	r.addContext(in, "EncryptionContext")
	if key != "" {
		in["KeyId"] = key
	}
	var out struct {
		KeyId     string
		Plaintext []byte
	}
	err = s.call(ctx, "kms:Decrypt", in, &out)
	return out.Plaintext, out.KeyId, s.explain(err, r)
}

// explain gives a text to the refusals of a ciphertext, for which KMS has none that helps.
func (s *service) explain(err error, r *row) error {
	switch kmsclient.Code(err) {
	case awstypes.CodeIncorrectKey:
		return errors.New(s.name + ": the ciphertext is under another key")
	case awstypes.CodeInvalidCiphertext:
		cause := "the context is wrong"
		if r.context == nil {
			cause = `the field "context" is missing`
		}
		return fmt.Errorf("%s: %s, or the ciphertext is damaged or another service's, or it is wrapped in the application's own format", s.name, cause)
	}
	return err
}

// keyIsUnusable reports whether a service has found a ciphertext's key, but the key's state forbids its use.
func keyIsUnusable(err error) bool {
	code := kmsclient.Code(err)
	return code == awstypes.CodeDisabled || code == awstypes.CodeInvalidState
}
