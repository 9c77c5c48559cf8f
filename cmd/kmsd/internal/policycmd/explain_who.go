package policycmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// listAllowed prints the principals that are allowed the action on the resource.
func (c *Explain) listAllowed(ctx context.Context, std *cli.Streams, in *admin.ExplainRequest) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	list := admin.ExplainAllowed
	if client.Denied(ctx, "kmsd:ExplainAllowed") {
		list = admin.ExplainAccessAllowed
	}
	out, err := client.Allowed(ctx, list, admin.ExplainAllowedRequest{
		Action: in.Action, Resource: in.Resource, Account: in.Account, Region: in.Region, Context: in.Context, GrantID: in.GrantID,
	})
	if err != nil {
		return err
	}
	if c.JSON {
		return c.Answer(std, out)
	}
	defer pointToTeams(std, out)
	defer pointToReplicas(std, out)
	defer pointToValues(std, out)
	if out.Obstacle != "" {
		_ = safetext.Fprintf(std.Err, "kmsd: warning: every such call fails while %s\n", out.Obstacle)
	}
	if len(out.Allowed) == 0 {
		return std.Printf("No principal is allowed %s on %s\n", out.Action, out.Resource)
	}
	rows := [][]string{{"PRINCIPAL", "MAY", "BY"}}
	for i := range out.Allowed {
		a := &out.Allowed[i]
		may, conditions := "always", a.If
		if a.External {
			conditions = append(conditions, "its own policies")
		}
		if len(conditions) > 0 {
			may = "depending on " + strings.Join(conditions, ", ")
		}
		rows = append(rows, []string{a.Principal.ARN, may, by(a)})
	}
	c.showNames(std, out.Resource, rows, 0, 2)
	return std.Table(rows...)
}

// pointToValues notes that the list omits those who use a key only through a service. Setting kms:ViaService
// would instead list the readers of all secrets.
func pointToValues(std *cli.Streams, out *admin.ExplainAllowedResponse) {
	if slices.Contains([]string{"kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKey"}, out.Action) {
		_ = safetext.Fprintf(std.Err, "\nNot listed: those who use the key only through secrets or parameters.\n"+
			"  To list these values: kmsd key show %s%s\n  To list a secret's readers: kmsd explain --who GetSecretValue SECRET%[2]s\n", out.Resource, std.Target)
	}
}

// pointToTeams notes that the list omits those who can act as one of its applications.
func pointToTeams(std *cli.Streams, out *admin.ExplainAllowedResponse) {
	isApplication := func(a admin.AllowedPrincipal) bool {
		return strings.Contains(a.Principal.ARN, ":user"+awstypes.AppPath)
	}
	if slices.ContainsFunc(out.Allowed, isApplication) {
		_ = safetext.Fprintf(std.Err, "\nNot listed: the members of a team that runs one of these applications. kmsd app show names the team.\n")
	}
}

// pointToReplicas notes that the list for a multi-Region key covers only one Region.
func pointToReplicas(std *cli.Streams, out *admin.ExplainAllowedResponse) {
	arn, _ := awstypes.ParseARN(out.Resource)
	if arn.Service == "kms" && strings.HasPrefix(arn.Resource, "key/mrk-") {
		_ = safetext.Fprintf(std.Err, "\nNot listed: those who have access to the same key in other Regions, if it has replicas.\n"+
			"  To list the replicas: kmsd key show %s%s\n", out.Resource, std.Target)
	}
}

// by describes the statement, grant or implicit rule that allows the principal.
func by(a *admin.AllowedPrincipal) string {
	switch s := a.Statement; {
	case a.GrantID != "":
		return "grant " + a.GrantID
	case a.Principal.Type == string(awstypes.PrincipalKeyStore):
		return "being a key store that has the key"
	case s == nil:
		return "being an account's root user"
	case s.Sid != "":
		return fmt.Sprintf("statement %d (%s) of policy %s of %s", s.Index+1, s.Sid, s.Policy, s.Holder)
	default:
		return fmt.Sprintf("statement %d of policy %s of %s", s.Index+1, s.Policy, s.Holder)
	}
}
