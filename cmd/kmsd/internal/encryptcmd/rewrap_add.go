package encryptcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// addsKeys reports whether files keep all their keys and get the target's too, so that either service opens them.
func (c *Rewrap) addsKeys() bool { return c.KeepOtherKeys && c.FromProfile != nil }

// addKeys gives a file the target's keys. If it has them already, both services must open it.
func (c *Rewrap) addKeys(ctx context.Context, std *cli.Streams, source envelope.KMS, target *rewrapTarget, in *fileInput, message *envelope.Message) error {
	names := keyNames(message.Keys)
	lacksKey := slices.ContainsFunc(target.arns, func(key string) bool { return !slices.Contains(names, key) })
	var kept []string
	for _, key := range message.Keys {
		if !envelope.IsForeign(key) && !slices.Contains(target.arns, key.Info) {
			kept = append(kept, key.Info)
		}
	}
	if lacksKey || len(kept) > 0 {
		if err := message.Unlock(ctx, source, c.policy()); err != nil {
			return fmt.Errorf("the source cannot open it: %w", err)
		}
	}
	if !lacksKey {
		return c.verify(ctx, std, target, in, message)
	}
	if err := c.checkForeignKeys(message); err != nil {
		return err
	}
	keep := envelope.KeptKeys{KMS: eitherSide{source, target.kms}, ARNs: kept}
	encrypter, err := envelope.NewEncrypterKeeping(ctx, keep, target.kms, target.arns, message.UserContext())
	if err != nil {
		return err
	}
	return c.write(ctx, std, in, message, encrypter)
}

// eitherSide is the source, but also encrypts under the target's keys, which a file can have from an earlier run.
// An ARN does not tell whose key it is, because both sides can have the same account ID and Region.
type eitherSide struct {
	envelope.KMS
	target envelope.KMS
}

func (s eitherSide) Encrypt(ctx context.Context, key string, plaintext []byte, encryptionContext map[string]string) (kmsclient.DataKey, error) {
	encrypted, sourceErr := s.KMS.Encrypt(ctx, key, plaintext, encryptionContext)
	cause := kmsclient.CauseOf(sourceErr)
	if cause != kmsclient.KeyNotFound && cause != kmsclient.AccessDenied { // another account's missing key is denied
		return encrypted, sourceErr
	}
	encrypted, err := s.target.Encrypt(ctx, key, plaintext, encryptionContext)
	if err != nil {
		return encrypted, fmt.Errorf("the source: %w\nthe target: %w", sourceErr, err)
	}
	return encrypted, nil
}
