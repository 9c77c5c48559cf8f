package logincmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// String tells a person who was refused what the token says about them. The cluster does not say what a team lacks,
// and a repeated login would reuse the browser's session at the provider, so it always says how to add a factor.
func (t *idToken) String() string {
	groups := cmp.Or(t.groupsProblem(), fmt.Sprintf("the groups %q", t.groups))
	return fmt.Sprintf("Your ID token has the subject %q and %s.\nIt has %s and %s. A team can require a value there, such as amr=mfa for a second factor.\n"+
		"To sign in afresh, sign out at the identity provider in your browser, then log in again and use the factor.",
		t.claim("sub"), groups, t.describe("amr"), t.describe("acr"))
}

// maxShownClaim is how many characters of a claim describe prints.
const maxShownClaim = 200

// describe quotes a claim of any type, or says that the token lacks it.
func (t *idToken) describe(name string) string {
	claim := findClaim(t.claims, name)
	if claim == nil {
		return "no " + name
	}
	encoded, _ := json.Marshal(claim) // it was decoded from JSON
	text := []rune(safetext.Line(string(encoded)))
	if len(text) > maxShownClaim {
		text = append(text[:maxShownClaim], '…')
	}
	return "the " + name + " " + string(text)
}

// groupsProblem says why no team can admit the token by a group. It is empty if one can.
func (t *idToken) groupsProblem() string {
	verified := fmt.Sprint(t.claims["email_verified"]) == "true" // some providers send a string
	overage := t.claims["hasgroups"] == true || findClaim(t.claims, "_claim_names."+t.groupsClaim) != nil
	claim := findClaim(t.claims, t.groupsClaim)
	list, isList := claim.([]any)
	switch {
	case strings.EqualFold(t.groupsClaim, "email") && claim != nil && !verified:
		return fmt.Sprintf("the unverified address %q: it counts only if the identity provider sends email_verified as true", t.claim("email"))
	case len(t.groups) > 0:
		return ""
	case claim == nil && overage:
		return "no groups, because you are in too many (overage): the identity provider must send only those assigned to this application"
	case claim == nil:
		return fmt.Sprintf("no claim %q: the identity provider must put your groups there", t.groupsClaim)
	case isList && len(list) == 0:
		return fmt.Sprintf("an empty claim %q: the identity provider must put your groups there", t.groupsClaim)
	}
	return fmt.Sprintf("a claim %q that is not one list of strings: the identity provider must send your groups in that form", t.groupsClaim)
}

// findClaim returns a claim by its name in a policy, where case does not matter and a dot can select an
// object's member.
func findClaim(claims map[string]any, name string) any {
	for key, value := range claims {
		if strings.EqualFold(key, name) {
			return value
		}
		members, _ := value.(map[string]any)
		member, nested := strings.CutPrefix(strings.ToLower(name), strings.ToLower(key)+".")
		if !nested {
			continue
		}
		if found := findClaim(members, member); found != nil {
			return found
		}
	}
	return nil
}
