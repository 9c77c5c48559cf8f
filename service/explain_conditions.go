package service

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// simulatedContext holds the condition keys of a simulated call.
type simulatedContext struct {
	given   map[string][]string
	context map[string]string // the encryption context
	absent  map[string]bool
	// anyCall is set if the question is about all possible calls. Values that only a real call has
	// are then unknown instead of absent. hopeful is iam.Request.Optimistic.
	anyCall, hopeful bool
	unknown          map[string]bool
	// observed is set if the caller's source and session are those of a real call.
	observed bool
	// override, if set, takes precedence over the state for the keys that are not given.
	override overrideFunc
	// keyPolicy, if set, replaces the key's policy.
	keyPolicy *iam.Policy
	// resourcePolicy, if set, replaces the policy of a secret or a parameter.
	resourcePolicy *iam.Policy
	// expensive is set once an evaluation has become slow work (Request.Await).
	expensive bool
}

// An overrideFunc returns the values of a condition key, or iam.Unknowable if they are unknown. ok is
// false if the key has its usual values.
type overrideFunc func(c *conditions, name string) (values []string, ok bool)

// isHopeful returns hopeful. It is false for real calls, whose simulatedContext is nil.
func (h *simulatedContext) isHopeful() bool { return h != nil && h.hopeful }

// grantOperationsKey is the condition key with the operations of a new grant.
const grantOperationsKey = "kms:grantoperations"

// grantQuery describes the grant that would allow the simulated call. For CreateGrant, the
// question's condition keys describe the new grant.
func (h *simulatedContext) grantQuery(operation string) fsm.GrantQuery {
	q := fsm.GrantQuery{Operations: awstypes.GrantOperation(operation), Context: ContextPairs(h.context), Whole: true}
	kind := q.Operations
	if kind == awstypes.GrantCreateGrant {
		for _, name := range h.given[grantOperationsKey] {
			q.Operations |= awstypes.GrantOperation(name)
		}
	}
	if h.hopeful && len(h.context) == 0 {
		q.AnyContext, q.AnySource = true, true
		return q
	}
	switch kind {
	case awstypes.GrantDescribeKey:
		q.AnyContext = true
	case awstypes.GrantCreateGrant:
		q.Whole = slices.Equal(h.given["kms:grantconstrainttype"], []string{"EncryptionContextEquals"})
		if source := h.given["kms:grantconstraintsourcearn"]; len(source) == 1 {
			q.Source = source[0]
		}
	}
	return q
}

// realCallKeys are condition keys that only a real call has. Deriving them from the state would
// give wrong values.
var realCallKeys = map[string]bool{"aws:securetransport": true, "aws:tokenissuetime": true}

// claims returns the given condition keys that represent a token's claims. They take the same path
// as real claims, so keys that belong to another provider fail closed.
func (h *simulatedContext) claims(web *awstypes.WebIdentity) func(key string) []string {
	return func(key string) []string {
		if !isClaim(web, key) {
			return nil
		}
		return h.given[key]
	}
}

// isClaim reports whether a condition key belongs to the caller's OpenID Connect provider. web may
// be nil.
func isClaim(web *awstypes.WebIdentity, key string) bool {
	if web == nil || web.IsSAML() || awstypes.IsServicePrefix(web.URL()) {
		return false
	}
	_, ok := web.Key(key)
	return ok
}

func (h *simulatedContext) values(c *conditions, name string) ([]string, bool) {
	values, given := h.given[name]
	if !given && h.override != nil {
		if values, ok := h.override(c, name); ok {
			return h.note(name, values)
		}
	}
	if !given && (h.observed || !realCallKeys[name]) || given && isClaim(c.r.Principal.Web, name) {
		values = c.values(name)
	}
	if h.anyCall && iam.IsDefault(values) {
		values = nil // a real call can send another value
	}
	if len(values) == 0 {
		h.absent[name] = true
		if h.anyCall && !given && c.possibleInRealCall(name) {
			h.unknown[name] = true
			return iam.Unknowable, true
		}
	}
	return values, len(values) > 0
}

// SessionNameUnknown tells the policy engine whether a role stands for sessions of any name. The engine asks only if the
// name matters, so a condition that treats all of the role's sessions alike is still decided.
func (c *conditions) SessionNameUnknown() bool {
	const name = "aws:userid"
	h := c.r.simulated
	if h == nil || !h.anyCall {
		return false
	}
	if _, given := h.given[name]; given {
		return false
	}
	h.unknown[name] = true
	return true
}

// note records whether an overridden condition key is absent or unknown.
func (h *simulatedContext) note(name string, values []string) ([]string, bool) {
	switch {
	case len(values) == 0:
		h.absent[name] = true
	case &values[0] == &iam.Unknowable[0]:
		h.unknown[name] = true
	}
	return values, len(values) > 0
}

// possibleInRealCall reports whether a condition key that has no value in the state could have one
// in a real call by the principal.
func (c *conditions) possibleInRealCall(name string) bool {
	if c.r.Principal.Web != nil {
		if _, ok := c.r.Principal.Web.Key(name); ok {
			return true
		}
	}
	if c.r.Principal.Type == awstypes.PrincipalKeyStore {
		return slices.Contains([]string{"aws:sourceip", "aws:useragent", "aws:referer", "aws:securetransport"}, name)
	}
	if name == appShareFlag {
		return c.changesKeyPolicy()
	}
	service, rest, _ := strings.Cut(name, ":")
	if tag, _, ok := strings.Cut(rest, "/"); ok && service == "aws" {
		return tag == "requesttag" || tag == "principaltag" && c.r.Principal.Session != nil
	}
	switch service {
	case "aws":
		perCall := []string{"sourceip", "useragent", "referer", "securetransport", "tokenissuetime", "tagkeys", "sourcearn", "sourceaccount"}
		return slices.Contains(perCall, rest) || rest == "sourceidentity" && c.r.Principal.Session != nil
	case "kms":
		return !strings.HasPrefix(rest, "key") && !strings.HasPrefix(rest, "customermasterkey") && !strings.HasPrefix(rest, "multiregion") &&
			!slices.Contains([]string{"viaservice", "calleraccount", "resourcealiases", "trailingdayswithoutkeyusage"}, rest)
	}
	if c.typ != nil && c.policyKind() == KindResource && service == c.service() {
		return !strings.HasPrefix(rest, "resourcetag/")
	}
	return service == "sts" || name == "iam:policyarn"
}
