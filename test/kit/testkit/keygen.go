package testkit

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A keyGenerator generates the keys of one Solo. An RSA key takes a second to generate, so all Solos
// share one sequence of them. No key repeats within a Solo.
type keyGenerator struct{ made [3]atomic.Int32 }

func (m *keyGenerator) generate(spec awstypes.KeySpec) (secret, public []byte, err error) {
	for i, s := range []awstypes.KeySpec{awstypes.RSA2048, awstypes.RSA3072, awstypes.RSA4096} {
		if s == spec {
			return sharedKeys[i].at(int(m.made[i].Add(1))-1, spec)
		}
	}
	return crypto.GenerateKey(spec)
}

// CycleRSAKeys returns a key generator that repeats after n RSA_2048 keys. It is for tests that
// need many wrapping keys, and do not depend on their being unique.
func CycleRSAKeys(n int) func(awstypes.KeySpec) (secret, public []byte, err error) {
	var calls atomic.Int32
	return func(spec awstypes.KeySpec) (secret, public []byte, err error) {
		if spec != awstypes.RSA2048 {
			return crypto.GenerateKey(spec)
		}
		return sharedKeys[0].at(int(calls.Add(1))%n, spec)
	}
}

// sharedKeys are the RSA keys of this process by spec.
var sharedKeys [3]sharedList

type sharedList struct {
	mu   sync.Mutex
	keys []func() (sharedKey, error) // guarded by mu
}

type sharedKey struct{ secret, public []byte }

// at returns the key with a number. The caller owns it.
func (l *sharedList) at(i int, spec awstypes.KeySpec) (secret, public []byte, err error) {
	l.mu.Lock()
	for len(l.keys) <= i {
		l.keys = append(l.keys, sync.OnceValues(func() (key sharedKey, err error) {
			key.secret, key.public, err = crypto.GenerateKey(spec)
			return key, err
		}))
	}
	key := l.keys[i]
	l.mu.Unlock()
	made, err := key()
	return bytes.Clone(made.secret), bytes.Clone(made.public), err
}
