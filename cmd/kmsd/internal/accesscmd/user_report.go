package accesscmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

type userReport struct {
	Person string `arg:"" help:"A user's name or unique ID, an email address, a subject, or root for the account's root user. A deleted user has only its unique ID."`
	IssuerFlags
	cli.Format
	target.KmsdOnly
}

func (c *userReport) Run(ctx context.Context, std *cli.Streams) error {
	s, err := people.connect(ctx, std, &c.KmsdOnly)
	if err != nil {
		return err
	}
	who, err := c.find(ctx, s)
	if err != nil {
		return err
	}
	return s.newDeparture(ctx, who...).preview(ctx, c.JSON)
}

// currentARN returns the ARN of the user with a unique ID. It is empty if that is deleted, or the users cannot be listed.
func (s *session) currentARN(ctx context.Context, userID string) string {
	type users struct {
		Users []entity `xml:"Users>member"`
	}
	for page, err := range kmsclient.Pages[users](ctx, s.Client, "iam:ListUsers", input{"MaxItems": maxIAMPage}) {
		if err != nil {
			break
		}
		for _, u := range page.Users {
			if u.UserId == userID {
				return u.Arn
			}
		}
	}
	return ""
}

// find returns whom the argument means: a user, the root user, or subjects of one issuer. It prints the other matches.
func (c *userReport) find(ctx context.Context, s *session) ([]match, error) {
	namesSubject := c.IssuerFlags != IssuerFlags{}
	root := match{User: awstypes.RootARN(s.account)}
	switch {
	case c.Exact && c.Issuer != "":
		return []match{{Issuer: c.Issuer, Subject: c.Person}}, nil
	case !namesSubject && c.Person == root.User:
		return []match{root}, nil
	case !namesSubject && awstypes.IsUserID(c.Person):
		return []match{{User: c.Person, ARN: s.currentARN(ctx, c.Person)}}, nil
	}
	found, err := s.findPerson(ctx, admin.FindPersonRequest{Name: c.Person, Issuer: c.Issuer, Exact: c.Exact})
	if err != nil {
		return nil, err
	}
	who := filter(found.Matches, func(m match) bool { return m.Match == admin.MatchUser })
	if namesSubject || len(who) == 0 {
		who = filter(found.Matches, isChosen)
	}
	mayMeanRoot := !namesSubject && c.Person == "root"
	if mayMeanRoot && len(who) == 0 {
		who = []match{root}
	} else if mayMeanRoot {
		s.note("Warning: this report is on a user or subject named root, and not on the account's root user.")
		s.note("To report on the root user: %s", s.reportCommand(root))
	}
	if len(who) == 0 {
		s.listCandidates(c.Person, found, s.reportCommand)
		return nil, fmt.Errorf("%s is no subject, no verified address, and no user that you may read. For a deleted user, pass the unique ID, "+
			"which is the principalId in kmsd audit search --user NAME --json", c.Person)
	}
	others := filter(found.Matches, func(m match) bool { return !includes(who, m) })
	cli.ListMatches(s.std, "The report leaves out these, which may be the same person:", others, s.reportCommand)
	for _, what := range found.NotSearched {
		s.note("Not searched: %s", what)
	}
	return who, nil
}
