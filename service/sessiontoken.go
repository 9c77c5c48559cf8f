package service

import (
	"bytes"
	"encoding/base64"
	"errors"
	"slices"

	"github.com/fxamacker/cbor/v2"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// tokenPurpose is the purpose under which session tokens are sealed. The access key ID is used as
// the name.
const tokenPurpose = "kmsd/session-token/v1"

// scopedPurpose replaces tokenPurpose for scoped-down sessions. A build before 850a1a29, which does not
// know Token.Scopes, therefore rejects such tokens instead of ignoring their scopes.
const scopedPurpose = "kmsd/scoped-session-token/v1"

// Token is the content of a session token. Nothing else about a session is stored (AWS STS:
// "Temporary security credentials"). It is sealed under the keyring, so only the cluster's nodes
// can open it.
type Token struct {
	AccessKeyID string                 `cbor:"1,keyasint"` // ASIA…
	Secret      string                 `cbor:"2,keyasint"`
	Type        awstypes.PrincipalType `cbor:"3,keyasint"`
	Account     string                 `cbor:"4,keyasint"`
	// Subject is the unique ID of the role or user, or the account ID of a root user. For a
	// federated user it identifies the issuer of the session.
	Subject string `cbor:"5,keyasint"`
	// Name is the name of a role session or of a federated user.
	Name    string `cbor:"6,keyasint,omitempty"`
	Issued  int64  `cbor:"7,keyasint"` // milliseconds since 1970
	Expires int64  `cbor:"8,keyasint"` // milliseconds since 1970
	// By is the long-term access key that requested the session. The session is valid only while
	// that key is active. It is empty for role sessions.
	By             string                `cbor:"9,keyasint,omitempty"`
	Policies       []string              `cbor:"10,keyasint,omitempty"`
	PolicyARNs     []string              `cbor:"11,keyasint,omitempty"`
	Tags           []awstypes.SessionTag `cbor:"12,keyasint,omitempty"`
	SourceIdentity string                `cbor:"13,keyasint,omitempty"`
	// Epoch is fsm.Cluster.SessionEpoch. A restore or a revocation of all sessions changes it.
	Epoch uint64 `cbor:"14,keyasint,omitempty"`
	// TimeRepaired is fsm.Cluster.TimeRepaired when the token was issued.
	TimeRepaired int64 `cbor:"21,keyasint,omitempty"`
	// From lists the other accounts whose principals assumed roles in the chain that led to this
	// session. The session becomes invalid when any of them is closed.
	From []string `cbor:"15,keyasint,omitempty"`
	// Scopes is awstypes.Session.Scopes.
	Scopes []string `cbor:"16,keyasint,omitempty"`
	// Web is the OIDC or SAML identity that assumed the role, or nil for other sessions.
	Web *awstypes.WebIdentity `cbor:"20,keyasint,omitempty"`
	// Console is awstypes.Session.Console.
	Console bool `cbor:"18,keyasint,omitempty"`
	// StandsIn is set if the session has the rights of the access key By, instead of those of
	// temporary credentials.
	StandsIn bool `cbor:"19,keyasint,omitempty"`
	// Stale is awstypes.Session.Stale.
	Stale bool `cbor:"22,keyasint,omitempty"`
	// Person is awstypes.Principal.Person.
	Person *awstypes.Person `cbor:"23,keyasint,omitempty"`
	// LiftedBlock is the Serial of the person's last block before the sign-in, or 0.
	LiftedBlock uint64 `cbor:"24,keyasint,omitempty"`
	// Padding extends the token to the requested size.
	Padding []byte `cbor:"17,keyasint,omitempty"`
}

// MaxToken limits an encoded session token, in bytes. It is enough for a session policy and all
// other fields at their maximum sizes.
const MaxToken = 64 << 10

// Sealer seals secrets under the keyring.
type Sealer interface {
	Seal(purpose, id string, plaintext []byte) ([]byte, error)
}

// Seal encrypts and encodes the token for the client.
func (t *Token) Seal(keyring Sealer) (awstypes.SessionToken, error) {
	purpose := tokenPurpose
	if len(t.Scopes) > 0 {
		purpose = scopedPurpose
	}
	sealed, err := t.sealAs(keyring, purpose, t.AccessKeyID)
	return awstypes.SessionToken(base64.StdEncoding.EncodeToString(sealed)), err
}

func (t *Token) sealAs(keyring Sealer, purpose, name string) ([]byte, error) {
	var buf bytes.Buffer
	if err := tokenEncoder.NewEncoder(&buf).Encode(t); err != nil {
		return nil, err
	}
	defer clear(buf.Bytes())
	return keyring.Seal(purpose, name, buf.Bytes())
}

var (
	tokenEncoder = func() cbor.EncMode {
		mode, err := cbor.CoreDetEncOptions().EncMode()
		if err != nil {
			panic("kmsd: CBOR options: " + err.Error())
		}
		return mode
	}()
	errToken = errors.New("kmsd: no session token of this access key")
)

// openToken opens the token of an access key.
func (s *Service) openToken(accessKeyID string, token awstypes.SessionToken) (*Token, error) {
	if len(token) == 0 || len(token) > MaxToken {
		return nil, errToken
	}
	sealed, err := base64.StdEncoding.Strict().DecodeString(string(token))
	if err != nil {
		return nil, errToken
	}
	plain, err := s.keys.Open(tokenPurpose, accessKeyID, sealed)
	if err != nil {
		plain, err = s.keys.Open(scopedPurpose, accessKeyID, sealed)
	}
	if err != nil {
		return nil, errToken
	}
	defer clear(plain)
	t := new(Token)
	if err := forwardDecoder.Unmarshal(plain, t); err != nil || t.AccessKeyID != accessKeyID {
		return nil, errToken
	}
	return t, nil
}

// Token returns a decrypted copy of the call's session token, which the caller may modify and seal.
func (r *Request) Token() (*Token, error) {
	return r.service.openToken(r.Principal.AccessKeyID, r.SessionToken)
}

// isFromRepairedTime reports whether the token was issued at a time that a repair has since undone. It
// would otherwise become valid when that time arrives, and escape a revocation by aws:TokenIssueTime.
func (t *Token) isFromRepairedTime(meta *fsm.Cluster) bool {
	return t.TimeRepaired != meta.TimeRepaired && t.Issued > meta.TimeRepaired
}

// principal returns the principal that the token authenticates, and reports whether the token is valid.
func (t *Token) principal(view *fsm.View) (awstypes.Principal, bool) {
	p, valid := t.holder(view)
	return p, valid && !t.hasLeft(view, p.Person)
}

// holder is like principal, but ignores whether the person has left. It requires that the accounts, the role
// or user, and the access key that requested the token still exist, and that the epoch has not changed since.
func (t *Token) holder(view *fsm.View) (awstypes.Principal, bool) {
	if meta := view.Meta(); meta == nil || !meta.AcceptsSession(t.Epoch, t.Issued) || t.isFromRepairedTime(meta) {
		return awstypes.Principal{}, false
	}
	p := awstypes.Principal{Type: t.Type, Account: t.Account, AccessKeyID: t.AccessKeyID, UniqueID: t.Subject}
	p.Session = &awstypes.Session{
		Issued: t.Issued, Policies: t.Policies, PolicyARNs: t.PolicyARNs, Tags: t.Tags,
		SourceIdentity: t.SourceIdentity, From: t.From, Scopes: t.Scopes, Console: t.Console, Stale: t.Stale,
	}
	if t.StandsIn {
		p.Session.StandsFor = t.By
	}
	if t.By != "" {
		key, by, ok := accessKeyOwner(view, t.By)
		if key == nil {
			by = t.formerKeyOwner(view)
		}
		ok = ok && by.UniqueID == t.Subject
		if t.Type == awstypes.PrincipalFederated {
			p.UniqueID, p.ARN = t.Account+":"+t.Name, awstypes.FederatedARN(t.Account, t.Name)
			p.Session.IssuerID, p.Session.IssuerARN = by.UniqueID, by.ARN
			return p, ok
		}
		p.ARN = by.ARN
		return p, ok && by.Type == t.Type
	}
	role, ok := view.Identity(t.Subject)
	if !ok || t.Type != awstypes.PrincipalAssumedRole {
		return awstypes.Principal{}, false
	}
	p.RoleID, p.RoleARN, p.Web = role.ID, role.ARN(), t.Web
	p.Person = t.person()
	p.UniqueID, p.ARN = role.ID+":"+t.Name, awstypes.SessionARN(role.Account, role.Name, t.Name)
	ended := !accountActive(view, t.Account) || slices.ContainsFunc(t.From, func(account string) bool { return !accountActive(view, account) })
	return p, resolveService(view, role, &p) && !ended
}
