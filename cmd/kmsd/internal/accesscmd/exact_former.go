package accesscmd

import (
	"context"
	"errors"
	"maps"
	"slices"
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

// withhold returns the wanted rights that the held ones already cover, and adds a row for each of the others.
func (d *comparison) withhold(ctx context.Context, s *session, held, wanted rights) rights {
	kept := wanted.coveredBy(ctx, s, held)
	var all, given table
	all.addRights(wanted)
	given.addRights(kept)
	for _, row := range all.without(given) {
		d.add(foreign, "Withheld: "+row[0], row[1])
	}
	return kept
}

// coveredBy returns the part of r that allows no more than held. So a narrower right can replace a wider one at once.
func (r rights) coveredBy(ctx context.Context, s *session, held rights) rights {
	r.Keys = maps.Clone(r.Keys)
	maps.DeleteFunc(r.Keys, func(key, _ string) bool {
		return held.Keys[key] == "" && !s.isBelow(ctx, key, held.prefixesOfKeys())
	})
	r.KeyPrefixes = covered(r.KeyPrefixes, held.KeyPrefixes)
	r.CreateKeys = covered(r.CreateKeys, held.CreateKeys)
	r.Secrets = covered(r.Secrets, held.allSecrets())
	r.WriteSecrets = covered(r.WriteSecrets, held.WriteSecrets)
	r.Paths = covered(r.Paths, trees(held.Paths))
	r.ReadParameters = covered(r.ReadParameters, held.allParameters())
	r.WriteParameters = covered(r.WriteParameters, held.WriteParameters)
	return r
}

// covered returns the entries that are among the held ones, or below a held prefix.
func covered(entries, held []string) []string {
	return filter(entries, func(entry string) bool {
		return slices.ContainsFunc(held, func(wider string) bool { return wider == entry || covers(wider, entry) })
	})
}
