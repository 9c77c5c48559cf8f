package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/wire/admin"
)

// A revocation says what kmsd app revoke has ended, and what remains to be done.
type revocation struct {
	summary
	DeletedKeys []string `json:"deletedAccessKeys,omitempty"`
	// AlsoStopped has the other applications with a role's subject.
	AlsoStopped []string `json:"alsoStopped,omitempty"`
	// Report is nil if the caller may not search the audit log. They get Rights and Additions instead.
	Report    *departure `json:"report,omitempty"`
	Rights    *rights    `json:"rights,omitempty"`
	Additions []string   `json:"additions,omitempty"`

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
	a.session.note("The report covers the calls of %s, both the application's own and those of anyone else who had its credential.", cmp.Or(who.Subject, a.name()))
	var err error
	if asJSON {
		err = a.session.std.JSON(r)
	} else {
		err = d.printText(a.session.std)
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
	defer a.session.note("That lacks shared keys, earlier rights, addresses, and role sessions, which may still work. "+
		"For those, ask an administrator to run: %s", a.session.reportCommand(who))
	p, err := a.session.loadPolicy(ctx, a.name(), a)
	if err == nil {
		r.Additions, err = a.additions(ctx)
	}
	if err != nil {
		return fmt.Errorf("you may not search the audit log, and the application's rights cannot be listed: %s", firstLine(err))
	}
	stored, generated := rightsOf(p.text)
	r.Rights = &stored
	if !generated && p.attached {
		r.Additions = append(r.Additions, p.arn)
	}
	a.session.note("You may not search the audit log, so assume that all rights of %s were used. "+
		"Replace each of these secrets and parameters, also in the systems that accept them. "+
		"kmsd secret list and kmsd parameter list show what is under a prefix.", a.name())
	if asJSON {
		return a.session.std.JSON(r)
	}
	var t table
	t.addRights(stored)
	t.add("Also has", r.Additions...)
	if len(t) == 0 {
		t.add("Rights", "none of its own")
	}
	return a.session.printDetails(ctx, t)
}
