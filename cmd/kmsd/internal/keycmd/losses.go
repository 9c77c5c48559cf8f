package keycmd

import (
	"context"
	"maps"
	"reflect"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// losses are the rights that a change ends.
type losses struct {
	Certain partialList[right] `json:"losesAccess"`
	// Possible has the losses that depend on another account's policies, on conditions, or on unchecked values.
	Possible []right `json:"mayLoseAccess"`
}

func (l *losses) any() bool { return l.Certain.mayHaveItems() || len(l.Possible) > 0 }

// lossesWithout finds who loses access to the key if some of its aliases are removed.
func (d *details) lossesWithout(ctx context.Context, aliases ...string) losses {
	if d.Aliases.failure != "" {
		return losses{Certain: partialList[right]{Items: []right{}, gap: d.Aliases.gap}, Possible: []right{}}
	}
	remaining := slices.DeleteFunc(slices.Clone(d.Aliases.Items), func(name string) bool { return slices.Contains(aliases, name) })
	return d.compare(ctx, d.narrowUses(ctx, false), d.ARN, remaining)
}

// compare finds the uses that the key keyARN would not allow. Unless aliases is nil, it asks as if that key had those.
func (d *details) compare(ctx context.Context, uses useList, keyARN string, aliases []string) losses {
	before := slices.DeleteFunc(slices.Clone(uses.all), func(u use) bool { return len(u.allowed) == 0 })
	var questions []question
	for _, u := range before {
		questions = append(questions, u.about(keyARN, aliases))
	}
	if uses.gap.failed(d.access.ask(ctx, questions)) {
		before = nil
	}
	certain, possible := rightsByPrincipal{}, rightsByPrincipal{}
	valuesMatter := false
	for i, u := range before {
		after := byPrincipal(d.access.answer(questions[i]))
		for _, who := range u.allowed {
			then, listed := after[who.Principal]
			lost := !listed || (len(then.If) > 0 && len(who.If) == 0)
			switch {
			case lost && !u.unconfirmed:
				certain.add(who, u)
			case lost || u.mayLose(who, then, keyARN == d.ARN):
				possible.add(who, u)
			}
			dependsOnValue := keyARN != d.ARN && len(then.If) > 0
			valuesMatter = valuesMatter || (u.unconfirmed && (lost || dependsOnValue))
		}
	}
	maps.DeleteFunc(possible, func(principal string, _ right) bool { return certain[principal].Principal != "" })
	return losses{partialList[right]{certain.sorted(), uses.gapIf(valuesMatter)}, possible.sorted()}
}

// mayLose reports whether a principal that is still listed after a change may be allowed fewer calls. The node names
// the condition keys, but not the values for which they are tested.
func (u use) mayLose(before, after admin.AllowedPrincipal, sameKey bool) bool {
	sameSource := before.GrantID == after.GrantID && reflect.DeepEqual(before.Statement, after.Statement)
	switch {
	case !sameKey && isOtherAccount(before):
		return true
	case len(after.If) == 0:
		return false
	case !sameSource || !slices.Equal(before.If, after.If):
		return true
	case sameKey:
		return slices.Contains(after.If, "kms:requestalias")
	}
	// Another key can have another Deny. For an unconfirmed use, the list already says that it is incomplete.
	return !u.unconfirmed
}

// addTo adds who loses something, and how to prevent that. A pipe gets every name.
func (l *losses) addTo(t *table, what, repair string) {
	add := func(label string, rights []right, g gap) {
		lines := t.named(texts(rights))
		if t.terminal {
			lines = inOneLine(lines, maxShown)
		}
		t.addLines(label, lines, len(lines), g)
	}
	if l.Certain.mayHaveItems() || len(l.Possible) == 0 {
		add("Loses "+what, l.Certain.Items, l.Certain.gap)
	}
	if len(l.Possible) > 0 {
		add("May lose "+what, l.Possible, gap{})
	}
	if slices.ContainsFunc(l.Possible, func(r right) bool { return len(r.conditions) > 0 }) {
		t.add("Check first", "their conditions may still allow the same calls, and a share would not have those conditions")
	}
	if len(l.Certain.Items)+len(l.Possible) > 0 {
		t.add("To keep it", repair)
	}
}

func shareAdvice(keyARN string) string {
	return "allow this key in their policies, or let them use it directly: kmsd key share " + keyARN + " --app NAME"
}

// confirmChange asks before a change. A script needs --yes only if the change may break something, and then gets
// the table as a warning.
func confirmChange(std *cli.Streams, c *cli.Confirmation, t *table, effect string, mayBreak bool) error {
	asksAnyway := !c.Yes && std.Attended()
	if !asksAnyway && !mayBreak {
		return nil
	}
	if c.Yes { // the change does not depend on standard error
		_ = safetext.Fprintf(std.Err, "kmsd: warning: %s\n", effect)
		_ = std.ErrTable(t.finish()...)
		return nil
	}
	if err := std.ErrTable(t.finish()...); err != nil {
		return err
	}
	if std.Interactive() && !std.Attended() { // nobody would see the question
		return cli.Usagef("%s\nNothing was done: to go ahead, pass --yes", safetext.Line(effect))
	}
	return c.Ask(std, safetext.Line(effect))
}
