package webidentity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// Provider is an OpenID Connect provider whose tokens an account trusts.
type Provider struct {
	Account string
	URL     string // without "https://"
	// ClientIDs are the audiences that tokens may be for.
	ClientIDs []string
	// Thumbprints are hexadecimal SHA-1 hashes of certificates. They allow a server whose
	// certificate no public CA has issued.
	Thumbprints []string
}

func (p *Provider) knows(clientID string) bool {
	return clientID != "" && slices.Contains(p.ClientIDs, clientID)
}

// issuer is the cache key for a provider's keys. Accounts never share an entry, because each
// account's thumbprints decide which server it trusts.
type issuer struct {
	Account string `json:"account"`
	URL     string `json:"url"` // with its scheme
	// Thumbprints are separated by spaces.
	Thumbprints string `json:"thumbprints"`
}

// Config configures a Verifier. Ask, Logger and Now are required.
type Config struct {
	// Ask sends a request to Source.Answer on the leader.
	Ask func(ctx context.Context, question []byte) (answer []byte, err error)
	// Files maps the URLs of providers that cannot be contacted, including "https://", to JWKS
	// files. A file is read again when its cached keys are more than a minute old.
	Files map[string]string
	// Plain allows issuers that use plain HTTP, on loopback addresses only.
	Plain  bool
	Logger *slog.Logger
	Now    func() time.Time
}

// Verifier verifies tokens with cached keys. It is safe for concurrent use.
type Verifier struct {
	cfg  Config
	sets *issuerCache[*keySet]
}

// keySet holds a provider's keys. It is immutable.
type keySet struct {
	keys    []jose.JSONWebKey
	skipped string // the keys of a file that were left out, and why
	fetched time.Time
	// stale is when the keys must be fetched again.
	stale time.Time
	// confirmed is when the leader last had no newer ones, or when the file was read.
	confirmed time.Time
	trust     Trust
	// failure is why the leader has no newer ones; nil if its last attempt has succeeded.
	failure *awstypes.Error
}

// needsRenewal reports whether the keys are stale, or whether the leader should be asked for newer
// ones: it may have fetched a set for another node that withdraws them. The leader is not asked
// just before the keys become stale, because that would delay the next request.
func (s *keySet) needsRenewal(now time.Time) bool {
	return !now.Before(s.stale) || now.Sub(s.confirmed) >= confirmEvery && s.stale.Sub(now) > askEvery
}

const (
	// confirmEvery is how long a node uses keys without asking the leader, however long the provider lets them
	// be cached.
	confirmEvery = 5 * time.Minute
	// askEvery is the minimum interval between a node's requests for one provider. The leader may
	// answer them from its cache.
	askEvery = 10 * time.Second
	// maxKeyAge is how long cached keys are used while their provider is unreachable.
	maxKeyAge = 24 * time.Hour
)

// NewVerifier returns a Verifier with an empty cache.
func NewVerifier(cfg Config) *Verifier {
	return &Verifier{cfg: cfg, sets: newIssuerCache[*keySet](askEvery, cfg.Now)}
}

// URL returns the issuer of a token as accounts name it. Errors: InvalidIdentityToken for one that is
// not reached by HTTPS.
func (v *Verifier) URL(t *Token) (string, error) {
	name, secure := url(t.Issuer)
	if !secure && !(v.cfg.Plain && strings.HasPrefix(t.Issuer, "http://")) {
		return "", invalid("Issuer must start with https://")
	}
	return name, nil
}

// ErrKeys is returned by Check when Refresh may bring the keys that are missing.
var ErrKeys = errors.New("webidentity: the provider's keys must be fetched first")

// Check returns the token's identity if the token is signed by p, currently valid, and issued for
// one of p's client IDs. p must be the provider of the token's issuer. Check never blocks. Errors:
// ErrKeys; InvalidIdentityToken, ExpiredTokenException and IDPCommunicationError for the caller.
func (v *Verifier) Check(t *Token, p *Provider) (*Identity, error) {
	now := v.cfg.Now()
	if err := t.checkTimes(now); err != nil {
		return nil, err
	}
	e, due := v.sets.peek(issuerOf(t, p))
	set := e.known
	if set == nil || now.Sub(set.fetched) > maxKeyAge {
		set = new(keySet)
	}
	key := find(set.keys, t)
	// A stale key may have been withdrawn. It is used during a renewal only if another attempt was
	// made recently, so that calls do not all wait for an unreachable provider.
	wait := due || e.renewal != nil && (key == nil || now.Sub(e.tried) >= fetchEvery)
	switch {
	case wait && (key == nil || set.needsRenewal(now)):
		return nil, ErrKeys
	case key == nil && e.err != nil:
		return nil, e.err
	case key == nil && e.known != nil && e.known.failure != nil:
		return nil, e.known.failure
	case key == nil:
		return nil, errNoKey
	}
	if _, err := t.signed.Verify(key); err != nil {
		return nil, errSignature
	}
	identity, err := t.identity(p)
	if err == nil {
		identity.Trust = set.trust
	}
	return identity, err
}

var errSignature = invalid("The web identity token provided could not be validated. See the AssumeRoleWithWebIdentity documentation for requirements.")

func issuerOf(t *Token, p *Provider) issuer {
	return issuer{p.Account, t.Issuer, strings.Join(p.Thumbprints, " ")}
}

// Refresh waits for an attempt to get the keys of the token's provider. Check then does not return
// ErrKeys for a while, whether or not the attempt succeeded. Refresh fails only with ctx's error.
func (v *Verifier) Refresh(ctx context.Context, t *Token, p *Provider) error {
	of := issuerOf(t, p)
	_, err := v.sets.renew(ctx, of, func(ctx context.Context) (*keySet, error) {
		if path := v.cfg.Files[of.URL]; path != "" {
			return v.read(of, path)
		}
		return v.ask(ctx, of, t)
	})
	return err
}

// read reads the keys of a provider from a file.
func (v *Verifier) read(of issuer, path string) (*keySet, error) {
	keys, skipped, err := readKeys(path)
	if err != nil {
		v.cfg.Logger.Error("the file with the keys of an OpenID Connect provider cannot be used", "provider", of.URL, "err", err)
		return nil, errNoKey
	}
	if last, _ := v.sets.peek(of); skipped != "" && (last.known == nil || skipped != last.known.skipped) {
		v.cfg.Logger.Warn(skippedMessage, "provider", of.URL, "file", path, "keys", skipped)
	}
	now := v.cfg.Now()
	return &keySet{keys: keys, skipped: skipped, fetched: now, stale: now.Add(time.Minute), confirmed: now}, nil
}

// ReadKeys reads a file of keys (ParseKeys).
func ReadKeys(path string) ([]jose.JSONWebKey, error) {
	keys, skipped, err := readKeys(path)
	if err == nil && len(keys) == 0 {
		err = fmt.Errorf("%s: %w", path, noUsableKey(skipped))
	}
	return keys, err
}

func readKeys(path string) (keys []jose.JSONWebKey, skipped string, err error) {
	const maxFile = 2 + 2*maxKeySet // the longest document in UTF-16, with its byte order mark
	data, err := bounded.ReadFile(path, maxFile)
	text := textfile.Decode(data)
	if bounded.IsTooLong(err) || len(text) > maxKeySet {
		return nil, "", fmt.Errorf("%s: %w", path, bounded.TooLongError{Limit: maxKeySet})
	}
	if err != nil {
		return nil, "", err
	}
	keys, skipped, err = parseKeys(text)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", path, err)
	}
	return keys, skipped, nil
}

// ask asks the leader for the keys that verify the token.
func (v *Verifier) ask(ctx context.Context, of issuer, t *Token) (*keySet, error) {
	e, _ := v.sets.peek(of)
	last := e.known
	cached := last != nil && v.cfg.Now().Before(last.stale) && find(last.keys, t) != nil
	text, err := json.Marshal(keysRequest{issuer: of, Cached: cached})
	if err != nil {
		return nil, err
	}
	reply, err := v.cfg.Ask(ctx, text)
	if err != nil {
		return nil, err
	}
	now := v.cfg.Now()
	set, err := parseKeysResponse(reply, now)
	if err != nil {
		return nil, err
	}
	// A re-elected leader may have an older set than ours, which must not bring withdrawn keys
	// back.
	if last != nil && set.fetched.Before(last.fetched) && !last.fetched.After(now) {
		kept := *last
		kept.confirmed, kept.failure = now, set.failure
		return &kept, nil
	}
	return set, nil
}

func parseKeysResponse(reply []byte, now time.Time) (*keySet, error) {
	var a keysResponse
	if err := json.Unmarshal(reply, &a); err != nil {
		return nil, err
	}
	keys, _, err := parseKeys(string(a.Keys))
	if err != nil {
		return nil, err
	}
	fetched := now.Add(-a.Age)
	trust := TrustStore
	if a.Pinned {
		trust = TrustThumbprint
	}
	return &keySet{keys: keys, fetched: fetched, stale: fetched.Add(a.Fresh), confirmed: now, trust: trust, failure: a.Failure}, nil
}
