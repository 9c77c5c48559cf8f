package accesscmd

import (
	"cmp"
	"context"

	"github.com/kmsd/kmsd/wire/admin"
)

const (
	sharedLabel    = "Shared key"
	unlistedShares = "shares of keys, which kmsd key show lists"
)

// heldShares are the shares of keys that name an identity itself, and so not those of a user's teams.
type heldShares struct {
	Shares []admin.HeldShare `json:"shares"`
	// NotListed is empty only if Shares is complete.
	NotListed string `json:"notListed"`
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
	if s.isDenied(ctx, "cloudtrail:LookupEvents", "*") {
		return held
	}
	in := admin.GetDepartureReportRequest{Identity: &id, Shares: new(true)}
	pages, err := s.reportPages(ctx, in)
	complete := err == nil
	for _, page := range pages {
		held.Shares = append(held.Shares, page.Shares...)
		complete = complete && len(page.NotChecked) == 0
	}
	switch {
	case complete:
		held.NotListed = ""
	case len(held.Shares) > 0:
		held.NotListed = "any other " + unlistedShares
	}
	return held
}

func (t *table) addShares(held heldShares) {
	for _, share := range held.Shares {
		label := sharedLabel
		if share.Level != admin.LevelUse {
			label += " (" + share.Level + ")"
		}
		t.add(label, share.Key)
	}
	if held.NotListed != "" {
		t.add("Not listed", held.NotListed)
	}
}
