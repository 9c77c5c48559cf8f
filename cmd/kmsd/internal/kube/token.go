package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

const (
	maxToken = 8 << 10 // bytes
	// keysLifetime is how long the API server's keys, or the failure to fetch them, are cached.
	keysLifetime = 5 * time.Second
	clockLeeway  = time.Minute
)

// algorithms are those with which Kubernetes signs tokens.
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.ES256, jose.ES384, jose.ES512}

// ErrToken is returned for a token that is not acceptable. The error never quotes the token.
var ErrToken = errors.New("the service account token is not valid")

// A Verifier verifies the projected tokens of one service account in the client's namespace.
//
// A TokenReview would need a cluster-wide permission. The verifier instead checks the signature
// with the API server's public keys, which every service account may read, and then that the
// token's pod still exists.
type Verifier struct {
	client            *Client
	account, audience string

	mu      sync.Mutex
	keys    jose.JSONWebKeySet // guarded by mu
	keysErr error              // guarded by mu
	fetched time.Time          // guarded by mu
}

// NewVerifier returns a verifier of the tokens that Kubernetes issues to account for audience.
func NewVerifier(c *Client, account, audience string) *Verifier {
	return &Verifier{client: c, account: account, audience: audience}
}

// An Identity is the pod to which a token is bound.
type Identity struct {
	Subject     string // system:serviceaccount:NAMESPACE:NAME
	Pod, PodUID string
}

type claims struct {
	jwt.Claims
	Kubernetes struct {
		Pod Metadata `json:"pod"`
	} `json:"kubernetes.io"`
}

// Verify returns the pod that a token identifies. An error other than ErrToken means that the
// API server could not be asked. After an error, the identity is set if the signature was valid.
func (v *Verifier) Verify(ctx context.Context, token string, now time.Time) (Identity, error) {
	c, err := v.signedClaims(ctx, token, now)
	if err != nil {
		return Identity{}, err
	}
	id := Identity{Subject: c.Subject, Pod: c.Kubernetes.Pod.Name, PodUID: c.Kubernetes.Pod.UID}
	if why := v.flaw(c, now); why != "" {
		return id, fmt.Errorf("%w: %s", ErrToken, why)
	}
	return id, v.checkPod(ctx, id)
}

func (v *Verifier) signedClaims(ctx context.Context, token string, now time.Time) (*claims, error) {
	if len(token) > maxToken {
		return nil, fmt.Errorf("%w: it is too long", ErrToken)
	}
	parsed, err := jwt.ParseSigned(token, algorithms)
	if err != nil {
		return nil, fmt.Errorf("%w: it is malformed", ErrToken)
	}
	keys, err := v.publicKeys(ctx, now)
	if err != nil {
		return nil, err
	}
	for _, key := range keys.Key(parsed.Headers[0].KeyID) {
		if c := new(claims); parsed.Claims(key, c) == nil {
			return c, nil
		}
	}
	return nil, fmt.Errorf("%w: this Kubernetes cluster has not signed it", ErrToken)
}

func (v *Verifier) publicKeys(ctx context.Context, now time.Time) (jose.JSONWebKeySet, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if now.Sub(v.fetched).Abs() >= keysLifetime {
		v.keys, v.fetched = jose.JSONWebKeySet{}, now
		v.keysErr = v.client.do(ctx, http.MethodGet, "/openid/v1/jwks", nil, &v.keys)
	}
	return v.keys, v.keysErr
}

// flaw returns the reason why signed claims are not acceptable, or "".
func (v *Verifier) flaw(c *claims, now time.Time) string {
	switch {
	case len(c.Audience) != 1 || c.Audience[0] != v.audience: // any other audience could replay it
		return "its audience must be only " + v.audience
	case c.Subject != "system:serviceaccount:"+v.client.namespace+":"+v.account:
		return "it belongs to another service account"
	case c.Expiry == nil || c.ValidateWithLeeway(jwt.Expected{Time: now}, clockLeeway) != nil:
		return "it has expired, or the clocks differ"
	case c.Kubernetes.Pod.Name == "" || c.Kubernetes.Pod.UID == "":
		return "it is not bound to a pod"
	}
	return ""
}

// checkPod makes a token worthless as soon as its pod is deleted.
func (v *Verifier) checkPod(ctx context.Context, id Identity) error {
	pod, err := v.client.pod(ctx, id.Pod)
	switch {
	case errors.Is(err, ErrForbidden):
		return fmt.Errorf("%w: the member may not read its pod", ErrToken)
	case err != nil && !errors.Is(err, ErrNotFound):
		return err
	case pod.UID != id.PodUID || pod.DeletionTimestamp != "":
		return fmt.Errorf("%w: its pod was deleted", ErrToken)
	}
	return nil
}
