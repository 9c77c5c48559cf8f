package accesscmd

import (
	"context"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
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
	Status    string `json:"status,omitempty"`
	NotListed string `json:"notListed,omitempty"`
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

// readUser reads a user's teams and rights. The policy of an invitation counts as an addition only if it was edited.
func (a *identity) readUser(ctx context.Context) (userDetails, error) {
	held, err := a.additions(ctx)
	if slices.Contains(held, inlinePolicy+personPolicyName) && a.hasPersonPolicy(ctx) {
		held = without(held, []string{inlinePolicy + personPolicyName})
	}
	d := a.userDetails(held)
	d.Status = a.invitationState()
	return d, err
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

type userList struct {
	cli.Format
	target.KmsdOnly
}

type listedUser struct {
	*userDetails
	Credentials []credential `json:"credentials,omitzero"`
}

func (c *userList) Run(ctx context.Context, std *cli.Streams) error {
	s, all, err := people.list(ctx, std, &c.KmsdOnly)
	if err != nil {
		return err
	}
	users, err := readUsers(ctx, all)
	if err != nil {
		return err
	}
	credentials := s.listCredentials(ctx, all, c.Format)
	listed := []listedUser{}
	rows := [][]string{{"NAME", "CREATED", "TEAMS", "OTHER RIGHTS"}}
	for _, d := range users {
		listed = append(listed, listedUser{d, credentials[d.ARN]})
		name := d.Name
		if d.Status != "" && std.OnTerminal() {
			name += " (" + d.Status + ")"
		}
		rows = append(rows, []string{name, s.listedTime(d.Created), cell(d.Teams), cell(append(d.levels(), d.Additions...))})
	}
	std.ShowNames(ctx, s.Client, rows, len(rows[0])-1)
	rows = credentials.addColumns(std, rows, func(i int) string { return listed[i].ARN })
	if err := c.List(std, listed, rows); err != nil {
		return err
	}
	if err := s.noteOtherUsers(ctx, all); err != nil {
		s.note("Warning: could not check for IAM users that kmsd user did not make: %v", err)
	}
	return nil
}

// readUsers reads the teams and rights of several users, and leaves out those who were deleted meanwhile.
func readUsers(ctx context.Context, all []*identity) ([]*userDetails, error) {
	users, err := kmsclient.ReadEach(kmsclient.MaxReads, all, func(a *identity) (*userDetails, error) {
		d, err := a.readUser(ctx)
		if missing(err) {
			return nil, nil
		}
		return &d, err
	})
	return withoutNil(users), err
}

// noteOtherUsers names the IAM users that neither kmsd user list nor kmsd app list shows.
func (s *session) noteOtherUsers(ctx context.Context, listed []*identity) error {
	isListed := map[string]bool{}
	for _, a := range listed {
		isListed[a.Arn] = true
	}
	type response struct {
		Users []entity `xml:"Users>member"`
	}
	for page, err := range kmsclient.Pages[response](ctx, s.Client, "iam:ListUsers", input{"MaxItems": maxIAMPage}) {
		if err != nil {
			return err
		}
		isShown, _ := kmsclient.ReadEach(kmsclient.MaxReads, page.Users, func(u entity) (bool, error) {
			return isListed[u.Arn] || s.isApplication(ctx, u), nil
		})
		for i, u := range page.Users {
			if !isShown[i] {
				s.note("Not listed, because kmsd user did not make it: %s", u.Arn)
			}
		}
	}
	return nil
}

// isApplication reports whether kmsd app made a listed user. It reports false if the user's tags cannot be read.
func (s *session) isApplication(ctx context.Context, u entity) bool {
	if u.Path != apps.path {
		return false
	}
	a, err := s.callForIdentity(ctx, "Get", user, u.UserName, input{}) // lists have no tags
	return err == nil && apps.manages(a.entity, u.UserName)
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

func (a *identity) showUser(ctx context.Context, asJSON bool) error {
	d, err := a.readUser(ctx)
	if err != nil {
		return err
	}
	d.AccessKeys, err = a.accessKeys(ctx)
	if err != nil {
		return err
	}
	if asJSON {
		d.NotListed = unlistedShares
		return a.session.std.JSON(d)
	}
	t := d.table()
	if d.Status != "" {
		t.add("Status", d.Status)
	}
	t.add("Rights", d.levels()...)
	t.add("Team", d.Teams...)
	t.add("Also has", d.Additions...)
	t.addKeys(d.AccessKeys)
	return a.session.printDetails(ctx, append(t, sharesNotListed))
}
