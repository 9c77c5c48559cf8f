package accesscmd

import (
	"context"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

type userDetails struct {
	summary
	Admin   bool     `json:"admin"`
	Auditor bool     `json:"auditor"`
	Teams   []string `json:"teams"`
	// Additions are the policies and groups that the user got by other means.
	Additions  []string    `json:"additions"`
	AccessKeys []accessKey `json:"accessKeys,omitempty"`
	// Status is "invited" or "expired" until the user has accepted an invitation.
	Status string `json:"status,omitempty"`
}

// userDetails sorts a user's groups and policies into teams, levels and other additions.
func (a *identity) userDetails(held []string) userDetails {
	d := userDetails{summary: a.summary(), Teams: []string{}, Additions: []string{}}
	for _, addition := range held {
		switch team, isTeam := a.session.teamOfGroup(addition); {
		case isTeam:
			d.Teams = append(d.Teams, team)
		case addition == adminPolicy:
			d.Admin = true
		case addition == auditorPolicy:
			d.Auditor = true
		default:
			d.Additions = append(d.Additions, addition)
		}
	}
	return d
}

// readUser reads a user's teams and rights.
func (a *identity) readUser(ctx context.Context) (userDetails, error) {
	held, err := a.additions(ctx)
	hasPersonPolicy := slices.Contains(held, inlinePolicy+personPolicyName) && a.hasPersonPolicy(ctx)
	return a.personDetails(held, hasPersonPolicy), err
}

// personDetails is userDetails with the state of an invitation, whose policy counts as an addition only if it was edited.
func (a *identity) personDetails(held []string, hasPersonPolicy bool) userDetails {
	if hasPersonPolicy {
		held = without(held, []string{inlinePolicy + personPolicyName})
	}
	d := a.userDetails(held)
	d.Status = a.invitationState()
	return d
}

// levels returns the rights that the user has without a team.
func (d *userDetails) levels() (names []string) {
	if d.Admin {
		names = append(names, "admin")
	}
	if d.Auditor {
		names = append(names, "auditor")
	}
	return names
}

type userShow struct {
	Name string `arg:"" help:"The user."`
	cli.Format
	target.KmsdOnly
}

func (c *userShow) Run(ctx context.Context, std *cli.Streams) error {
	a, err := people.open(ctx, std, &c.KmsdOnly, c.Name)
	if err != nil {
		return err
	}
	return a.showUser(ctx, c.JSON)
}

type shownUser struct {
	userDetails
	heldShares
}

func (a *identity) showUser(ctx context.Context, asJSON bool) error {
	d, err := a.readUser(ctx)
	if err != nil {
		return err
	}
	search := a.searchShares(ctx)
	d.AccessKeys, err = a.accessKeys(ctx)
	shares := <-search
	if err != nil {
		return err
	}
	if asJSON {
		return a.session.std.JSON(shownUser{d, shares})
	}
	t := d.table()
	if d.Status != "" {
		t.add("Status", d.Status)
	}
	t.add("Rights", d.levels()...)
	t.add("Team", d.Teams...)
	t.add("Also has", d.Additions...)
	t.addKeys(d.AccessKeys)
	t = append(t, a.session.shareRows(ctx, shares)...)
	return a.session.printDetails(ctx, t)
}
