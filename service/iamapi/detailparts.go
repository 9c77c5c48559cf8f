package iamapi

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

// An identityPart has as many of an identity's inline policies and instance profiles as fit on one
// page of GetAccountAuthorizationDetails. Usually that is all of them. But the quota of inline
// policies does not count white space, and instance profiles have no quota, so that one role can take
// more than 100 MB. Such an identity is listed again on the next page, with its next part.
type identityPart struct {
	inline   []wire.PolicyDetail
	profiles []wire.InstanceProfile
	// end is appended to the identity's name in its cursor, and identifies the last item that was
	// listed. It is empty for the last part.
	end string
}

// The prefixes of identityPart.end. Names cannot contain spaces.
const (
	inInline   = " i"
	inProfiles = " p"
)

// identities is the source of an account's identities of one kind. It returns one part at a time,
// because each can be as large as a page.
func (d *details) identities(kind fsm.IdentityKind) source[detailEntry] {
	return func(after string, _ int) ([]detailEntry, bool) {
		name, _, _ := strings.Cut(after, " ")
		end := after[len(name):]
		i, ok := d.r.View.IdentityNamed(d.r.Principal.Account, kind, name)
		if end == "" || !ok {
			found, _ := all(d.r, kind)(name, 1)
			if len(found) == 0 {
				return nil, false
			}
			i, end = found[0], ""
		}
		return []detailEntry{{detail{identity: i}, d.partAfter(i, end)}}, true
	}
}

// partAfter returns the part that follows the one with that end; "" asks for the first part.
func (d *details) partAfter(i *fsm.Identity, end string) (part identityPart) {
	var budget service.PageLimit
	var more bool
	part.inline, end, more = d.inlineAfter(i, end, &budget)
	if !more && i.Kind == fsm.KindRole {
		part.profiles, end, more = d.profilesAfter(i, end, &budget)
	}
	if more {
		part.end = end
	}
	return part
}

// inlineAfter returns the inline policies that follow a part's end and fit on the page, and the new
// end. Their cursors are hashes of their names, because a group name and a policy name together can
// be too long for a marker.
func (d *details) inlineAfter(i *fsm.Identity, end string, budget *service.PageLimit) (out []wire.PolicyDetail, _ string, more bool) {
	cursors := map[string]int{}
	for n, p := range i.Inline {
		sum := sha256.Sum256([]byte(strings.ToLower(p.Name)))
		cursors[inInline+hex.EncodeToString(sum[:16])] = n
	}
	out = make([]wire.PolicyDetail, len(i.Inline)) // in the order in which they were added
	for _, cursor := range slices.Sorted(maps.Keys(cursors)) {
		if cursor <= end {
			continue
		}
		p := &i.Inline[cursors[cursor]]
		shown := wire.PolicyDetail{PolicyName: &p.Name, PolicyDocument: new(percentEncoded(text(d.r, p.Hash)))}
		fits := budget.Take(shown)
		if !fits {
			more = true
			break
		}
		out[cursors[cursor]], end = shown, cursor
	}
	return slices.DeleteFunc(out, func(p wire.PolicyDetail) bool { return p.PolicyName == nil }), end, more
}

// profilesAfter is inlineAfter for the instance profiles of a role.
func (d *details) profilesAfter(role *fsm.Identity, end string, budget *service.PageLimit) (out []wire.InstanceProfile, _ string, more bool) {
	out = []wire.InstanceProfile{} // included in the response even if it is empty
	name, ok := strings.CutPrefix(end, inProfiles)
	if !ok {
		name = ""
	}
	for {
		found, _ := profilesOf(d.r, role)(name, 1)
		if len(found) == 0 {
			return out, end, false
		}
		shown, err := shownProfile(d.r, found[0])
		if err != nil {
			d.err = err
		}
		fits := budget.Take(shown)
		if !fits {
			return out, end, true
		}
		name = profileKey(found[0])
		out, end = append(out, shown), inProfiles+name
	}
}
