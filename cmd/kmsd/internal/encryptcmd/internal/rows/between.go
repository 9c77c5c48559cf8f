package rows

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
)

// maxPlaintext is the most bytes that Encrypt takes (AWS: Encrypt, Plaintext).
const maxPlaintext = 4096

// between moves rows from one service to another.
type between struct {
	source, target *service
	namedKeys
	pairs *transfer.Pairs // nil if the keys are named
}

func prepareBetween(ctx context.Context, c Config, source, target *service) (handler, error) {
	if source.client.Region() == "" && regionOf(c.FromKey) == "" {
		return nil, cli.Usagef("the source's profile has no region: add one to it")
	}
	keys, err := resolveKeys(ctx, c, source, target)
	if err != nil {
		return nil, err
	}
	m := &between{source: source, target: target, namedKeys: keys}
	if c.Key == "" {
		m.pairs, err = transfer.ReadPairs(ctx, source.call, target.call)
	}
	return m.move, err
}

func prepareCheck(ctx context.Context, c Config, target *service) (handler, error) {
	keys, err := resolveKeys(ctx, c, nil, target)
	m := &between{target: target, namedKeys: keys}
	return m.check, err
}

// move rewraps a row that the source opens, and accepts one that is done. The header only decides which side
// is asked first, because the target's ciphertexts may be opaque.
func (m *between) move(ctx context.Context, r *row) result {
	targetFirst, err := m.target.hasKey(ctx, claimedKey(r))
	if err != nil {
		return result{err: err}
	}
	var checked result
	if targetFirst {
		checked = m.check(ctx, r)
		if checked.done || stopsRun(checked.err) {
			return checked
		}
	}
	plaintext, key, err := m.source.decrypt(ctx, m.from, r)
	defer clear(plaintext)
	if err == nil {
		return m.encrypt(ctx, r, plaintext, key)
	}
	if stopsRun(err) {
		return result{err: err}
	}
	if !targetFirst {
		checked = m.check(ctx, r)
	}
	if checked.done || checked.err != nil {
		return checked
	}
	return result{err: err}
}

// check asks only the target. A row that is not done has failed if its key is known to be the target's.
// Any other is taken to be the source's, because error codes do not tell foreign ciphertexts from bad ones.
func (m *between) check(ctx context.Context, r *row) result {
	plaintext, key, refusal := m.target.decrypt(ctx, "", r)
	clear(plaintext)
	if stopsRun(refusal) || keyIsUnusable(refusal) {
		return result{err: refusal}
	}
	id := claimedKey(r)
	if refusal == nil {
		if m.to != "" && key == m.to {
			return result{done: true, key: key}
		}
		id = idOf(key) // it may be the source's, if that is another account and has shared it
	}
	isTargets, err := m.target.hasKey(ctx, id)
	switch {
	case !isTargets:
		return result{key: key, err: err}
	case refusal != nil:
		return result{err: refusal}
	case m.to != "":
		return underOtherKey(key)
	}
	return result{done: true, key: key}
}

// encrypt returns the new ciphertext for a row that the source has opened with key.
func (m *between) encrypt(ctx context.Context, r *row, plaintext []byte, key string) result {
	newKey, err := m.destination(key)
	if err != nil {
		return result{err: err}
	}
	if len(plaintext) > maxPlaintext { // a validation error could quote it
		return result{err: fmt.Errorf("the plaintext is longer than the %d bytes that Encrypt takes", maxPlaintext)}
	}
	in := kmsclient.Input{"KeyId": newKey, "Plaintext": plaintext}
	r.addContext(in, "EncryptionContext")
	var out struct{ CiphertextBlob []byte }
	if err := m.target.call(ctx, "kms:Encrypt", in, &out); err != nil {
		return result{err: err}
	}
	again, usedKey, err := m.target.decrypt(ctx, newKey, &row{ciphertext: out.CiphertextBlob, context: r.context})
	defer clear(again)
	if err != nil {
		return result{err: fmt.Errorf("verifying the new ciphertext: %w", err)}
	}
	if usedKey != newKey || subtle.ConstantTimeCompare(again, plaintext) != 1 {
		return result{err: errors.New("verifying the new ciphertext: the target has returned another plaintext or key")}
	}
	return result{key: key, newKey: newKey, rewrapped: out.CiphertextBlob}
}

// destination returns the target's key for the rows of one of the source's.
func (m *between) destination(key string) (string, error) {
	if m.pairs == nil {
		if key != m.from {
			return "", underOtherKey(key).err
		}
		return m.to, nil
	}
	pair, err := m.pairs.Of(key)
	if errors.Is(err, transfer.ErrNoPair) {
		err = fmt.Errorf("the key %s has no pair in the target: run kmsd migrate aws --only keys, or pass --from-key and --key", key)
	}
	return pair, err
}
