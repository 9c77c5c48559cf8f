package keyshare

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// A page ends after pageCallers, pageFindings or pageTime, and with each key of a multi-Region set.
const (
	pageCallers  = service.WhoPrincipals
	pageFindings = 100
	pageTime     = 100 * time.Millisecond
)

// A checker compares the holders' access to one key with what a change was meant to leave.
type checker struct {
	*policy
	*change
	access *service.KeyAccess
	// related is set for the other keys of a multi-Region set, which the change has not touched.
	related  bool
	findings []admin.ShareFinding
}

func checkShares(ctx context.Context, r *service.Request, in *admin.CheckKeySharesRequest) (*admin.CheckKeySharesResponse, error) {
	if err := r.UseSlowPool(ctx); err != nil {
		return nil, err
	}
	p, err := openPolicy(r)
	if err != nil {
		return nil, err
	}
	intent, err := p.parseChange(&in.ChangeKeySharesRequest)
	if err != nil {
		return nil, err
	}
	listing := pagetoken.For("CheckKeyShares", p.key.ARN(), in.Who, intent.level, intent.remove)
	after, ok := listing.Position(in.Marker)
	keys := intent.keysFrom(r.View, p.key, after)
	if !ok || len(keys) == 0 {
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidMarker, Message: "The marker is not valid."}
	}
	c := &checker{policy: p, change: intent, access: r.KeyAccess(keys[0]), findings: []admin.ShareFinding{}}
	if keys[0].Region != p.key.Region {
		c.policy = readPolicy(r.View, keys[0])
		c.related = true
	}
	next, err := c.page(ctx, r, after)
	if err != nil {
		return nil, err
	}
	if next == "" && len(keys) > 1 {
		next = keys[1].Region + "/"
	}
	c.referToAdministrator(r)
	out := &admin.CheckKeySharesResponse{Findings: c.findings}
	out.Confirmed = !slices.ContainsFunc(c.findings, func(f admin.ShareFinding) bool { return !f.Note })
	if next != "" {
		out.NextMarker = *listing.Token(next)
	}
	return out, nil
}

// keysFrom returns the keys that remain to be checked after a position, by Region.
func (c *change) keysFrom(view *fsm.View, key *fsm.Key, position string) []*fsm.Key {
	keys := []*fsm.Key{key}
	if key.MultiRegion && len(c.ended(key)) > 0 {
		keys = view.Related(key)
	}
	region, _, _ := strings.Cut(position, "/")
	slices.SortFunc(keys, func(a, b *fsm.Key) int { return cmp.Compare(a.Region, b.Region) })
	return slices.DeleteFunc(keys, func(k *fsm.Key) bool { return k.Region < region })
}

// ended returns the actions that the holders should no longer have. After a removal they may still read
// the key's settings, as an auditor does.
func (c *change) ended(key *fsm.Key) []string {
	use := ownActions(key, admin.LevelUse)
	switch {
	case c.level == "":
		return slices.Concat(use, adminWrites, unsharedActions(key))
	case c.remove:
		return adminWrites
	case c.level == admin.LevelAdmin:
		return nil
	}
	return without(use, ownActions(key, c.level))
}

// page checks the callers after a position. It returns the position at which it has stopped, or "" at the end.
func (c *checker) page(ctx context.Context, r *service.Request, after string) (string, error) {
	if c.access == nil {
		c.reportUnchecked()
		return "", nil
	}
	grants, _ := c.view.ListGrants(c.key.Region, c.key.ID, "", math.MaxInt32)
	callers := c.callers(c.holders, grants)
	resumes := strings.HasPrefix(after, c.key.Region+"/")
	began := time.Now()
	checked := 0
	for _, who := range callers {
		if resumes && who.position <= after {
			continue
		}
		full := checked == pageCallers || len(c.findings) >= pageFindings || time.Since(began) > pageTime
		if full && checked > 0 {
			return after, nil
		}
		if err := cmp.Or(c.checkEnded(who), c.checkGiven(who)); err != nil {
			return "", err
		}
		c.view.ForgetReads()
		after = who.position
		checked++
	}
	c.reportEdited()
	c.addNotes(ctx, r, callers, grants)
	return "", nil
}

// byReason groups actions by the reason for their decisions, in the order in which they are added.
type byReason struct {
	reasons []reason
	actions map[reason][]string
}

func (b *byReason) add(why reason, action string) {
	if b.actions == nil {
		b.actions = map[reason][]string{}
	}
	if b.actions[why] == nil {
		b.reasons = append(b.reasons, why)
	}
	b.actions[why] = append(b.actions[why], action)
}

// checkEnded reports the access that a caller should have lost.
func (c *checker) checkEnded(who caller) error {
	var remaining byReason
	for _, action := range c.ended(c.key) {
		allowed, err := c.access.AllowedWithAnyTags(who.name, action)
		if err != nil {
			return err
		}
		if allowed != nil {
			remaining.add(c.whyAllowed(who, allowed), action)
		}
	}
	for _, why := range remaining.reasons {
		c.reportRemaining(who, why, remaining.actions[why])
	}
	return nil
}

// checkGiven reports the access that a caller should have gained.
func (c *checker) checkGiven(who caller) error {
	if c.remove || c.related || who.isNamedApart() {
		return nil
	}
	var denied byReason
	var conditions []string
	for _, action := range levelActions(c.key, c.level) {
		allowed, err := c.access.Allowed(who.name, action)
		if err != nil {
			return err
		}
		if allowed != nil {
			conditions = append(conditions, allowed.If...)
			continue
		}
		decision, err := c.access.Denial(who.name, action)
		if err != nil {
			return err
		}
		denied.add(c.whyDenied(decision), action)
	}
	for _, why := range denied.reasons {
		c.reportDenied(who, why, denied.actions[why])
	}
	if len(conditions) > 0 {
		c.note("conditional", "", "A Deny or a permissions boundary can refuse some calls by %s%s.", who.holder, c.dependingOn(conditions))
	}
	return nil
}
