package signon

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// blocksPerPage keeps a page below 1 MiB, even if JSON escapes every character.
const blocksPerPage = 100

// blockOps are authorized by each account's own policies, and affect only that account.
func (a *api) blockOps() []*service.Operation {
	return []*service.Operation{
		service.Op[admin.BlockSubjectRequest, admin.BlockedSubject]{
			Identity: "kmsd:BlockSubject", Since: fsm.VersionPeople,
			Params: func(in *admin.BlockSubjectRequest, p *audit.Params) {
				subjectParams(in.Issuer, in.Subject, p)
				p.Bool("force", in.Force)
			},
			Write: a.blockSubject,
		}.Serve(admin.BlockSubject),
		service.Op[admin.UnblockSubjectRequest, admin.UnblockSubjectResponse]{
			Identity: "kmsd:UnblockSubject", Since: fsm.VersionPeople,
			Params: func(in *admin.UnblockSubjectRequest, p *audit.Params) { subjectParams(in.Issuer, in.Subject, p) },
			Write:  a.unblockSubject, Repeat: emptyResponse[admin.UnblockSubjectResponse],
		}.Serve(admin.UnblockSubject),
		service.Op[admin.ListBlockedSubjectsRequest, admin.ListBlockedSubjectsResponse]{
			Identity: "kmsd:ListBlockedSubjects", Since: fsm.VersionPeople,
			Params: func(in *admin.ListBlockedSubjectsRequest, p *audit.Params) { p.OptString("marker", in.Marker) },
			Read:   listBlockedSubjects,
		}.Serve(admin.ListBlockedSubjects),
	}
}

func subjectParams(issuer, subject string, p *audit.Params) {
	if issuer != "" {
		p.String("issuer", issuer)
	}
	p.String("subject", subject)
}

// issuersOf returns the issuers of the caller's account, as awstypes.Person names them.
func issuersOf(r *service.Request) (issuers []string) {
	for _, p := range r.View.OpenIDProviders(r.Principal.Account) {
		issuers = append(issuers, "https://"+p.URL)
	}
	for _, p := range r.View.SAMLProviders(r.Principal.Account) {
		issuers = append(issuers, p.ARN())
	}
	return issuers
}

// issuerOrDefault returns the issuer that a call means.
func (a *api) issuerOrDefault(r *service.Request, issuer string) (string, error) {
	arn, _ := awstypes.ParseARN(issuer)
	if name, ok := strings.CutPrefix(arn.Resource, "oidc-provider/"); ok { // sessions name such a provider by its URL
		if arn.Account != r.Principal.Account {
			return "", invalid("Only the provider's own account can block its subjects.")
		}
		return "https://" + name, nil
	}
	if issuer != "" {
		return issuer, nil
	}
	if active := Active(r.View, a.fixed); active != nil && active.AccountID == r.Principal.Account {
		return active.Issuer, nil
	}
	if issuers := issuersOf(r); len(issuers) == 1 {
		return issuers[0], nil
	}
	return "", invalid("Name the issuer, because the account has no identity provider, or more than one.")
}

func (a *api) blockSubject(_ context.Context, r *service.Request, in *admin.BlockSubjectRequest) (fsm.Args, *admin.BlockedSubject, error) {
	issuer, err := a.issuerOrDefault(r, in.Issuer)
	if err != nil {
		return nil, nil, err
	}
	account := r.Principal.Account
	isIssuer := func(other string) bool { return sameIssuer(other, issuer) }
	if !in.Force && !slices.ContainsFunc(issuersOf(r), isIssuer) {
		return nil, nil, &awstypes.Error{
			Code: awstypes.CodeNotFound, Message: "The account has no identity provider " + issuer + ". If it was deleted, force the block.",
		}
	}
	if own := r.Principal.Person; own != nil && own.Account == account && isIssuer(own.Issuer) && own.Subject == in.Subject {
		return nil, nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "You cannot block your own subject. Ask another administrator."}
	}
	block, ok := r.View.SubjectBlock(account, issuer, in.Subject)
	if !ok || block.Lifted {
		block = &fsm.SubjectBlock{Issuer: issuer, Subject: in.Subject, Email: in.Email, Created: r.Now}
	}
	r.Record.ResponseElements.String("issuer", issuer)
	return fsm.BlockSubject{Account: account, Issuer: issuer, Subject: in.Subject, Email: in.Email}, new(shown(block)), nil
}

func shown(b *fsm.SubjectBlock) admin.BlockedSubject {
	return admin.BlockedSubject{Issuer: b.Issuer, Subject: b.Subject, Email: b.Email, Blocked: time.UnixMilli(b.Created).UTC()}
}

func (a *api) unblockSubject(_ context.Context, r *service.Request, in *admin.UnblockSubjectRequest) (fsm.Args, *admin.UnblockSubjectResponse, error) {
	issuer, err := a.issuerOrDefault(r, in.Issuer)
	if err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.String("issuer", issuer)
	return fsm.UnblockSubject{Account: r.Principal.Account, Issuer: issuer, Subject: in.Subject}, &admin.UnblockSubjectResponse{}, nil
}

func listBlockedSubjects(_ context.Context, r *service.Request, in *admin.ListBlockedSubjectsRequest) (*admin.ListBlockedSubjectsResponse, error) {
	after := ""
	if in.Marker != nil {
		after = *in.Marker
	}
	blocks, more := r.View.SubjectBlocks(r.Principal.Account, after, blocksPerPage)
	out := &admin.ListBlockedSubjectsResponse{Subjects: []admin.BlockedSubject{}}
	for _, b := range blocks {
		if !b.Lifted {
			out.Subjects = append(out.Subjects, shown(b))
		}
	}
	if more {
		out.NextMarker = blocks[len(blocks)-1].ID()
	}
	return out, nil
}
