package accesscmd

import (
	"context"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

type userList struct {
	cli.Format
	target.KmsdOnly
}

type listedUser struct {
	*userDetails
	Credentials []credential `json:"credentials,omitzero"`
}

func (c *userList) Run(ctx context.Context, std *cli.Streams) error {
	s, err := people.connect(ctx, std, &c.KmsdOnly)
	if err != nil {
		return err
	}
	if stored, ok := s.readAllUsers(ctx); ok {
		return c.listStored(ctx, s, stored)
	}
	return c.listEach(ctx, s)
}

// listStored lists the people among all IAM users of the account.
func (c *userList) listStored(ctx context.Context, s *session, stored []*storedUser) error {
	all, users := s.peopleAmong(stored)
	if err := c.print(ctx, s, all, users); err != nil {
		return err
	}
	for _, u := range stored {
		if !people.manages(u.entity, u.UserName) && !apps.manages(u.entity, u.UserName) {
			s.noteOtherUser(u.Arn)
		}
	}
	return nil
}

// listEach prints the same as listStored, with up to five calls for each person.
func (c *userList) listEach(ctx context.Context, s *session) error {
	all, err := s.identities(ctx)
	if err != nil {
		return err
	}
	users, err := readUsers(ctx, all)
	if err != nil {
		return err
	}
	if err := c.print(ctx, s, all, users); err != nil {
		return err
	}
	if err := s.noteOtherUsers(ctx, all); err != nil {
		s.note("Warning: could not check for IAM users that kmsd user did not make: %s", firstLine(err))
	}
	return nil
}

func (c *userList) print(ctx context.Context, s *session, all []*identity, users []*userDetails) error {
	std := s.std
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
	return c.List(std, listed, rows)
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
				s.noteOtherUser(u.Arn)
			}
		}
	}
	return nil
}

func (s *session) noteOtherUser(arn string) {
	s.note("Not listed, because kmsd user did not make it: %s", arn)
}

// isApplication reports whether kmsd app made a listed user. It reports false if the user's tags cannot be read.
func (s *session) isApplication(ctx context.Context, u entity) bool {
	if u.Path != apps.path {
		return false
	}
	a, err := s.callForIdentity(ctx, "Get", user, u.UserName, input{}) // lists have no tags
	return err == nil && apps.manages(a.entity, u.UserName)
}
