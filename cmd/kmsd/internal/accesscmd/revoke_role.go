package accesscmd

import (
	"context"
	"fmt"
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
