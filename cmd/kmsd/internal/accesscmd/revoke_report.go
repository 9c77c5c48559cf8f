package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// A revocation says what kmsd app revoke has ended, and what remains to be done.
type revocation struct {
	summary
	DeletedKeys []string `json:"deletedAccessKeys,omitempty"`
	// AlsoStopped has the other applications with a role's subject.
	AlsoStopped []string `json:"alsoStopped,omitempty"`
	// Report is nil if the caller may not search the audit log. They get Rights and Additions instead.
	Report    *departure  `json:"report,omitempty"`
	Rights    *rights.Set `json:"rights,omitempty"`
	Additions []string    `json:"additions,omitempty"`

	app *identity
}

// report prints what to replace. It fails if it finds access that remains, or if the search has failed.
func (r *revocation) report(ctx context.Context, who match, asJSON bool) error {
	a := r.app
	d := a.session.newDeparture(ctx, who)
	failed := d.search(ctx)
	d.addStaleMembers(ctx)
	if denied(failed) {
		return r.reportRights(ctx, who, asJSON)
	}
	d.Dependents = []admin.PersonDependent{} // the application stays
	r.Report = d
	a.session.note("This report covers all calls of %s, its own as well as a thief's.", cmp.Or(who.Subject, a.name()))
	var err error
	if asJSON {
		err = a.session.std.JSON(r)
	} else {
		err = d.printText(ctx)
	}
	defer a.session.note("To repeat the report: %s", a.session.reportCommand(who))
	if failed != nil {
		failed = fmt.Errorf("the report is incomplete, and may lack role sessions that still work: %s", firstLine(failed))
	} else if len(d.Read.NotSearched) > 0 {
		a.session.note("Warning: some records were not searched, as the report says. It may lack role sessions that still work.")
	}
	return errors.Join(err, failed, d.remainingAccess(ctx), a.checkFormerSubjects(ctx, who))
}

// remainingAccess fails if the report on an application has a credential or a grant that still works.
func (d *departure) remainingAccess(ctx context.Context) (err error) {
	if d.session.noteSurvivingSessions(ctx, d.NotEnded) {
		err = errors.New("role sessions of the application do not end with its credential: run each aws iam put-role-policy above")
	}
	stillWorks := func(l admin.Leftover) bool { return l.Operation == "CreateAccessKey" || l.Operation == "CreateGrant" }
	if slices.ContainsFunc(d.NotEnded, stillWorks) {
		err = errors.Join(err, errors.New("access keys or grants that were created as the application still work: check each in the report"))
	}
	for _, staleMember := range d.Warnings {
		err = errors.Join(err, errors.New(staleMember))
	}
	return err
}

// reportRights lists what the application's policy allows, for a caller who cannot learn what was used.
func (r *revocation) reportRights(ctx context.Context, who match, asJSON bool) error {
	a := r.app
	s := a.session
	defer a.noteUnlisted(who)
	p, err := s.loadPolicy(ctx, a.name(), a)
	if err == nil {
		r.Additions, err = a.additions(ctx)
	}
	if err != nil {
		return fmt.Errorf("you may not search the audit log, and the application's rights cannot be listed: %s", firstLine(err))
	}
	stored, generated := rights.Of(p.text)
	r.Rights = &stored
	if !generated && p.attached {
		r.Additions = append(r.Additions, p.arn)
	}
	if len(stored.Readable(rights.Secrets))+len(stored.Readable(rights.Parameters)) > 0 {
		s.note("Replace what %s could read, also in the systems that accept it:", a.name())
	} else {
		s.note("The application %s has these rights:", a.name())
	}
	if asJSON {
		err = s.std.JSON(r)
	} else {
		err = s.printExposed(ctx, stored, r.Additions)
	}
	if stored.UsesKeys() || len(r.Additions) > 0 {
		s.note("Assume that each listed key and policy was used.")
	}
	return err
}

// noteUnlisted says what an application's policy does not reveal, and how an administrator finds it.
func (a *identity) noteUnlisted(who match) {
	if a.kind == user {
		who.User = a.name()
	}
	a.session.note("Not listed: shared keys, earlier rights, addresses, and role sessions, which may still work.")
	a.session.note("To list those, ask an administrator to run: %s", a.session.reportCommand(who))
}

// printExposed prints the rights of a leaked credential. A terminal gets the values under each prefix.
func (s *session) printExposed(ctx context.Context, r rights.Set, additions []string) error {
	var t table
	t.addRights(r)
	t.add("Also has", additions...)
	if len(t) == 0 {
		t.add("Rights", "none of its own")
	}
	var rows table
	hasPrefix := false
	for _, row := range t {
		label, entry := row[0], row[1]
		rows.add(label, entry) // a prefix stays, because it also covers values that were deleted since
		k := kindLabeled(label)
		hasValues := k != nil && k.Resource != rights.Keys && (k.IsTree || strings.HasSuffix(entry, rights.AnyBelow))
		if !hasValues {
			continue
		}
		values, isListed := s.valuesUnder(ctx, entry)
		hasPrefix = hasPrefix || !isListed
		rows.add(coveredLabel, values...)
	}
	err := s.printDetails(ctx, rows)
	if hasPrefix {
		s.note("kmsd secret list and kmsd parameter list show what is under a prefix.")
	}
	return err
}

// coveredLabel begins the row of a value under a prefix.
const coveredLabel = "  with"

// maxListedValues keeps the values under one prefix from burying the rest of a report.
const maxListedValues = 20

// valuesUnder returns the ARNs of the secrets or parameters that a prefix or a path covers. It reports false if they
// are too many or cannot be listed, or if the output goes to a script.
func (s *session) valuesUnder(ctx context.Context, entry string) (arns []string, isListed bool) {
	arn, _ := awstypes.ParseARN(entry)
	action := "ssm:DescribeParameters"
	in := input{"MaxResults": 50}
	if arn.Service == "secretsmanager" {
		action = "secretsmanager:ListSecrets"
		in = input{"MaxResults": 100, "IncludePlannedDeletion": true}
	}
	if !s.std.OnTerminal() || arn.Account != s.account || s.isDenied(ctx, action, "*") {
		return nil, false
	}
	type list struct{ SecretList, Parameters []struct{ ARN string } }
	for page, err := range kmsclient.Pages[list](ctx, s.InRegion(arn.Region), action, in) {
		if err != nil {
			return nil, false
		}
		for _, value := range slices.Concat(page.SecretList, page.Parameters) {
			if covers(entry, value.ARN) || isWithin(value.ARN, entry) {
				arns = append(arns, value.ARN)
			}
		}
		if len(arns) > maxListedValues {
			return nil, false
		}
	}
	return sortedSet(arns), true
}
