package signon

import (
	"cmp"
	"context"
	"encoding/json"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/service/auditquery"
	"github.com/kmsd/kmsd/wire/admin"
)

// These keep the subjects small enough for a marker.
const (
	maxSubjects     = 50
	maxSubjectBytes = 32 << 10
	maxClients      = 8
)

// These are the steps of a search. The index knows session names only as they were spelled, and reading
// all sign-ins of a busy cluster would take too long.
const (
	stepVerified = iota // subjects and verified addresses, in the whole log
	stepAnyCase         // all sign-ins, as far back as one page reaches
	stepSpelled         // the known spellings of the session names, in the rest of the log
	stepsDone
)

// signIns searches the audit log for the subjects that a name can mean. Its exported fields are the marker.
type signIns struct {
	Step int
	// To is the latest second that remains for the step, or 0 at its beginning.
	To    int64
	Found []admin.PersonMatch
	// These say what the search has left out.
	AnyCaseSince    int64
	Hidden, TooMany bool

	r         *service.Request
	name      string
	records   inventory.Records
	maySearch func(region string) bool
	// sessionNames begins with the one that the name would give a session. The others are those of verified matches.
	sessionNames []string
}

func newSignIns(r *service.Request, name string, records inventory.Records) *signIns {
	return &signIns{r: r, name: name, records: records, maySearch: r.Permission("cloudtrail", "LookupEvents").ByRegion()}
}

// advance searches at most one page for each step.
func (s *signIns) advance(ctx context.Context, verifiedOnly bool) (done bool, err error) {
	defer s.trim()
	for s.Step >= stepVerified && s.Step < stepsDone {
		s.learnSessionNames()
		since, err := s.records.Scan(ctx, s.query(), s.add)
		if err != nil {
			return false, err
		}
		s.To = max(0, since-1)
		reachedBeginning := s.To == 0
		switch {
		case s.Step == stepAnyCase && !reachedBeginning:
			s.AnyCaseSince = since
		case !reachedBeginning:
			return false, nil
		case s.Step == stepAnyCase, verifiedOnly:
			return true, nil
		}
		s.Step++
	}
	return true, nil
}

func (s *signIns) learnSessionNames() {
	s.sessionNames = []string{awstypes.SessionNameFor(s.name)}
	for _, found := range s.Found {
		if found.Match == admin.MatchSubject {
			s.sessionNames = append(s.sessionNames, awstypes.SessionNameFor(knownAs(found)))
		}
	}
}

func (s *signIns) query() *search.Query {
	q := &search.Query{To: s.To}
	auditquery.Require(q, search.Account, s.r.Principal.Account)
	auditquery.Require(q, search.EventName, "AssumeRoleWithWebIdentity", "AssumeRoleWithSAML")
	switch s.Step {
	case stepVerified:
		auditquery.Require(q, search.Principal, s.name, search.EmailValue(s.name), strings.ToUpper(s.name))
	case stepSpelled:
		spellings := append([]string{strings.ToLower(s.sessionNames[0])}, s.sessionNames...)
		for _, found := range s.Found {
			spellings = append(spellings, found.SessionName)
		}
		slices.Sort(spellings)
		auditquery.Require(q, search.ResourceName, slices.Compact(spellings)...)
	}
	return q
}

func (s *signIns) add(e *search.Event) {
	p := &e.Caller.Person
	if p.Subject == nil {
		return
	}
	if !s.maySearch(string(e.Region)) {
		s.Hidden = true
		return
	}
	var opened struct {
		Audience        string
		AssumedRoleUser struct{ ARN string }
	}
	_ = json.Unmarshal(e.Response, &opened) // a refused sign-in has neither
	seen := admin.PersonMatch{Issuer: e.PersonIssuer(), Subject: string(p.Subject), Email: string(p.Email), LastSignIn: time.Unix(e.Time, 0).UTC()}
	if arn := opened.AssumedRoleUser.ARN; arn != "" {
		seen.SessionName = path.Base(arn)
	}
	seen.Match = s.match(&seen)
	if seen.Match != "" {
		s.merge(seen, opened.Audience)
	}
}

// match returns how a sign-in matches the name, or "".
func (s *signIns) match(seen *admin.PersonMatch) string {
	named := func(name string) bool { return strings.EqualFold(seen.SessionName, name) }
	hasAddress := func(name string) bool { return search.EmailValue(seen.Email) == search.EmailValue(name) }
	sharesLocalPart := strings.EqualFold(localPart(knownAs(*seen)), localPart(s.name))
	switch {
	case seen.Subject == s.name:
		return admin.MatchSubject
	case hasAddress(s.name):
		return admin.MatchVerified
	case seen.SessionName != "" && named(s.sessionNames[0]):
		return admin.MatchUnverified
	case strings.EqualFold(seen.Subject, s.name):
		return admin.MatchSimilar
	case seen.SessionName == "":
		return ""
	case sharesLocalPart, slices.ContainsFunc(s.sessionNames, named), slices.ContainsFunc(s.sessionNames, hasAddress):
		return admin.MatchSimilar
	}
	return ""
}

// merge adds a sign-in to those of its subject. Of too many subjects, it drops the least certain.
func (s *signIns) merge(seen admin.PersonMatch, client string) {
	i := slices.IndexFunc(s.Found, func(m admin.PersonMatch) bool { return m.Subject == seen.Subject && sameIssuer(m.Issuer, seen.Issuer) })
	if i < 0 {
		i = len(s.Found)
		s.Found = append(s.Found, seen)
	}
	m := &s.Found[i]
	if byCertainty(seen, *m) < 0 {
		m.Match = seen.Match
		m.LastSignIn = seen.LastSignIn
		m.Email = cmp.Or(seen.Email, m.Email)
		m.SessionName = cmp.Or(seen.SessionName, m.SessionName)
	}
	m.SessionName = cmp.Or(m.SessionName, seen.SessionName)
	if client != "" && len(m.Clients) < maxClients && !slices.Contains(m.Clients, client) {
		m.Clients = append(m.Clients, client)
	}
	slices.SortStableFunc(s.Found, byCertainty)
	s.keep(maxSubjects)
}

// trim drops the subjects that do not fit into a marker.
func (s *signIns) trim() {
	size := 0
	for i, found := range s.Found {
		encoded, _ := json.Marshal(found) // its fields always encode
		size += len(encoded)
		if size > maxSubjectBytes {
			s.keep(i)
			return
		}
	}
}

func (s *signIns) keep(count int) {
	if len(s.Found) > count {
		s.Found = s.Found[:count]
		s.TooMany = true
	}
}
