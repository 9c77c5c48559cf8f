package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// An Owner is a team or IAM identity that owns the names under a prefix.
type Owner struct {
	Prefix ownership.Prefix
	// Name is "team pay", or names another user, group or role to which the policy was attached.
	Name string
}

// FindOwners returns the owners of the wanted prefixes in the caller's account.
func FindOwners(ctx context.Context, client *kmsclient.Client, wanted func(ownership.Prefix) bool) (owners []Owner, err error) {
	type policies struct {
		ARNs []string `xml:"Policies>member>Arn"`
	}
	in := kmsclient.Input{"Scope": "Local", "PathPrefix": ownership.PolicyPath, "OnlyAttached": true, "MaxItems": 1000}
	for page, err := range kmsclient.Pages[policies](ctx, client, "iam:ListPolicies", in) {
		if err != nil {
			return nil, err
		}
		for _, arn := range page.ARNs {
			prefix, ok := ownership.OfPolicy(arn)
			if !ok || !wanted(prefix) {
				continue
			}
			names, err := policyHolders(ctx, client, arn)
			if err != nil {
				return nil, err
			}
			for _, name := range names {
				owners = append(owners, Owner{prefix, name})
			}
		}
	}
	return owners, nil
}

// policyHolders names a team once for its role and its group.
func policyHolders(ctx context.Context, client *kmsclient.Client, arn string) (names []string, err error) {
	type entities struct {
		Users  []string `xml:"PolicyUsers>member>UserName"`
		Groups []string `xml:"PolicyGroups>member>GroupName"`
		Roles  []string `xml:"PolicyRoles>member>RoleName"`
	}
	add := func(kind string, found []string) {
		for _, name := range found {
			if team, isTeam := strings.CutPrefix(name, awstypes.TeamPrefix); isTeam && kind != "user" {
				names = append(names, "team "+team)
			} else {
				names = append(names, kind+" "+name)
			}
		}
	}
	in := kmsclient.Input{"PolicyArn": arn, "PolicyUsageFilter": "PermissionsPolicy"}
	for page, err := range kmsclient.Pages[entities](ctx, client, "iam:ListEntitiesForPolicy", in) {
		if err != nil {
			return nil, err
		}
		add("user", page.Users)
		add("group", page.Groups)
		add("role", page.Roles)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// HandOverCommand returns the command that gives a key to the team that owns the directory of an alias.
func HandOverCommand(key, alias string) string {
	return "kmsd key update " + key + " --tag " + ownership.Tag + "=" + ownership.Directory(alias)
}
