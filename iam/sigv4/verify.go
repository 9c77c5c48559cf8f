package sigv4

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"hash"
	"sync"
	"time"
)

// Secret gives a Verifier access to the secret of an active access key.
type Secret struct {
	AccessKeyID string
	// ModIndex identifies this version of the access key's record. A signing key
	// that was derived for another version is not used.
	ModIndex uint64
	// Open returns the secret access key in a buffer that Verify then owns and overwrites. It is
	// called only when no signing key is cached.
	Open func() ([]byte, error)
	// Temporary is set for credentials that require a session token and expire at Expires.
	Temporary bool
	Expires   time.Time
}

// Verifier checks signatures. It is safe for concurrent use; checks whose signing
// key is cached share no lock.
type Verifier struct {
	keys  keyCache
	dummy *signingKey
}

// NewVerifier returns a Verifier that caches about cacheSize signing keys, one
// per access key, day, Region and service in use.
func NewVerifier(cacheSize int) *Verifier {
	v := &Verifier{keys: newKeyCache(cacheSize), dummy: new(signingKey)}
	rand.Read(v.dummy.bytes[:]) // never fails (crypto/rand)
	return v
}

// Verify checks that s is the signature of r with the secret, at the time now. An authentication
// failure is a *awstypes.Error, and any other error comes from secret.Open. As in AWS, temporary
// credentials require their session token, and long-term credentials must not have one. s must have
// passed CheckScope.
func (v *Verifier) Verify(s *Signature, r *Request, secret Secret, now time.Time) error {
	switch {
	case (s.SessionToken != "") != secret.Temporary:
		return v.Dummy(s, r, now)
	case secret.Temporary && !now.Before(secret.Expires):
		return s.ExpiredToken()
	}
	if err := s.checkWindow(now); err != nil {
		return err
	}
	id := keyID{accessKeyID: secret.AccessKeyID, modIndex: secret.ModIndex, date: s.Date, region: s.Region, service: s.Service}
	key, cached := v.keys.get(id)
	if !cached {
		plain, err := secret.Open()
		if err != nil {
			return fmt.Errorf("opening the secret of an access key: %w", err)
		}
		key = deriveKey(plain, s.Date, s.Region, s.Service)
		clear(plain)
	}
	if !s.matches(r, key) {
		return s.dialect.mismatch()
	}
	if !cached {
		// The key is cached only after verification, so that a client without the secret cannot
		// evict other keys.
		v.keys.put(id, key, now)
	}
	return nil
}

// Forget drops the signing keys of a deleted access key. They could no longer authenticate anyone,
// because no record refers to them, but this also removes them from memory.
func (v *Verifier) Forget(accessKeyID string) {
	v.keys.shard(accessKeyID).drop(func(k keyID) bool { return k.accessKeyID == accessKeyID })
}

// ForgetAll drops all signing keys.
func (v *Verifier) ForgetAll() {
	for i := range v.keys.shards {
		v.keys.shards[i].drop(func(keyID) bool { return true })
	}
}

// Dummy does the work of Verify for an access key that does not exist, so that timing does not
// distinguish it from an existing key. It returns s.Unrecognized().
func (v *Verifier) Dummy(s *Signature, r *Request, now time.Time) error {
	if s.checkWindow(now) == nil {
		v.keys.get(keyID{accessKeyID: s.AccessKeyID, date: s.Date, region: s.Region, service: s.Service})
		s.matches(r, v.dummy)
	}
	return s.Unrecognized()
}

// checkWindow compares the signing time with now, in whole seconds, as the error messages show
// them.
func (s *Signature) checkWindow(now time.Time) error {
	now = now.UTC().Truncate(time.Second)
	window := dialects[s.dialect].window
	life := window
	if s.Presigned {
		life = s.Expires
	}
	if latest := now.Add(window); s.Time.After(latest) {
		return s.dialect.invalid("Signature not yet current: %s is still later than %s (%s + %s)",
			s.Time.Format(basicFormat), latest.Format(basicFormat), now.Format(basicFormat), span(window))
	}
	if earliest := now.Add(-life); s.Time.Before(earliest) {
		return s.dialect.invalid("Signature expired: %s is now earlier than %s (%s - %s)",
			s.Time.Format(basicFormat), earliest.Format(basicFormat), now.Format(basicFormat), span(life))
	}
	return nil
}

// span formats a duration as AWS does, such as "5 min.", or in seconds if it is not a whole number
// of minutes.
func span(d time.Duration) string {
	if d%time.Minute != 0 {
		return fmt.Sprintf("%d sec.", d/time.Second)
	}
	return fmt.Sprintf("%d min.", d/time.Minute)
}

// signingKey is the key derived from a secret for one day, Region and service.
type signingKey struct {
	bytes [sha256.Size]byte
	// macs is a pool of reusable HMACs with this key, of type hash.Hash.
	macs sync.Pool
}

// mac replaces b by its HMAC.
func (k *signingKey) mac(b []byte) []byte {
	mac, _ := k.macs.Get().(hash.Hash)
	if mac == nil {
		mac = hmac.New(sha256.New, k.bytes[:])
	}
	mac.Write(b)
	b = mac.Sum(b[:0])
	mac.Reset()
	k.macs.Put(mac)
	return b
}

// deriveKey derives a signing key (AWS: "Derive a signing key").
func deriveKey(secret []byte, date, region, service string) *signingKey {
	start := append([]byte("AWS4"), secret...)
	defer clear(start)
	key := start
	for _, part := range [...]string{date, region, service, terminator} {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return &signingKey{bytes: [sha256.Size]byte(key)}
}

// buffers is a pool of buffers for building canonical requests. They contain session tokens, so
// they are cleared before they are returned.
var buffers = sync.Pool{New: func() any { b := make([]byte, 0, 2048); return &b }}

// maxPooled bounds the memory of one pooled buffer, in bytes.
const maxPooled = 64 << 10

// matches computes the signature of r and compares it with the one in s, in
// constant time.
func (s *Signature) matches(r *Request, key *signingKey) bool {
	buf := buffers.Get().(*[]byte)
	b, complete := s.appendCanonicalRequest((*buf)[:0], r)
	used := len(b)
	request := sha256.Sum256(b)
	b = s.appendStringToSign(b[:0], &request)
	used = max(used, len(b))
	b = key.mac(b)
	var want [2 * sha256.Size]byte
	hex.Encode(want[:], b)
	clear(b[:max(used, len(b))])
	*buf = b
	if cap(b) <= maxPooled {
		buffers.Put(buf)
	}
	equal := subtle.ConstantTimeCompare(want[:], []byte(s.signature)) == 1
	return complete && equal
}
