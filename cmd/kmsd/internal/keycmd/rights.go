package keycmd

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/wire/admin"
)

// A right lists actions that one principal may perform on a key.
type right struct {
	Principal string   `json:"principal"`
	Actions   []string `json:"actions"`
	// Through names the kinds of values, such as secrets, for which it has an action only through their service.
	Through []string `json:"through,omitempty"`

	direct, conditions []string
}

func (r right) String() string {
	text := actionWords(r.Actions)
	if len(r.Through) > 0 {
		text += "; through " + strings.Join(r.Through, " and ")
	}
	return r.Principal + " (" + text + ")"
}

// covers reports whether the right already includes a service's call, directly or through that service.
func (r right) covers(u use) bool {
	return slices.Contains(r.direct, u.action) || slices.Contains(r.Through, u.route.kind)
}

type rightsByPrincipal map[string]right

// add records that a principal is allowed a use. The direct uses must be added first.
func (m rightsByPrincipal) add(who admin.AllowedPrincipal, u use) {
	r := m[who.Principal.ARN]
	r.Principal = who.Principal.ARN
	r.Actions = addSorted(r.Actions, u.action)
	r.conditions = addSorted(r.conditions, who.If...)
	if u.route == nil {
		r.direct = addSorted(r.direct, u.action)
	} else if !r.covers(u) {
		r.Through = addSorted(r.Through, u.route.kind)
	}
	m[r.Principal] = r
}

func (m rightsByPrincipal) sorted() []right {
	byName := func(a, b right) int { return cmp.Compare(a.Principal, b.Principal) }
	return append([]right{}, slices.SortedFunc(maps.Values(m), byName)...)
}

func addSorted(list []string, items ...string) []string {
	return slices.Compact(slices.Sorted(slices.Values(append(list, items...))))
}

// actionWords lists the kinds of some actions. It mentions lookups only if there is nothing else.
func actionWords(actions []string) string {
	var words []string
	for _, action := range actions {
		if !isLookup(action) {
			words = addSorted(words, actionWord(action))
		}
	}
	return cmp.Or(strings.Join(words, ", "), strings.ReplaceAll(strings.Join(actions, ", "), "kms:", ""))
}

// actionWord returns an action's kind, in the words of kmsd key share --only where it has one.
func actionWord(action string) string {
	switch name := strings.TrimPrefix(action, "kms:"); {
	case name == "ReEncryptFrom":
		return "decrypt"
	case name == "ReEncryptTo", strings.HasPrefix(name, "GenerateDataKey"):
		return "encrypt"
	case name == "GenerateMac":
		return "sign"
	case name == "VerifyMac":
		return "verify"
	case name == "DeriveSharedSecret":
		return "agree on keys"
	default:
		return strings.ToLower(name)
	}
}

func isLookup(action string) bool { return action == "kms:DescribeKey" || action == "kms:GetPublicKey" }
