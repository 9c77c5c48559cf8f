package keycmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// announce names the owner of a key, and says what the authorizer allows its members. It returns why that check is
// incomplete. o may be nil.
func (k *key) announce(ctx context.Context, std *cli.Streams, o *owner) gap {
	defer o.warn(std)
	if o.String() == "" {
		return gap{}
	}
	g := o.gap
	var findings []admin.ShareFinding
	for _, name := range o.Owners {
		found, err := k.checkOwner(ctx, name)
		g.failed(err)
		findings = append(findings, found...)
	}
	verdict := ""
	switch {
	case slices.ContainsFunc(findings, isProblem):
		verdict = "\nkmsd: warning: its members lack some of an owner's rights"
	case g.failure == "":
		verdict = " Its members can use, share and delete the key."
	}
	fmt.Fprintf(std.Err, "Owner: %s.%s\n", safetext.Line(o.String()), verdict)
	printFindings(std, findings, len(findings))
	return g
}

// checkOwner returns what keeps an owner's members from using, sharing or deleting the key.
func (k *key) checkOwner(ctx context.Context, owner string) ([]admin.ShareFinding, error) {
	findings, err := k.checkTeam(ctx, owner, admin.ChangeKeySharesRequest{Level: new(admin.LevelUse)})
	isAboutShares := func(f admin.ShareFinding) bool { return f.Note && f.Kind != "conditional" }
	findings = slices.DeleteFunc(findings, isAboutShares)
	if err != nil {
		return findings, err
	}
	members, err := k.teamPrincipals(ctx, strings.TrimPrefix(owner, "team "))
	if err != nil {
		return findings, err
	}
	for _, right := range []struct{ verb, action, flags string }{
		{"share", "PutKeyPolicy", " --context " + ownership.AppShare + "=true"},
		{"delete", "ScheduleKeyDeletion", ""},
	} {
		refused, err := k.refusedAmong(ctx, members, "kms:"+right.action)
		if err != nil {
			return findings, err
		}
		if len(refused) > 0 {
			findings = append(findings, admin.ShareFinding{
				Text:   fmt.Sprintf("%s cannot %s the key. To see why:", inOneLine(k.newTable(true).named(refused), maxInLine)[0], right.verb),
				Remedy: safetext.NewCommand("kmsd explain", refused[0], right.action, k.ARN).Trusted(right.flags).String(),
			})
		}
	}
	return findings, nil
}

// refusedAmong returns the principals that are denied an action on the key, whatever the call's parameters.
func (k *key) refusedAmong(ctx context.Context, principals []string, action string) ([]string, error) {
	allowed, err := k.client.Allowed(ctx, action, k.ARN)
	return slices.DeleteFunc(slices.Clone(principals), func(arn string) bool {
		return slices.ContainsFunc(allowed, func(a admin.AllowedPrincipal) bool { return a.Principal.ARN == arn })
	}), err
}

// teamPrincipals returns the ARNs of a team's local members and of its single sign-on sessions.
func (k *key) teamPrincipals(ctx context.Context, team string) (arns []string, err error) {
	type group struct {
		Members []string `xml:"Users>member>Arn"`
	}
	name := awstypes.TeamPrefix + team
	for page, err := range kmsclient.Pages[group](ctx, k.client, "iam:GetGroup", input{"GroupName": name}) {
		if err != nil {
			return nil, err
		}
		arns = append(arns, page.Members...)
	}
	arn, _ := awstypes.ParseARN(k.ARN)
	return append(arns, "arn:aws:sts::"+arn.Account+":assumed-role/"+name+"/*"), nil
}
