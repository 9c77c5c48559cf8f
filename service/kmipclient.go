package service

import (
	"encoding/hex"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// kmipCredential precedes the fingerprint in the access key ID of a KMIP client. No access key has a
// colon in its ID, so a signed request cannot claim it.
const kmipCredential = "kmip:"

// KMIPCaller authenticates the peer of a KMIP connection by the SHA-256 hash of its public key. The
// principal is a session of the client's role that has the client's name. It reports false if the
// key is unknown or has expired, the role was deleted, or the account is closed; call Settle before
// responding then.
func (x *Scope) KMIPCaller(fingerprint [32]byte) (awstypes.Principal, *fsm.KMIPClient, bool) {
	return x.service.kmipCaller(x.view, fingerprint)
}

func (s *Service) kmipCaller(view *fsm.View, fingerprint [32]byte) (awstypes.Principal, *fsm.KMIPClient, bool) {
	client, cert, ok := view.KMIPClientByKey(fingerprint)
	if !ok || s.now().UnixMilli() >= cert.Expires || !accountActive(view, client.Account) {
		return awstypes.Principal{}, nil, false
	}
	role, ok := view.Identity(client.RoleID)
	if !ok {
		return awstypes.Principal{}, nil, false
	}
	return awstypes.Principal{
		Type: awstypes.PrincipalAssumedRole, Account: client.Account, AccessKeyID: kmipCredential + hex.EncodeToString(fingerprint[:]),
		UniqueID: role.ID + ":" + client.Name, ARN: awstypes.SessionARN(role.Account, role.Name, client.Name),
		RoleID: role.ID, RoleARN: role.ARN(), Session: &awstypes.Session{Issued: cert.Issued},
	}, client, true
}

// kmipFingerprint returns the fingerprint in the access key ID of a KMIP client.
func kmipFingerprint(accessKeyID string) (fingerprint [32]byte, ok bool) {
	digits, ok := strings.CutPrefix(accessKeyID, kmipCredential)
	if !ok || len(digits) != hex.EncodedLen(len(fingerprint)) {
		return fingerprint, false
	}
	_, err := hex.Decode(fingerprint[:], []byte(digits))
	return fingerprint, err == nil
}

// KMIPClient returns the calling KMIP client, or nil for other callers.
func (r *Request) KMIPClient() *fsm.KMIPClient {
	fingerprint, ok := kmipFingerprint(r.Principal.AccessKeyID)
	if !ok {
		return nil
	}
	client, _, _ := r.View.KMIPClientByKey(fingerprint)
	return client
}

// KMIPClientMayUse reports whether policies and grants could allow a KMS subcall of a client. Facts that
// only a real call has, such as its source address, count in the client's favor. The policies do not
// become preconditions, because those of a large group would not fit into a command.
func (r *Request) KMIPClientMayUse(c *fsm.KMIPClient, use KeyUse) (bool, error) {
	lookup := &Request{View: r.View.Snapshot().View(), lastUse: r.lastUse, service: r.service}
	role, ok := lookup.View.Identity(c.RoleID)
	if !ok {
		return false, nil
	}
	s := scenario{call: Call{Principal: callerOf(role, c.Name)}, now: r.Now, context: simulatedContext{anyCall: true}}
	outer := s.prepare(lookup, true)
	outer.arn.Service = "kmip"
	key, err := outer.decideOnKey(&use, use.Key)
	if isRefusal(err) {
		return false, nil
	}
	return key.out.Decision.Allowed, err
}
