package service

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// subject returns the caller with all policies that apply to it in the request's View. The result
// is cached in the request.
func (s *Service) subject(r *Request) (*iam.Subject, error) {
	if r.subject.Principal != nil {
		return &r.subject, nil
	}
	subject := iam.Subject{Principal: &r.Principal}
	if id := policyHolder(&r.Principal); id != "" {
		identity, ok := r.View.Identity(id)
		if !ok {
			return nil, errUnrecognized // deleted after the call was signed
		}
		if err := s.attach(r.View, &subject, identity); err != nil {
			return nil, err
		}
		r.tags = identity.Tags
	}
	if r.Principal.Session != nil {
		if err := s.attachSession(r.View, &subject, r.Principal.Session); err != nil {
			return nil, err
		}
	}
	if r.Principal.Type == awstypes.PrincipalFederated {
		attachFederated(&subject)
	}
	r.subject = subject
	return &r.subject, nil
}

// policyHolder returns the unique ID of the user or role whose identity policies apply to a
// principal. It is empty for root users, and for federated users whose issuer is unknown or a root
// user.
func policyHolder(p *awstypes.Principal) string {
	switch p.Type {
	case awstypes.PrincipalUser:
		return p.UniqueID
	case awstypes.PrincipalAssumedRole, awstypes.PrincipalService:
		return p.RoleID
	case awstypes.PrincipalFederated:
		if p.Session.IssuerID != p.Account {
			return p.Session.IssuerID
		}
	}
	return ""
}

// accessKeyFlag lets a policy withhold a right from all sessions, including those of the console.
const accessKeyFlag = "kmsd:signedbyaccesskey"

// signedByAccessKey returns the value of accessKeyFlag for an action on a resource. There is none for a session,
// or for a call that a service makes on a user's behalf.
func (r *Request) signedByAccessKey(resource string) []string {
	p := &r.Principal
	hasAccessKeys := p.Type == awstypes.PrincipalUser || p.Type == awstypes.PrincipalRoot
	if !hasAccessKeys || p.Session != nil || p.AccessKeyID == "" || r.parent != nil {
		return nil
	}
	// An invited user's policy names the user by an ARN, which can pass to someone else after a rename.
	if isPersonARN(resource) && resource != p.ARN {
		return nil
	}
	return []string{"true"}
}

// isPersonARN reports whether a resource is a user below awstypes.PeoplePath.
func isPersonARN(resource string) bool {
	arn, _ := awstypes.ParseARN(resource)
	name, isBelow := strings.CutPrefix(arn.Resource, "user"+awstypes.PeoplePath)
	return arn.Service == iamService && isBelow && name != ""
}

// groupIDsKey lets a key policy name the local members of a team.
const groupIDsKey = "kmsd:principalgroupids"

// groupIDs returns the groups of an IAM user. A federated user must not get those of its issuer: a statement
// for the principal "*" would bypass its session policies.
func (r *Request) groupIDs() []string {
	if r.Principal.Type != awstypes.PrincipalUser {
		return nil
	}
	user, ok := r.View.Identity(r.Principal.UniqueID)
	if !ok {
		return nil
	}
	return user.Groups
}

// attachFederated completes a federated user's policies. A session created by a root user may do
// everything that its session policies allow. A session without session policies may do only what
// resource policies allow (AWS STS: GetFederationToken).
func attachFederated(subject *iam.Subject) {
	if p := subject.Principal; p.Session.IssuerID == p.Account {
		all, ok := iam.AWSManaged(iam.AWSManagedPrefix + "AdministratorAccess")
		if !ok {
			panic("kmsd: there is no policy AdministratorAccess")
		}
		subject.Identity = []iam.Attached{{Policy: all.Policy, Name: "root user"}}
	}
	if len(subject.Session) == 0 {
		subject.Session = []iam.Attached{{Policy: new(iam.Policy), Name: sessionPolicy}}
	}
}

// attach adds the policies of an identity and of its groups, and its boundary.
func (s *Service) attach(view *fsm.View, subject *iam.Subject, identity *fsm.Identity) error {
	if err := s.attachDirect(view, subject, identity); err != nil {
		return err
	}
	for _, id := range identity.Groups {
		group, ok := view.Identity(id)
		if !ok {
			panic("kmsd: a user in a group that does not exist")
		}
		if err := s.attachDirect(view, subject, group); err != nil {
			return err
		}
	}
	if identity.Boundary == "" {
		return nil
	}
	boundary, err := s.managed(view, identity.Boundary)
	subject.Boundary = iam.Attached{Policy: boundary, Name: identity.Boundary}
	return err
}

// attachSession adds the session's policies. Their texts are in the token. If a policy that
// the session names by its ARN was deleted, the session has no rights.
func (s *Service) attachSession(view *fsm.View, subject *iam.Subject, session *awstypes.Session) error {
	for _, text := range session.Policies {
		p, err := s.policyFromText(view, text, policyKey{sha256.Sum256([]byte(text)), iam.SessionPolicy})
		if err != nil {
			return err
		}
		subject.Session = append(subject.Session, iam.Attached{Policy: p, Name: sessionPolicy})
	}
	for _, text := range session.Scopes {
		p, err := s.policyFromText(view, text, policyKey{sha256.Sum256([]byte(text)), iam.SessionPolicy})
		if err != nil {
			return err
		}
		subject.Scopes = append(subject.Scopes, iam.Attached{Policy: p, Name: "scope down policy"})
	}
	for _, arn := range session.PolicyARNs {
		p, err := s.managed(view, arn)
		switch {
		case errors.Is(err, errNoManagedPolicy):
			p = new(iam.Policy)
		case err != nil:
			return err
		}
		subject.Session = append(subject.Session, iam.Attached{Policy: p, Name: arn})
	}
	return nil
}

func (s *Service) attachDirect(view *fsm.View, subject *iam.Subject, identity *fsm.Identity) error {
	for _, inline := range identity.Inline {
		p, err := s.policy(view, inline.Hash, iam.IdentityPolicy)
		if err != nil {
			return err
		}
		subject.Identity = append(subject.Identity, iam.Attached{Policy: p, Name: identity.ARN() + " " + inline.Name})
	}
	for _, arn := range identity.Attached {
		p, err := s.managed(view, arn)
		if err != nil {
			return err
		}
		subject.Identity = append(subject.Identity, iam.Attached{Policy: p, Name: arn})
	}
	return nil
}

var errNoManagedPolicy = errors.New("the managed policy does not exist")

// managed returns the default version of a managed policy, or errNoManagedPolicy. That error never
// occurs for a policy that is attached to a user, group or role.
func (s *Service) managed(view *fsm.View, arn string) (*iam.Policy, error) {
	if p, ok := iam.AWSManaged(arn); ok {
		return p.Policy, nil
	}
	record, ok := view.ManagedPolicy(arn)
	if !ok {
		return nil, fmt.Errorf("%w: %s", errNoManagedPolicy, arn)
	}
	version, _ := record.Version(record.Default)
	return s.policy(view, version.Hash, iam.IdentityPolicy)
}
