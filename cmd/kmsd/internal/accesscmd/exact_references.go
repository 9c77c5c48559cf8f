package accesscmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// policyOwners has, by service, the word before "policy" or "grant" in the label of a reference.
var policyOwners = map[string]string{"kms": "key", "secretsmanager": "secret", "ssm": "parameter", "iam": "trust"}

// addReferences adds the account's policies and grants that name an identity, except for key shares. An incomplete
// search is a difference too, so that it never passes for a match.
func (d *comparison) addReferences(ctx context.Context, a *identity) error {
	const notSearched = "Not searched"
	in := admin.GetDepartureReportRequest{Identity: new(cmp.Or(a.RoleId, a.UserId)), References: new(true)}
	pages, err := a.session.reportPages(ctx, in)
	for _, page := range pages {
		for _, found := range page.Dependents {
			arn, _ := awstypes.ParseARN(found.ARN)
			d.add(foreign, "Named by "+policyOwners[arn.Service]+" "+found.Effect, found.ARN)
		}
		d.add(foreign, notSearched, page.NotChecked...)
	}
	if err != nil {
		d.add(foreign, notSearched, "The search for policies and grants that name it has failed.")
		return fmt.Errorf("searching for what names %s: %w", a.name(), err)
	}
	return nil
}
