package accesscmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/wire/admin"
)

const (
	searchAction   = "cloudtrail:LookupEvents"
	sharedLabel    = "Shared key"
	unlistedShares = "shares of keys, which kmsd key show lists"
)

// heldShares are the shares of keys that name an identity itself, and so not those of a user's teams.
type heldShares struct {
	Shares []admin.HeldShare `json:"shares"`
	// NotListed is empty only if Shares is complete.
	NotListed string `json:"notListed"`
	// notChecked has the server's reasons for a partial list.
	notChecked []string
}

// searchShares runs shares beside the command's other calls.
func (a *identity) searchShares(ctx context.Context) <-chan heldShares {
	result := make(chan heldShares, 1)
	id := cmp.Or(a.RoleId, a.UserId)
	go func() { result <- a.session.shares(ctx, id) }()
	return result
}

// shares searches the account's keys for a unique ID. A refused, partial or slow search does not fail the command.
func (s *session) shares(ctx context.Context, id string) heldShares {
	held := heldShares{Shares: []admin.HeldShare{}, NotListed: unlistedShares}
	ctx, cancel := context.WithTimeout(ctx, dependentsTimeout)
	defer cancel()
	if s.isDenied(ctx, searchAction, "*") {
		return held
	}
	in := admin.GetDepartureReportRequest{Identity: &id, Shares: new(true)}
	pages, err := s.reportPages(ctx, in)
	for _, page := range pages {
		held.Shares = append(held.Shares, page.Shares...)
		held.notChecked = append(held.notChecked, page.NotChecked...)
	}
	switch {
	case err == nil && len(held.notChecked) == 0:
		held.NotListed = ""
	case len(held.Shares) > 0:
		held.NotListed = "any other " + unlistedShares
	}
	return held
}

// shareRows returns the last rows of a show command. A terminal gets the keys sorted by name, and the reasons why
// some are missing.
func (s *session) shareRows(ctx context.Context, held heldShares) (t table) {
	for _, share := range held.Shares {
		label := sharedLabel
		if share.Level != admin.LevelUse {
			label += " (" + share.Level + ")"
		}
		t.add(label, share.Key)
	}
	if s.std.OnTerminal() {
		s.std.ShowNames(ctx, s.Client, t, 1)
		slices.SortStableFunc(t, func(a, b []string) int { return strings.Compare(a[1], b[1]) })
	}
	if held.NotListed == "" {
		return t
	}
	t.add("Not listed", held.NotListed)
	if s.std.OnTerminal() {
		t.add("Reason", s.whyNotListed(ctx, held)...)
	}
	return t
}

// whyNotListed names the permissions that the caller lacks for the search, or else gives the server's reasons.
func (s *session) whyNotListed(ctx context.Context, held heldShares) []string {
	lacking := slices.DeleteFunc([]string{searchAction, "kms:ListKeys"}, func(action string) bool { return !s.isDenied(ctx, action, "*") })
	if len(lacking) > 0 {
		return []string{"You lack " + strings.Join(lacking, " and ") + "."}
	}
	return slices.Compact(slices.Sorted(slices.Values(held.notChecked)))
}
