package awstypes

import (
	"strconv"
	"strings"
)

// PrincipalType is the kind of a caller, as CloudTrail's userIdentity.type
// names it.
type PrincipalType string

// The kinds of callers.
const (
	PrincipalRoot        PrincipalType = "Root"
	PrincipalUser        PrincipalType = "IAMUser"
	PrincipalAssumedRole PrincipalType = "AssumedRole"
	// PrincipalFederated is a federated user, whose session an IAM user or root user created (AWS
	// STS: GetFederationToken).
	PrincipalFederated PrincipalType = "FederatedUser"
	// PrincipalWebIdentity is a caller authenticated by an OpenID Connect provider who has no
	// session yet.
	PrincipalWebIdentity PrincipalType = "WebIdentityUser"
	// PrincipalSAML is a caller authenticated by a SAML provider who has no session yet.
	PrincipalSAML PrincipalType = "SAMLUser"
	// PrincipalService is a service that uses keys on behalf of an account.
	PrincipalService PrincipalType = "AWSService"
	// PrincipalLocalOperator is a caller on a node's admin socket without credentials. CloudTrail
	// has no such type.
	PrincipalLocalOperator PrincipalType = "LocalOperator"
	// PrincipalKeyStore is AWS KMS using kmsd as an external key store (XKS). It can call no other
	// API. CloudTrail has no such type.
	PrincipalKeyStore PrincipalType = "KeyStore"
)

// Principal is an authenticated caller. It is a value: nothing in it changes
// after authentication.
type Principal struct {
	Type    PrincipalType
	Account string // 12 digits
	// UniqueID is CloudTrail's principalId: the account ID for a root user, AIDA… for a user,
	// AROA…:<session> for a role session, <account>:<name> for a federated user, and the uid for
	// a local operator.
	UniqueID string
	// ARN identifies the root user, user or session. For a service it is the service principal, and
	// for a local operator it is empty.
	ARN         string
	AccessKeyID string // the credential that signed the call; empty for a local operator
	// RoleID and RoleARN are the unique ID and the ARN of the role that a session has
	// assumed; empty otherwise.
	RoleID, RoleARN string
	// Session is set for temporary credentials.
	Session *Session
	// Web is set for a caller authenticated by an identity provider, and for the role session that
	// such a caller obtained.
	Web *WebIdentity
	// Person is set for such a caller too, and for every role session whose chain began with such a
	// caller or with an IAM user.
	Person *Person
	// Service is set for a session of a service role. Its KMS calls are made as the service, with
	// Type PrincipalService. All other calls are made as the session.
	Service *Service
}

// IsExternalIdentity reports whether the caller is authenticated only by an OIDC token or a SAML
// assertion, and has no AWS credentials.
func (p *Principal) IsExternalIdentity() bool {
	return p.Type == PrincipalWebIdentity || p.Type == PrincipalSAML
}

// Name is the last part of the principal's ARN: the user name, the session name or "root".
func (p *Principal) Name() string {
	return p.ARN[strings.LastIndexAny(p.ARN, "/:")+1:]
}

// PolicyARN is the ARN that policy conditions see. For a role session it is the role's ARN (AWS:
// aws:PrincipalArn).
func (p *Principal) PolicyARN() string {
	if p.RoleARN != "" {
		return p.RoleARN
	}
	return p.ARN
}

// BoundName is the name under which stored policies and grants refer to the principal. It is the
// unique ID, except for a federated user, who has no record in the state and is named by ARN.
func (p *Principal) BoundName() string {
	if p.Type == PrincipalFederated {
		return p.ARN
	}
	return p.UniqueID
}

// RootPrincipal returns the root user of an account, authenticated by the
// access key.
func RootPrincipal(account, accessKeyID string) Principal {
	return Principal{
		Type:        PrincipalRoot,
		Account:     account,
		UniqueID:    account,
		ARN:         RootARN(account),
		AccessKeyID: accessKeyID,
	}
}

// LocalOperator returns the caller at a node's admin socket, whose process runs
// under the uid. The account is empty until the state is known.
func LocalOperator(uid uint32) Principal {
	return Principal{Type: PrincipalLocalOperator, UniqueID: strconv.FormatUint(uint64(uid), 10)}
}

// RootARN is the ARN of an account's root user, which as a policy's principal
// stands for the whole account.
func RootARN(account string) string { return "arn:aws:iam::" + account + ":root" }

// Source says where a call came from, as CloudTrail records it.
type Source struct {
	IP        string
	UserAgent string
	Referer   string
	Host      string // the Host header as received
	// TLSVersion and TLSCipher are empty for plain HTTP.
	TLSVersion string // "TLSv1.3"
	// TLSCipher is the cipher suite and the key exchange group, separated by a space:
	// "TLS_AES_128_GCM_SHA256 X25519MLKEM768". They share a field because nodes of f8cddcc2
	// reject forwarded calls with unknown fields.
	TLSCipher string
}
