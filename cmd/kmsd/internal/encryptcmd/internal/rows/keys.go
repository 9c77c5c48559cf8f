package rows

import (
	"context"
	"fmt"
	"path"

	"github.com/aws/aws-sdk-go-v2/aws/arn"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/crypto"
)

// maxCachedKeys bounds the cache of hasKey, because each damaged header can name another key.
const maxCachedKeys = 4096

// namedKeys has the ARNs of --from-key and --key, or is empty. They are resolved once, so that an alias that
// moves during a run cannot split the table.
type namedKeys struct{ from, to string }

// resolveKeys looks up the keys of the command line, and directs the target's calls to the Region of --key.
// If source is nil, --from-key stays unresolved.
func resolveKeys(ctx context.Context, c Config, source, target *service) (namedKeys, error) {
	if c.Key == "" {
		return namedKeys{}, nil
	}
	from := keyMetadata{Arn: c.FromKey}
	to, err := target.describe(ctx, c.Key)
	if err == nil && source != nil {
		from, err = source.describe(ctx, c.FromKey)
	}
	switch {
	case err != nil:
		return namedKeys{}, err
	case from.Arn == to.Arn:
		return namedKeys{}, cli.Usagef("--from-key and --key are the same key, %s\n"+
			"If an alias has moved, name the old key by its ARN. For a key's current material, leave out both flags.", to.Arn)
	case to.KeyState != "Enabled" || to.KeySpec != "SYMMETRIC_DEFAULT":
		return namedKeys{}, cli.Usagef("--key must be an enabled symmetric encryption key, but %s is %s and %s", to.Arn, to.KeySpec, to.KeyState)
	}
	target.client = target.client.InRegion(regionOf(to.Arn))
	return namedKeys{from.Arn, to.Arn}, nil
}

type keyMetadata struct{ Arn, KeyState, KeySpec string }

func (s *service) describe(ctx context.Context, key string) (keyMetadata, error) {
	var out struct{ KeyMetadata keyMetadata }
	err := s.call(ctx, "kms:DescribeKey", kmsclient.Input{"KeyId": kmsclient.KeyID(key)}, &out)
	return out.KeyMetadata, err
}

// hasKey reports whether the caller's account and Region have a key with this ID. A key that the caller may
// not describe counts.
func (s *service) hasKey(ctx context.Context, id string) (bool, error) {
	if id == "" {
		return false, nil
	}
	l, isNew := s.lookupOf(id)
	if isNew {
		_, err := s.describe(ctx, id)
		l.found = err == nil || kmsclient.CauseOf(err) == kmsclient.AccessDenied
		if stopsRun(err) {
			l.err = err
		}
		close(l.finished)
	}
	<-l.finished
	return l.found, l.err
}

// A lookup is a cached answer of hasKey.
type lookup struct {
	finished chan struct{} // closed once the other fields are set
	found    bool
	err      error
}

// lookupOf returns the cache's entry for a key ID. The caller must finish a new one.
func (s *service) lookupOf(id string) (l *lookup, isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.lookups[id]; l != nil {
		return l, false
	}
	if len(s.lookups) == maxCachedKeys {
		clear(s.lookups)
	}
	s.lookups[id] = &lookup{finished: make(chan struct{})}
	return s.lookups[id], true
}

// claimedKey returns the key ID in the header of a ciphertext of kmsd, or "". Some of AWS's ciphertexts pass
// for kmsd's, and then yield an ID that no key has.
func claimedKey(r *row) string {
	blob, _ := crypto.ParseBlob(r.ciphertext)
	return blob.KeyID
}

func idOf(keyARN string) string { return path.Base(keyARN) }

func regionOf(keyARN string) string {
	parsed, _ := arn.Parse(keyARN)
	return parsed.Region
}

// underOtherKey is the result for a row whose key the command line does not allow.
func underOtherKey(keyARN string) result {
	return result{key: keyARN, err: fmt.Errorf("the ciphertext is under another key, %s", keyARN)}
}
