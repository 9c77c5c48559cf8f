package kmsapi_test

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	_ "embed"
	"encoding/pem"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// rsaPEM has RSA keys that were generated for these tests and protect nothing.
//
//go:embed testdata/rsa.pem
var rsaPEM []byte

type keyPair struct{ secret, public []byte }

var rsaFixtures = sync.OnceValue(func() map[awstypes.KeySpec][]keyPair {
	pairs := map[awstypes.KeySpec][]keyPair{}
	for block, rest := pem.Decode(rsaPEM); block != nil; block, rest = pem.Decode(rest) {
		parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
		if err != nil {
			panic(err)
		}
		key := parsed.(*rsa.PrivateKey)
		public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
		if err != nil {
			panic(err)
		}
		spec := awstypes.KeySpec(fmt.Sprint("RSA_", key.N.BitLen()))
		pairs[spec] = append(pairs[spec], keyPair{block.Bytes, public})
	}
	return pairs
})

// fixtureKeys hands out each RSA fixture once, and generates all other keys.
type fixtureKeys struct {
	mu   sync.Mutex
	used map[awstypes.KeySpec]int // guarded by mu
}

func newFixtureKeys() *fixtureKeys { return &fixtureKeys{used: map[awstypes.KeySpec]int{}} }

func (f *fixtureKeys) generate(spec awstypes.KeySpec) (secret, public []byte, err error) {
	f.mu.Lock()
	next := f.used[spec]
	f.used[spec]++
	f.mu.Unlock()
	if pairs := rsaFixtures()[spec]; next < len(pairs) {
		return bytes.Clone(pairs[next].secret), bytes.Clone(pairs[next].public), nil
	}
	return crypto.GenerateKey(spec)
}

// startWithRSA is testkit.Start for tests that need large or many RSA keys. Generating one can take
// longer than a write may on a busy machine. The service has no custom key stores.
func startWithRSA(t testing.TB) *testkit.Solo {
	t.Helper()
	s := testkit.Start(t)
	cfg := kmsapi.Config{Keyring: s.Keyring, Materials: crypto.NewMaterialCache(1000, 1000), GenerateKey: newFixtureKeys().generate}
	s.Service = s.NewServiceWith(func(c *service.Config) {
		others := slices.DeleteFunc(c.Operations, func(op *service.Operation) bool { return op.Service == "kms" })
		c.Operations = append(others, kmsapi.Operations(cfg)...)
	})
	return s
}

// checkpoint returns a function that restores the current replicated state. That is much cheaper
// than starting another service and creating its keys again.
func checkpoint(t testing.TB, s *testkit.Solo) (restore func(testing.TB)) {
	t.Helper()
	var snapshot bytes.Buffer
	if err := s.Machine.Snapshot().Persist(&snapshot); err != nil {
		t.Fatal(err)
	}
	return func(t testing.TB) {
		t.Helper()
		s.Machine = fsm.New() // a machine ignores snapshots that are older than its state
		if err := s.Machine.Restore(bytes.NewReader(snapshot.Bytes())); err != nil {
			t.Fatal(err)
		}
	}
}
