package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/rights"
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
		a.session.note("Warning: these applications have the same subject, and stop too: %s.", cell(r.AlsoStopped))
	}
	if c.EnvFile != nil {
		a.session.note("A role has no access key, so its env file stays as it is.")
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
	a.session.note("Unblocking revives no session, but accepts the leaked token again. Once that has expired, run: %s", a.session.subjectCommand("unblock", who[0]))
	return err
}

const (
	// maxSession is how long a role session can last.
	maxSession = 12 * time.Hour
	// signInRegion is where the audit log has sign-ins, unless the endpoint's name has a Region.
	signInRegion = "us-east-1"
)

// checkFormerSubjects fails if a subject that a role has admitted before may still have a session.
func (a *identity) checkFormerSubjects(ctx context.Context, current match) error {
	if a.kind != role {
		return nil
	}
	search := admin.SearchEventsRequest{Resources: []string{a.Arn}, Refused: new(false), Since: new(time.Now().Add(-maxSession).Unix())}
	var found []match
	for _, region := range sortedSet([]string{signInRegion, a.session.Region()}) {
		var err error
		found, err = a.session.inRegion(region).appendSignIns(ctx, found, search)
		if err != nil {
			return fmt.Errorf("could not check for sessions of the role's former subjects: %s", firstLine(err))
		}
	}
	ended := append(a.session.knownBlocks(ctx), current)
	former := filter(found, func(m match) bool { return !includes(ended, m) })
	if len(former) == 0 {
		return nil
	}
	cli.ListMatches(a.session.std, "These have assumed the role before its subject changed, and are not in the report:", former, a.session.endCommand)
	return errors.New("sessions of the role's former subjects may still work: run each kmsd user block above, unless you already have")
}

// knownBlocks returns the blocked subjects, or none if it cannot list them.
func (s *session) knownBlocks(ctx context.Context) (blocked []match) {
	if s.isDenied(ctx, "kmsd:ListBlockedSubjects", "*") {
		return nil
	}
	blocks, _ := s.blocks(ctx)
	for _, b := range blocks {
		blocked = append(blocked, match{Issuer: b.Issuer, Subject: b.Subject})
	}
	return blocked
}

// checkBlock warns if the subject of a role is blocked, as after kmsd app revoke. t may be nil.
func (c *checker) checkBlock(ctx context.Context, t *rights.Trust) {
	if t == nil {
		return
	}
	if who := (match{Issuer: t.Issuer, Subject: t.Subject}); includes(c.session.knownBlocks(ctx), who) {
		c.warn("the role's subject is blocked. To lift that once any leaked token has expired: %s", c.session.subjectCommand("unblock", who))
	}
}

// rolesWithSubject names the other applications that admit the same subject. It only warns if it cannot tell.
func (a *identity) rolesWithSubject(ctx context.Context, t *rights.Trust) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, dependentsTimeout)
	defer cancel()
	roles, err := a.session.appendKind(ctx, nil, role)
	if err != nil {
		a.session.note("Warning: could not check for other applications with that subject, which stop too: %s", firstLine(err))
	}
	for _, other := range roles {
		theirs := other.trust()
		if other.Arn != a.Arn && theirs != nil && theirs.Subject == t.Subject && sameIssuer(theirs.Issuer, t.Issuer) {
			names = append(names, other.name())
		}
	}
	return names
}
