package accesscmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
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
	report := departure{Read: &cli.ValuesRead{}}
	report.merge(pages)
	for _, found := range report.Dependents { // too many for add, which searches all rows
		arn, _ := awstypes.ParseARN(found.ARN)
		d.differences = append(d.differences, difference{foreign, "Named by " + policyOwners[arn.Service] + " " + found.Effect, found.ARN})
	}
	d.add(foreign, notSearched, report.NotChecked...)
	if transport.Code(err) == awstypes.CodeSerialization { // f8cddcc2 does not know References
		err = fmt.Errorf("%w\nThe node runs an earlier release, which cannot search for that: upgrade the nodes first", err)
	}
	if err != nil {
		d.add(foreign, notSearched, "The search for policies and grants that name it has failed.")
		return fmt.Errorf("searching for what names %s: %w", a.name(), err)
	}
	return nil
}
