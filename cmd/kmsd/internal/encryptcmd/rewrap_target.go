package encryptcmd

import (
	"context"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// maxRefusals is the number of files in a row for which the new keys may be refused. One refusal
// says little about the next file, because permissions can depend on the encryption context.
const maxRefusals = 10

// rewrapTarget is the set of keys to which one run of "kmsd rewrap" moves files.
type rewrapTarget struct {
	kms      envelope.KMS
	keys     []string // as on the command line
	arns     []string // sorted; nil until KMS has resolved the keys
	refusals int
}

// resolve sets arns, without the permission for DescribeKey.
func (t *rewrapTarget) resolve(ctx context.Context, old *envelope.Message) (err error) {
	if t.arns == nil {
		_, err = t.newEncrypter(ctx, old)
	}
	return err
}

// newEncrypter prepares the replacement of a message. It returns a fatalError if the keys are unusable.
func (t *rewrapTarget) newEncrypter(ctx context.Context, old *envelope.Message, kept ...string) (*envelope.Encrypter, error) {
	encrypter, err := envelope.NewEncrypter(ctx, t.kms, slices.Concat(t.keys, kept), old.UserContext())
	if err == nil {
		t.arns, t.refusals = sortedKeyNames(encrypter.Keys[:len(t.keys)]), 0
		return encrypter, nil
	}
	if len(kept) > 0 { // the next file may have other keys
		return nil, err
	}
	t.refusals++
	switch cause := kmsclient.CauseOf(err); {
	case cause == kmsclient.KeyNotFound, cause == kmsclient.KeyDisabled, cause == kmsclient.Unavailable, t.refusals >= maxRefusals:
		return nil, fatalError{err}
	}
	return nil, err
}

func sortedKeyNames(keys []envelope.WrappedKey) []string {
	return slices.Sorted(slices.Values(keyNames(keys)))
}
