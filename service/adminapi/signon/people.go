package signon

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// lookupsPerSecond limits FindPerson for an account, on each node.
const lookupsPerSecond = 10

func (a *api) findPersonOp() *service.Operation {
	return service.Op[admin.FindPersonRequest, admin.FindPersonResponse]{
		Identity: "cloudtrail:LookupEvents", Rate: lookupsPerSecond, Searches: true,
		Params: func(in *admin.FindPersonRequest, p *audit.Params) { p.String("name", in.Name) },
		Read:   a.findPerson,
	}.Serve(admin.FindPerson)
}

func (a *api) findPerson(ctx context.Context, r *service.Request, in *admin.FindPersonRequest) (*admin.FindPersonResponse, error) {
	markers := pagetoken.For("FindPerson", r.Principal.Account, in.Name)
	search := newSignIns(r, in.Name, a.records)
	if !markers.Unmarshal(in.Marker, search) || len(search.Found) > maxSubjects {
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidMarker, Message: "The marker is damaged, or belongs to another search."}
	}
	done, err := search.advance(ctx, in.VerifiedOnly)
	if err != nil {
		return nil, fmt.Errorf("%w: searching for sign-ins: %w", awstypes.ErrUnavailable, err)
	}
	out := &admin.FindPersonResponse{NotSearched: search.notSearched()}
	if !done {
		out.NextMarker = markers.Marshal(search)
	}
	subjects := search.Found
	if r.May("kmsd:ListBlockedSubjects", "*") {
		markBlocked(r, subjects)
	} else if len(subjects) > 1 {
		out.NotSearched = append(out.NotSearched, "Which of these subjects are already blocked, because you lack kmsd:ListBlockedSubjects.")
	}
	out.Issuer = a.choose(r, in, subjects)
	clients, complete := a.clientsOf(r, out.Issuer)
	if !complete {
		out.NotSearched = append(out.NotSearched, "Other clients of the provider, through which access may continue, because you lack iam:GetOpenIDConnectProvider.")
	}
	out.Warnings = otherClients(clients, out.Issuer, subjects)
	out.Matches = append(findUsers(r, in.Name, subjects), subjects...)
	return out, nil
}

// findUsers returns the user that has the name, and those named after it or after a chosen subject.
func findUsers(r *service.Request, name string, subjects []admin.PersonMatch) []admin.PersonMatch {
	users := []admin.PersonMatch{}
	add := func(match, name string) {
		user, ok := r.View.IdentityNamed(r.Principal.Account, fsm.KindUser, name)
		isListed := func(m admin.PersonMatch) bool { return m.User == user.ID }
		if ok && !slices.ContainsFunc(users, isListed) && r.May("iam:GetUser", user.ARN()) {
			users = append(users, admin.PersonMatch{Match: match, User: user.ID, ARN: user.ARN()})
		}
	}
	add(admin.MatchUser, name)
	add(admin.MatchSimilar, localPart(name))
	for _, s := range subjects {
		if s.Chosen {
			add(admin.MatchSimilar, knownAs(s))
			add(admin.MatchSimilar, localPart(knownAs(s)))
		}
	}
	return users
}

// knownAs returns the best name that a subject has, verified or not.
func knownAs(s admin.PersonMatch) string { return cmp.Or(s.Email, s.SessionName) }

func localPart(address string) string {
	local, _, _ := strings.Cut(address, "@")
	return local
}

func markBlocked(r *service.Request, subjects []admin.PersonMatch) {
	for i, s := range subjects {
		block, ok := r.View.SubjectBlock(r.Principal.Account, s.Issuer, s.Subject)
		subjects[i].Blocked = ok && !block.Lifted
	}
}

// choose marks the subjects that a block of the name means, and returns their issuer, if there is one.
// An address that only one issuer knows needs no other choice.
func (a *api) choose(r *service.Request, in *admin.FindPersonRequest, subjects []admin.PersonMatch) (issuer string) {
	isAddress := !in.Exact && strings.Contains(in.Name, "@")
	var meant []*admin.PersonMatch
	for i, s := range subjects {
		if s.Match == admin.MatchSubject || (isAddress && s.Match == admin.MatchVerified) {
			meant = append(meant, &subjects[i])
		}
	}
	issuer, _ = a.issuerOrDefault(r, in.Issuer) // without one, nobody is chosen
	hasOtherIssuer := func(s *admin.PersonMatch) bool { return !sameIssuer(s.Issuer, meant[0].Issuer) }
	if isAddress && in.Issuer == "" && len(meant) > 0 && !slices.ContainsFunc(meant, hasOtherIssuer) {
		issuer = meant[0].Issuer
	}
	for _, s := range meant {
		s.Chosen = sameIssuer(s.Issuer, issuer)
	}
	return issuer
}

func sameIssuer(a, b string) bool { return awstypes.IssuerKey(a) == awstypes.IssuerKey(b) }

// otherClients warns if the person may have a subject for another client, which no block covers.
func otherClients(clients []string, issuer string, subjects []admin.PersonMatch) []string {
	if len(clients) < 2 {
		return nil
	}
	for _, s := range subjects {
		isChosenNamesake := func(other admin.PersonMatch) bool {
			return other.Chosen && strings.EqualFold(knownAs(other), knownAs(s))
		}
		if s.Chosen || (s.Blocked && sameIssuer(s.Issuer, issuer) && slices.ContainsFunc(subjects, isChosenNamesake)) {
			clients = slices.DeleteFunc(clients, func(client string) bool { return slices.Contains(s.Clients, client) })
		}
	}
	if len(clients) == 0 {
		return nil
	}
	return []string{"Access may continue through the client " + strings.Join(clients, " or ") + ", with which no blocked subject of theirs has signed in. " +
		"A provider with pairwise subjects, such as Entra ID, gives a person another subject for each client. " +
		"Disable the person at the provider, and then repeat the block to find any new subject."}
}

// clientsOf returns the clients through which an issuer's people sign in. complete is false if the caller
// may not read the provider.
func (a *api) clientsOf(r *service.Request, issuer string) (clients []string, complete bool) {
	active := Active(r.View, a.fixed)
	isSignOn := active != nil && active.AccountID == r.Principal.Account && sameIssuer(active.Issuer, issuer)
	if isSignOn {
		clients = active.Audiences()
	}
	for _, p := range r.View.OpenIDProviders(r.Principal.Account) {
		if !sameIssuer(p.URL, issuer) {
			continue
		}
		if !r.May("iam:GetOpenIDConnectProvider", p.ARN()) {
			return clients, false
		}
		if !isSignOn {
			return slices.Clone(p.ClientIDs), true
		}
		clients = addClientsOfRoles(clients, r.View, p)
	}
	return clients, true
}

// addClientsOfRoles adds the provider's clients that a role's trust policy admits. Applications' roles
// do not count, because their clients are those of CI jobs.
func addClientsOfRoles(clients []string, view *fsm.View, p *fsm.OpenIDProvider) []string {
	roles, _ := view.Identities(p.Account, fsm.KindRole, "", math.MaxInt32)
	for _, role := range roles {
		trust, _ := view.PolicyText(role.Trust)
		if role.Path == awstypes.AppPath || !strings.Contains(trust, p.ARN()) {
			continue
		}
		isNamed := func(client string) bool { return strings.Contains(trust, strconv.Quote(client)) }
		admitsAll := !slices.ContainsFunc(p.ClientIDs, isNamed)
		for _, client := range p.ClientIDs {
			if !slices.Contains(clients, client) && (admitsAll || isNamed(client)) {
				clients = append(clients, client)
			}
		}
	}
	return clients
}

func (s *signIns) notSearched() (sentences []string) {
	if s.Hidden {
		sentences = append(sentences, "Sign-ins in Regions in which you lack cloudtrail:LookupEvents.")
	}
	if s.TooMany {
		sentences = append(sentences, "Further subjects, because too many have this name. Use kmsd audit search --principal.")
	}
	if s.AnyCaseSince != 0 {
		sentences = append(sentences, "Similar names, and those with other capitals, before "+time.Unix(s.AnyCaseSince, 0).UTC().Format(time.RFC3339)+
			". To find those, spell the whole address as the provider does.")
	}
	isGap := func(m admin.MissingRecords) bool { return m.From != nil || m.To == nil } // the others have expired
	if slices.ContainsFunc(s.records.Missing(s.r.View, 0, 0), isGap) {
		sentences = append(sentences, "Sign-ins on other nodes, some of whose records this node lacks. Repeat this when all nodes run.")
	}
	return sentences
}

// byCertainty orders subjects by their kind of match, and then the latest first.
func byCertainty(a, b admin.PersonMatch) int {
	order := []string{admin.MatchSubject, admin.MatchVerified, admin.MatchUnverified, admin.MatchSimilar}
	return cmp.Or(cmp.Compare(slices.Index(order, a.Match), slices.Index(order, b.Match)), b.LastSignIn.Compare(a.LastSignIn))
}
