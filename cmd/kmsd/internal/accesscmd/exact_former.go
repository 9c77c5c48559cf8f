package accesscmd

import (
	"context"
	"errors"

	"github.com/kmsd/kmsd/wire/apis/rights"
)

// compareFormerTeam takes an application from any team but next, which may be nil. While a former team may know one of
// the access keys, the comparison withholds new rights.
func (d *comparison) compareFormerTeam(ctx context.Context, a *identity, p *storedPolicy, next *identity) (err error) {
	former := a.formerTeam(p, next)
	if d.formerKeys, err = a.keysOfFormerTeams(ctx, former != ""); err != nil {
		return err
	}
	if former != "" {
		d.add(toRemove, "Run by", "team "+former)
		d.then(func(ctx context.Context) error {
			keys, err := a.leaveTeam(ctx, p)
			if err == nil && len(keys) > 0 && len(d.formerKeys) == 0 { // the lock binds only kmsd's commands
				return errors.New("an access key was created meanwhile, which the team " + former + " may know")
			}
			return err
		})
	}
	d.add(foreign, "Known to a former team", keyIDs(d.formerKeys)...)
	return nil
}

// noteFormerKeys says how to replace the access keys that a former team may know.
func (d *comparison) noteFormerKeys(ctx context.Context, a *identity) {
	if len(d.formerKeys) == 0 {
		return
	}
	a.session.note("A former team may know an access key of %s. Until that is deleted, --exact gives %[1]s no new right.", a.name())
	app := a.asTeamApp(ctx, "")
	isRotating := len(d.formerKeys) < len(app.keys) && d.formerKeys[0].ID == a.tag(oldKeyTag)
	if isRotating {
		a.session.note("Once the new access key is in use, run: %s", a.command("rotate").Trusted("--finish"))
		return
	}
	a.session.noteKnownKeys(app)
}

// withhold returns what both the held and the wanted rights allow, and adds a row for each wanted right that has to wait.
func (d *comparison) withhold(ctx context.Context, s *session, held, wanted rights.Set) rights.Set {
	kept := s.intersect(ctx, wanted, held)
	var all, given table
	all.addRights(wanted)
	given.addRights(kept)
	for _, row := range all.without(given) {
		d.add(foreign, "Withheld: "+row[0], row[1])
	}
	return kept
}
