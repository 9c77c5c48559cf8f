package logincmd

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/kms"
)

// Whoami is "kmsd whoami".
type Whoami struct {
	cli.Format
	target.KmsdOnly
}

// A setting is a value and its source.
type setting struct {
	Value string `json:"value"`
	From  string `json:"from"`
}

// adminRows show the targets of the commands that may prefer the local node.
var adminRows = []struct {
	label, name string
	reach       target.Reach
	ifDifferent bool // from the row before it
}{
	{"Admin reads", "adminReads", target.Cluster | target.Unsigned, false},
	{"Those that need credentials", "adminSignedReads", target.Cluster, true},
	{"Admin changes", "adminChanges", target.Cluster | target.Changes, false},
}

// Run prints the settings even if the cluster cannot be asked, because they usually show why.
func (c *Whoami) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	caller, err := client.Caller(ctx)
	var rows [][]string
	t, settings := client.Target(), map[string]setting{}
	add := func(label, name, value, ifEmpty, from string) {
		rows = append(rows, []string{label, cmp.Or(value, ifEmpty), "(" + cmp.Or(from, "no credentials") + ")"})
		settings[name] = setting{value, from}
	}
	add("Endpoint", "endpoint", strings.Join(t.Endpoints, ","), "", t.EndpointsFrom)
	for _, e := range t.Services {
		add("Endpoint of "+e.Service, e.Service+"Endpoint", e.URL, "", e.From)
	}
	add("Principal", "principal", caller.Arn, "unknown", t.CredentialsFrom)
	if !c.JSON && std.OnTerminal() { // a refused lookup is recorded, which a script would repeat
		if teams := teamsOf(ctx, client, caller.Arn); len(teams) > 0 {
			add("Teams", "teams", strings.Join(teams, ", "), "", "the cluster")
		}
	}
	add("Region", "region", t.Region, "", t.RegionFrom)
	add("CA", "caBundle", t.CABundle, "the system's", t.CABundleFrom)
	previous := ""
	for _, row := range adminRows {
		address, from, err := c.DescribeAdmin(std, row.reach)
		if err != nil { // most admin commands lack the --region that has made the profile usable
			from = "they cannot read the profile"
		}
		if !row.ifDifferent || address != previous {
			add(row.label, row.name, address, "none", from)
		}
		previous = address
	}
	if c.JSON {
		return errors.Join(err, std.JSON(settings))
	}
	return errors.Join(err, std.Table(rows...))
}

// teamsOf returns the team of a session, or those of a local user who may read them.
func teamsOf(ctx context.Context, client *kmsclient.Client, principal string) (teams []string) {
	if _, session, isTeam := strings.Cut(principal, ":assumed-role/"+kms.TeamPrefix); isTeam {
		team, _, _ := strings.Cut(session, "/")
		return []string{team}
	}
	_, name, isPerson := strings.Cut(principal, ":user"+kms.PeoplePath)
	if !isPerson {
		return nil
	}
	var out struct {
		ARNs []string `xml:"Groups>member>Arn"`
	}
	_ = client.Call(ctx, "iam:ListGroupsForUser", kmsclient.Input{"UserName": name}, &out) // only invited users and administrators may
	for _, arn := range out.ARNs {
		if _, team, isTeam := strings.Cut(arn, ":group"+kms.TeamPath+kms.TeamPrefix); isTeam {
			teams = append(teams, team)
		}
	}
	return teams
}
