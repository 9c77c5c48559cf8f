package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/text/safetext"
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

// report prints what to replace. It fails if role sessions survive, or if the search for them has failed.
func (r *revocation) report(ctx context.Context, who match, asJSON bool) error {
	a := r.app
	d := a.newDeparture(ctx, who)
	failed := d.search(ctx)
	d.addStaleMembers(ctx)
	if denied(failed) {
		return r.reportRights(ctx, who, asJSON)
	}
	d.Dependents = []admin.PersonDependent{} // the application stays
	r.Report = d
	a.note("The report covers all calls as %s, by the application and by anyone else who had its credential.", a.name())
	var err error
	if asJSON {
		err = a.std.JSON(r)
	} else {
		err = d.printText(a.std)
	}
	a.note("To repeat the report: %s", a.reportCommand(who))
	if failed != nil {
		failed = fmt.Errorf("the report is incomplete, and may lack role sessions that still work: %s", firstLine(failed))
	}
	return errors.Join(err, failed, a.survivingSessions(d.NotEnded))
}

// reportRights lists what the application's policy allows, for a caller who cannot learn what was used.
func (r *revocation) reportRights(ctx context.Context, who match, asJSON bool) error {
	a := r.app
	defer a.note("That lacks shared keys, earlier rights, addresses, and role sessions, which may still work. "+
		"For those, ask an administrator to run: %s", a.reportCommand(who))
	p, err := a.loadPolicy(ctx, a.name(), a)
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
	a.note("You may not search the audit log, so assume that all rights of %s were used. "+
		"Replace each of these secrets and parameters, also in the systems that accept them.", a.name())
	if asJSON {
		return a.std.JSON(r)
	}
	var t table
	t.addRights(stored)
	t.add("Also has", r.Additions...)
	if len(t) == 0 {
		t.add("Rights", "none of its own")
	}
	return a.printDetails(ctx, t)
}

// assumedRole finds the account and the role in a report's description of a session.
var assumedRole = regexp.MustCompile(`^arn:aws:sts::(\d+):assumed-role/([^/]+)/`)

// survivingSessions prints the command that ends the sessions of each role that was assumed, and fails if there is one.
func (s *session) survivingSessions(leftovers []admin.Leftover) error {
	latest := time.Now()
	var roles []string
	for _, l := range leftovers {
		if l.Operation != "AssumeRole" {
			continue
		}
		roles = append(roles, assumedRole.FindString(l.What))
		if l.Time.After(latest) { // this machine's clock is behind
			latest = l.Time
		}
	}
	if len(roles) == 0 {
		return nil
	}
	deny := denyAll("OlderSessions")
	cutoff := latest.Add(time.Second).UTC().Format(time.RFC3339) // a session of the same second would survive
	deny.Condition = conditions{"DateLessThan": {"aws:TokenIssueTime": {cutoff}}}
	policy := document{Version: policyVersion, Statement: []statement{deny}}
	for _, arn := range sortedSet(roles) {
		if parts := assumedRole.FindStringSubmatch(arn); parts != nil {
			s.note("To end everyone's current sessions of the role %s, an administrator of the account %s runs:", parts[2], parts[1])
			s.note("  %s", s.iamCommand("put-role-policy", "--role-name", parts[2], "--policy-name", "kmsd-revoke", "--policy-document", policy.String()))
		}
	}
	return errors.New("role sessions of the application do not end with its credential: run the commands above. " +
		"Then repeat the report. If it has a further session, run the command for that role with the current time")
}

// iamCommand returns a command of the AWS CLI. It names the endpoint, because older versions would call Amazon.
func (s *session) iamCommand(args ...string) string {
	t := s.Target()
	words := slices.Concat([]string{"aws", "iam"}, args, []string{"--endpoint-url", t.Endpoints[0]})
	if t.CABundle != "" {
		words = append(words, "--ca-bundle", t.CABundle)
	}
	if t.Profile != cmp.Or(s.std.Getenv("AWS_PROFILE"), "default") {
		words = append(words, "--profile", t.Profile)
	}
	for i, word := range words {
		words[i] = safetext.ShellWord(word)
	}
	return strings.Join(words, " ")
}
