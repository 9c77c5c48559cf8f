package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/admin"
)

// revokeRole blocks the subject of a pod or CI job. That ends its sessions in all roles, and refuses its tokens.
func (c *revokeCmd) revokeRole(ctx context.Context, a *identity) error {
	t := a.trust()
	if t == nil {
		return fmt.Errorf("nothing was changed, because the trust policy of %s was edited by other means\n"+
			"To end the sessions of each subject that it admits: kmsd user block SUBJECT --exact --issuer URL", a.Arn)
	}
	r := &revocation{summary: a.summary(), app: a}
	r.AlsoStopped = a.rolesWithSubject(ctx, t)
	if len(r.AlsoStopped) > 0 {
		a.note("Warning: these applications have the same subject, and stop too: %s.", cell(r.AlsoStopped))
	}
	if c.EnvFile != nil {
		a.note("A role has no access key, so its env file stays as it is.")
	}
	question := fmt.Sprintf("This ends the sessions of the subject %q in all roles, and refuses its tokens until you unblock it.", t.Subject)
	if err := c.confirm(a, question); err != nil {
		return err
	}
	who := []match{{Issuer: t.Issuer, Subject: t.Subject}}
	if c.DryRun {
		return r.report(ctx, who[0], c.JSON)
	}
	block := userBlock{Force: true} // sessions outlast a deleted provider
	if err := block.block(ctx, a.session, who); err != nil {
		return err
	}
	err := r.report(ctx, who[0], c.JSON)
	a.note("Unblocking revives no session, but accepts the leaked token again. Once that has expired, run: %s", a.subjectCommand("unblock", who[0]))
	return err
}

const (
	// maxSession is how long a role session can last.
	maxSession = 12 * time.Hour
	// signInRegion is where the audit log has sign-ins, which belong to no Region.
	signInRegion = "us-east-1"
)

// checkFormerSubjects fails if a subject that a role has admitted before may still have a session.
func (a *identity) checkFormerSubjects(ctx context.Context, current match) error {
	if a.kind != role {
		return nil
	}
	search := admin.SearchEventsRequest{Resources: []string{a.Arn}, Refused: new(false), Since: new(time.Now().Add(-maxSession).Unix())}
	global := a.about(apps)
	global.Client = a.InRegion(signInRegion)
	found, err := global.appendSignIns(ctx, nil, search)
	if err != nil {
		return fmt.Errorf("could not check for sessions of the role's former subjects: %s", firstLine(err))
	}
	ended := []match{current}
	blocks, _ := a.blocks(ctx) // without them, all other subjects are listed
	for _, b := range blocks {
		ended = append(ended, match{Issuer: b.Issuer, Subject: b.Subject})
	}
	former := filter(found, func(m match) bool { return !includes(ended, m) })
	if len(former) == 0 {
		return nil
	}
	cli.ListMatches(a.std, "These have assumed the role before its subject changed, and are not in the report:", former, a.endCommand)
	return errors.New("sessions of the role's former subjects may still work: run each kmsd user block above")
}

// rolesWithSubject names the other applications that admit the same subject. It only warns if it cannot tell.
func (a *identity) rolesWithSubject(ctx context.Context, t *trust) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, dependentsTimeout)
	defer cancel()
	roles, err := a.appendKind(ctx, nil, role)
	if err != nil {
		a.note("Warning: could not check for other applications with that subject, which stop too: %s", firstLine(err))
	}
	for _, other := range roles {
		theirs := other.trust()
		if other.Arn != a.Arn && theirs != nil && theirs.Subject == t.Subject && sameIssuer(theirs.Issuer, t.Issuer) {
			names = append(names, other.name())
		}
	}
	return names
}
