package keyshare

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/wire/admin"
)

// A shape is one of the statements that shares have. Each level has one that lists principals, and one that
// lists the groups of teams' local members.
type shape struct {
	level   string
	members bool
}

// The shapes are permanent. They have no white space, so that a removal never makes a policy longer.
const (
	principalsFormat = `{"Sid":%q,"Effect":"Allow","Principal":{"AWS":%s},"Action":%s,"Resource":"*"}`
	membersFormat    = `{"Sid":%q,"Effect":"Allow","Principal":{"AWS":"*"},"Action":%s,"Resource":"*",` +
		`"Condition":{"StringEquals":{"kms:CallerAccount":%q},"ForAnyValue:StringEquals":{"kmsd:PrincipalGroupIds":%s}}}`
)

var groupsCondition = policytext.Condition("ForAnyValue:StringEquals", "kmsd:PrincipalGroupIds")

func (s shape) sid() string {
	sid := "KmsdShare" + capitalized(s.level)
	if s.members {
		sid += "Members"
	}
	return sid
}

func shapeOf(sid string) (shape, bool) {
	name, members := strings.CutSuffix(strings.TrimPrefix(sid, "KmsdShare"), "Members")
	s := shape{strings.ToLower(name), members}
	return s, slices.Contains(allLevels, s.level) && s.sid() == sid
}

// IsShare reports whether a statement has the Sid of a share.
func IsShare(s policytext.Statement) bool {
	_, ok := shapeOf(s.Sid)
	return ok
}

// LevelsHeld returns the levels at which a key is shared with any of some unique IDs. It also reports whether an
// edited share names one of them, whose level is unknown.
func LevelsHeld(view *fsm.View, key *fsm.Key, ids []string) (levels []string, edited bool) {
	text, _ := view.PolicyText(key.PolicyHash)
	if !slices.ContainsFunc(ids, func(id string) bool { return strings.Contains(text, id) }) {
		return nil, false // most policies need no parsing
	}
	for _, s := range readPolicy(view, key).statements {
		switch {
		case !slices.ContainsFunc(s.holders, func(id string) bool { return slices.Contains(ids, id) }):
		case s.edited:
			edited = true
		default:
			levels = append(levels, s.level)
		}
	}
	slices.Sort(levels)
	return slices.Compact(levels), edited // a team is in two statements
}

// WithoutShares returns the statements of a key's policy that are no shares. An edited share is among them.
func WithoutShares(view *fsm.View, key *fsm.Key) (others []policytext.Statement) {
	for _, s := range readPolicy(view, key).statements {
		if !s.isShare() {
			others = append(others, s.Statement)
		}
	}
	return others
}

// Admitted returns the groups to whose members a statement is limited, or else its principals.
func Admitted(s policytext.Statement) []string {
	if groups := s.Sets[groupsCondition]; groups != nil && slices.Contains(s.Sets[policytext.Principals], "*") {
		return groups
	}
	return s.Sets[policytext.Principals]
}

// render returns the statement, or "" if it has no holders.
func (s shape) render(key *fsm.Key, holders []string) string {
	list, _ := json.Marshal(holders) // strings can always be encoded
	actions, _ := json.Marshal(levelActions(key, s.level))
	switch {
	case len(holders) == 0:
		return ""
	case s.members:
		return fmt.Sprintf(membersFormat, s.sid(), actions, key.Account, list)
	}
	return fmt.Sprintf(principalsFormat, s.sid(), list, actions)
}

// A policy is a key's stored policy, which names users and roles by their unique IDs.
type policy struct {
	directory
	key        *fsm.Key
	text       string
	statements []statement
}

// A statement has a shape and holders only if it has the Sid of a share.
type statement struct {
	policytext.Statement
	shape
	holders []string
	// edited is set if the rest is not what this package writes.
	edited bool
}

func (s statement) isShare() bool { return s.level != "" && !s.edited }

func readPolicy(view *fsm.View, key *fsm.Key) *policy {
	p := &policy{directory: directory{view, key.Account}, key: key}
	p.text, _ = view.PolicyText(key.PolicyHash)
	for _, parsed := range policytext.Statements(p.text) {
		s := recognize(key, parsed)
		if !s.members && slices.ContainsFunc(s.holders, func(id string) bool { return !p.canHold(id, s.level) }) {
			s.edited = true
		}
		p.statements = append(p.statements, s)
	}
	return p
}

// recognize compares a statement with the shape that its Sid names.
func recognize(key *fsm.Key, parsed policytext.Statement) statement {
	shape, ok := shapeOf(parsed.Sid)
	if !ok {
		return statement{Statement: parsed}
	}
	s := statement{Statement: parsed, shape: shape, holders: parsed.Sets[policytext.Principals]}
	if shape.members {
		s.holders = parsed.Sets[groupsCondition]
	}
	s.edited = !parsed.Equal(policytext.Parse(shape.render(key, s.holders)))
	return s
}

// canHold reports whether a change could have added a principal, which may have been deleted since.
func (p *policy) canHold(principal, level string) bool {
	if account, _ := iam.GranteeARN(principal); account != "" {
		return account != p.account && level != admin.LevelAdmin
	}
	if i, ok := p.view.Identity(principal); ok {
		return i.Account == p.account
	}
	isSession := strings.Contains(principal, ":")
	return iam.IsUniqueID(principal) && !isSession
}

// isHandwritten reports whether the policy has more than shares and the default statement.
func (p *policy) isHandwritten() bool {
	standard := policytext.Statements(iam.DefaultKeyPolicy(p.account))[0]
	return slices.ContainsFunc(p.statements, func(s statement) bool { return !s.isShare() && !s.Equal(standard) })
}

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
