package signon

import (
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

// DefaultGroupsClaim is the claim that lists a person's groups, unless the stored settings name another.
const DefaultGroupsClaim = "groups"

// Active returns the settings that a node publishes, or nil. fixed is from its console.* settings, and
// wins unless it is nil. Stored settings for the same provider supply what console.* cannot express.
func Active(view *fsm.View, fixed *admin.SignOn) *admin.SignOn {
	stored := storedIn(view)
	if fixed == nil {
		return stored
	}
	active := *fixed
	active.CLIClientID = fixed.ClientID
	active.GroupsClaim = DefaultGroupsClaim
	if stored != nil && stored.ProviderARN() == fixed.ProviderARN() {
		active.GroupsClaim = stored.GroupsClaim
		if stored.CLIClientID != stored.ClientID {
			active.CLIClientID = stored.CLIClientID
		}
	}
	return &active
}

func storedIn(view *fsm.View) *admin.SignOn {
	s := view.SignOn()
	if s == nil {
		return nil
	}
	return &admin.SignOn{
		AccountID: s.Account, Issuer: s.Issuer, ClientID: s.Client, CLIClientID: s.CLIClient,
		GroupsClaim: s.GroupsClaim, Scopes: s.Scopes, Origins: s.Origins,
	}
}
