package keycmd

import (
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A user is a principal who can use a key.
type user struct {
	Principal string `json:"principal"`
	// Actions are those that it may call directly. Through has the kinds of values that give it more.
	Actions []string `json:"actions"`
	Through []string `json:"through,omitempty"`
	// If has the condition keys that decide some of its calls.
	If []string `json:"if,omitempty"`

	everyUse bool
}

func (u user) String() string {
	var limits []string
	through := "through " + strings.Join(u.Through, " and ")
	switch {
	case len(u.Actions) == 0:
		limits = []string{through}
	case len(u.Through) > 0:
		limits = []string{actionWords(u.Actions) + ", and more " + through}
	case !u.everyUse:
		limits = []string{actionWords(u.Actions)}
	}
	if len(u.If) > 0 {
		limits = append(limits, "under conditions")
	}
	if len(limits) == 0 {
		return u.Principal
	}
	return u.Principal + " (" + strings.Join(limits, "; ") + ")"
}

// findUsers summarizes the uses by principal. It skips the values that can add nobody, because each question
// evaluates all of the account's principals.
func (d *details) findUsers(ctx context.Context) {
	onlyHolders := d.managedByAWS // its policy allows the whole account
	list, pending := d.splitUses(onlyHolders)
	found := rightsByPrincipal{}
	found.addUsers(list.all)
	for batch := 1; ; batch = min(2*batch, questionsAtOnce) {
		pending = slices.DeleteFunc(pending, func(u valueUse) bool { return !found.lacks(u.use) })
		next := pending[:min(len(pending), batch)]
		confirmed, err := d.confirmUses(ctx, next, onlyHolders)
		if len(next) == 0 || list.gap.failed(err) {
			break
		}
		found.addUsers(confirmed)
		pending = pending[len(next):]
	}
	mayOmit := slices.ContainsFunc(list.all, func(u use) bool { return u.unconfirmed && found.lacks(u) })
	d.Users = partialList[user]{Items: []user{}, gap: list.gapIf(mayOmit)}
	everyUse := slices.DeleteFunc(awstypes.UseActions(d.Usage, d.Spec.Asymmetric()), isLookup)
	for _, r := range found.sorted() {
		d.Users.Items = append(d.Users.Items, user{
			Principal: r.Principal, Actions: append([]string{}, r.direct...), Through: r.Through, If: r.conditions,
			everyUse: len(r.direct) == len(everyUse),
		})
	}
}

// addUsers records the principals of the confirmed uses. A lookup does not count as a use.
func (m rightsByPrincipal) addUsers(uses []use) {
	for _, u := range uses {
		if u.unconfirmed || isLookup(u.action) {
			continue
		}
		for _, who := range u.allowed {
			m.add(who, u)
		}
	}
}

// lacks reports whether a service's call has a principal whose recorded right does not cover it yet.
func (m rightsByPrincipal) lacks(u use) bool {
	for _, who := range u.allowed {
		if !m[who.Principal.ARN].covers(u) {
			return true
		}
	}
	return false
}
