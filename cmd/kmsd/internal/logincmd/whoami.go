package logincmd

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis/ownership"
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

// adminRows show the targets of the commands that may prefer the local node. A terminal gets a row
// only for another endpoint, or for a socket that exists.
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
	forPerson := !c.JSON && std.OnTerminal()
	if forPerson { // a refused lookup is recorded, which a script would repeat
		teams := teamsOf(ctx, client, caller.Arn)
		if len(teams) > 0 {
			add("Teams", "teams", strings.Join(teams, ", "), "", "the cluster")
		}
		if prefixes := prefixesOf(ctx, client, teams); len(prefixes) > 0 {
			add("Prefixes", "prefixes", strings.Join(prefixes, ", "), "", "the cluster")
		}
	}
	add("Region", "region", t.Region, "", t.RegionFrom)
	add("CA", "caBundle", t.CABundle, "the system's", t.CABundleFrom)
	if hasAdminCommands {
		c.addAdminRows(std, settings["endpoint"].Value, forPerson, add)
	}
	if c.JSON {
		return errors.Join(err, std.JSON(settings))
	}
	return errors.Join(err, std.Table(rows...))
}

func (c *Whoami) addAdminRows(std *cli.Streams, endpoint string, forPerson bool, add func(label, name, value, ifEmpty, from string)) {
	previous := ""
	for _, row := range adminRows {
		address, from, err := c.DescribeAdmin(std, row.reach)
		if err != nil { // most admin commands lack the --region that has made the profile usable
			from = "they cannot read the profile"
		}
		isRepeated := row.ifDifferent && address == previous
		isNeedless := address == endpoint || (filepath.IsAbs(address) && !std.Exists(address))
		if !isRepeated && (!forPerson || !isNeedless) {
			add(row.label, row.name, address, "none", from)
		}
		previous = address
	}
}

// teamsOf returns the team of a session, or those of a local user who may read them.
func teamsOf(ctx context.Context, client *kmsclient.Client, principal string) (teams []string) {
	if _, session, isTeam := strings.Cut(principal, ":assumed-role/"+awstypes.TeamPrefix); isTeam {
		team, _, _ := strings.Cut(session, "/")
		return []string{team}
	}
	_, name, isPerson := strings.Cut(principal, ":user"+awstypes.PeoplePath)
	if !isPerson {
		return nil
	}
	var out struct {
		ARNs []string `xml:"Groups>member>Arn"`
	}
	_ = client.Call(ctx, "iam:ListGroupsForUser", kmsclient.Input{"UserName": name}, &out) // only invited users, owners and administrators may
	for _, arn := range out.ARNs {
		if _, team, isTeam := strings.Cut(arn, ":group"+awstypes.TeamPath+awstypes.TeamPrefix); isTeam {
			teams = append(teams, team)
		}
	}
	return teams
}

// prefixesOf returns the prefixes that some teams own, or none unless the caller may look up all of them.
func prefixesOf(ctx context.Context, client *kmsclient.Client, teams []string) (names []string) {
	type policies struct {
		ARNs []string `xml:"AttachedPolicies>member>PolicyArn"`
	}
	var attached []string
	for _, team := range teams {
		in := kmsclient.Input{"RoleName": awstypes.TeamPrefix + team}
		for page, err := range kmsclient.Pages[policies](ctx, client, "iam:ListAttachedRolePolicies", in) {
			if err != nil {
				return nil
			}
			attached = append(attached, page.ARNs...)
		}
	}
	for _, arn := range attached {
		prefix, ok := ownership.OfPolicy(arn)
		switch {
		case ok && prefix.Region == client.Region():
			names = append(names, prefix.Name)
		case ok:
			names = append(names, prefix.Name+" in "+prefix.Region)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
