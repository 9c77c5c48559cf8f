package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/wire/admin"
)

// maxChainedSession is how long a session can last that another role session has begun.
const maxChainedSession = time.Hour

// checkSurvivingSessions fails if the audit log shows sessions in other roles that outlive a deleted application.
// A failed search is only a warning, because a repeated command would no longer find the application.
func (a *identity) checkSurvivingSessions(ctx context.Context) error {
	who, noteSessions := match{User: a.UserId, ARN: a.Arn}, a.session.noteUserSessions
	if a.kind == role {
		t := a.trust()
		if t == nil {
			a.session.note("Warning: the trust policy was edited by other means, so sessions that were chained from the role were not looked for.")
			return nil
		}
		who, noteSessions = match{Issuer: t.Issuer, Subject: t.Subject}, a.session.noteChainedSessions
	}
	found, err := noteSessions(ctx, who)
	if err != nil {
		a.session.note("Warning: could not check for its sessions in other roles, which may still work: %s", firstLine(err))
		a.session.note("An administrator can check with: %s", a.session.reportCommand(who))
	}
	if found {
		return fmt.Errorf("%s is deleted, but its sessions in other roles may still work: run each command above", a.name())
	}
	return nil
}

// noteUserSessions prints the commands that end the role sessions which a user has begun.
func (s *session) noteUserSessions(ctx context.Context, who match) (found bool, err error) {
	d := s.newDeparture(ctx, who)
	err = d.search(ctx)
	if err == nil && len(d.Read.NotSearched) > 0 {
		err = errors.New("some records were not searched")
	}
	found = s.noteSurvivingSessions(ctx, d.NotEnded)
	if found {
		s.note("To repeat the report: %s", s.reportCommand(who))
	}
	return found, err
}

// noteChainedSessions prints the command that blocks a subject, if it has recently chained a session. The report
// on a subject omits those, because it assumes a block.
func (s *session) noteChainedSessions(ctx context.Context, who match) (found bool, err error) {
	if includes(s.knownBlocks(ctx), who) {
		return false, nil
	}
	sleep.For(ctx, cli.CopyDelay)
	search := admin.SearchEventsRequest{
		Issuer: &who.Issuer, Subject: &who.Subject, WholeLog: new(true), Operation: new("AssumeRole"),
		Refused: new(false), Since: new(time.Now().Add(-maxChainedSession).Unix()), Limit: new(1),
	}
	for search.Marker == nil || *search.Marker != "" {
		page, err := s.Do(ctx, admin.SearchEvents, &search)
		if err != nil {
			return false, err
		}
		if len(page.Events) > 0 {
			s.note("To end all sessions of its subject, and refuse its tokens: %s", s.subjectCommand("block", who))
			return true, nil
		}
		search.Marker = &page.NextMarker
		sleep.For(ctx, cli.SearchInterval)
	}
	return false, nil
}
