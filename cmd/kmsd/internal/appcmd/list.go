package appcmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

type listCmd struct {
	cli.Format
	cli.Remote
}

type summary struct {
	Name    string    `json:"name"`
	Type    string    `json:"type"`
	ARN     string    `json:"arn"`
	Created time.Time `json:"created"`
	Trust   *trust    `json:"trust,omitempty"`
}

func (a *app) summary() summary {
	return summary{Name: a.name(), Type: strings.ToLower(a.kind), ARN: a.Arn, Created: a.CreateDate, Trust: a.trust()}
}

func (c *listCmd) Run(ctx context.Context, std *cli.Streams) error {
	s, err := connect(ctx, std, &c.Remote)
	if err != nil {
		return err
	}
	apps := []summary{}
	for _, kind := range []string{user, role} {
		if apps, err = s.appendApps(ctx, apps, kind); err != nil {
			return err
		}
	}
	slices.SortFunc(apps, func(a, b summary) int { return strings.Compare(a.Name, b.Name) })
	if c.JSON {
		return std.JSON(apps)
	}
	rows := [][]string{{"NAME", "TYPE", "CREATED", "SUBJECT"}}
	for _, a := range apps {
		subject := "-"
		if a.Trust != nil {
			subject = a.Trust.Subject
		}
		rows = append(rows, []string{a.Name, a.Type, a.Created.Format(time.RFC3339), subject})
	}
	return std.Table(rows...)
}

func (s *session) appendApps(ctx context.Context, apps []summary, kind string) ([]summary, error) {
	type names struct {
		Users []string `xml:"Users>member>UserName"`
		Roles []string `xml:"Roles>member>RoleName"`
	}
	for page, err := range kmsclient.Pages[names](ctx, s.Client, "iam:List"+kind+"s", input{"PathPrefix": appPath}) {
		if err != nil {
			return nil, err
		}
		for _, name := range slices.Concat(page.Users, page.Roles) {
			switch a, err := s.principal(ctx, "Get", kind, name, input{}); { // lists have no tags
			case missing(err):
			case err != nil:
				return nil, err
			case a.belongsTo(name):
				apps = append(apps, a.summary())
			}
		}
	}
	return apps, nil
}
