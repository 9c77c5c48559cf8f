package admincmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/teamclaims"
)

// A signOnChange is one run of "kmsd sso setup" or "kmsd sso remove".
type signOnChange struct {
	command *target.Admin
	std     *cli.Streams
	cluster *adminclient.Client
	before  *admin.GetSignOnResponse
	// steps are the writes so far, and notes are printed after the result.
	steps, notes []string
}

func beginSignOnChange(ctx context.Context, std *cli.Streams, o *target.Admin) (*signOnChange, error) {
	if !o.HasEndpoint() { // the admin socket does not serve IAM
		return nil, cli.Usagef("this command needs the cluster's URL and credentials of the operator account, also on a node\n%s", o.SuggestEndpoint(ctx, std))
	}
	client, err := o.Client(std)
	if err != nil {
		return nil, err
	}
	before, err := client.Do(ctx, admin.GetSignOn, nil)
	return &signOnChange{command: o, std: std, cluster: client, before: before}, err
}

func (c *signOnChange) note(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

// failed adds the writes so far to an error.
func (c *signOnChange) failed(err error) error {
	if len(c.steps) == 0 {
		return err
	}
	err = fmt.Errorf("%w\nDone so far: %s. Repeat the command to finish", err, strings.Join(c.steps, ", "))
	failure, called := errors.AsType[*adminclient.Error](err)
	isRefusal := (called && failure.Outcome == adminclient.Refused) || cli.ExitCode(err) == cli.ExitRefused
	if isRefusal { // its exit code would mean that nothing was done
		return &cli.ExitError{Code: cli.ExitFailed, Err: err}
	}
	return err
}

// report prints the settings that are now active, and the notes.
func (c *signOnChange) report(ctx context.Context) error {
	after, err := c.cluster.Do(ctx, admin.GetSignOn, nil)
	if err != nil {
		return c.failed(err)
	}
	if after.Active != nil {
		c.noteOutdatedTeams(ctx, after.Active)
	}
	if err := c.command.Done(c.std, after, describeSignOn(after)...); err != nil {
		return err
	}
	for _, note := range c.notes {
		if err := safetext.Fprintf(c.std.Err, "%s\n", note); err != nil {
			return err
		}
	}
	return nil
}

// noteOutdatedTeams names the teams that trust another issuer, claim or set of clients, or unverified addresses.
func (c *signOnChange) noteOutdatedTeams(ctx context.Context, s *admin.SignOn) {
	expected := append(s.Audiences(), s.ProviderName()+":"+s.GroupsClaim)
	in := kmsclient.Input{"PathPrefix": awstypes.TeamPath}
	for {
		var page struct {
			Roles  []struct{ RoleName, Arn, AssumeRolePolicyDocument string } `xml:"ListRolesResult>Roles>member"`
			Marker string                                                     `xml:"ListRolesResult>Marker"`
		}
		if err := c.cluster.CallIAM(ctx, "ListRoles", in, &page); err != nil {
			c.note("The teams were not checked against these settings; see kmsd team list. %v", err)
			return
		}
		for _, role := range page.Roles {
			trust, _ := url.PathUnescape(role.AssumeRolePolicyDocument)
			name := strings.TrimPrefix(role.RoleName, awstypes.TeamPrefix)
			if len(iam.EmailFindings(trust)) > 0 {
				arn, _ := awstypes.ParseARN(role.Arn)
				c.note("Warning: the team %s admits unverified email addresses. %s", name, teamclaims.Repair(arn.Account, name))
			}
			lacks := func(text string) bool {
				quoted, _ := json.Marshal(text)
				return !strings.Contains(trust, string(quoted))
			}
			if !lacks("Federated") && slices.ContainsFunc(expected, lacks) {
				c.note("The groups of the team %s are for other settings. Name them again: %s",
					name, safetext.NewCommand("kmsd team update", name).Trusted("--group GROUP"))
			}
		}
		if page.Marker == "" {
			return
		}
		in["Marker"] = page.Marker
	}
}

func removeClientCommand(s *admin.SignOn) string {
	return safetext.NewCommand("aws iam remove-client-id-from-open-id-connect-provider").
		Flag("--open-id-connect-provider-arn", s.ProviderARN()).Flag("--client-id", s.ClientID).String()
}
