package accesscmd

import "slices"

// An edition is one text of a generated policy. A released text never changes, because the commands recognize
// their policies by it. A stored policy keeps its edition until kmsd policy refresh raises it.
type edition int

const (
	firstEdition edition = iota + 1
	// secondEdition adds batches of secrets and references to them. Prefixes and invitations begin with it.
	secondEdition
	// thirdEdition lets applications read what Terraform asks for, and owners explain access to their values.
	// It names an invited person by a variable.
	thirdEdition

	newestEdition = thirdEdition
)

// A generator returns one policy in any edition.
type generator func(edition) document

// editionOf returns the newest edition that generates a text. It returns false for a text that was edited.
func (g generator) editionOf(text string) (edition, bool) {
	for e := newestEdition; e >= firstEdition; e-- {
		if g(e).equals(text) {
			return e, true
		}
	}
	return 0, false
}

// newestThatFits returns the edition for a new policy.
func (g generator) newestThatFits() edition {
	if g(newestEdition).fits() {
		return newestEdition
	}
	return secondEdition
}

func (d document) fits() bool { return len(d.String()) <= maxPolicy }

// gains returns the actions that a refresh adds to any statement of a stored edition.
func (g generator) gains(stored edition) (actions []string) {
	before := map[string][]string{}
	for _, s := range g(stored).Statement {
		before[s.Sid] = s.Action
	}
	for _, s := range g(g.newestThatFits()).Statement {
		actions = append(actions, without(s.Action, before[s.Sid])...)
	}
	return sortedSet(actions)
}

// addAction adds an action to the statements with some IDs.
func (d document) addAction(action string, sids ...string) {
	for i, s := range d.Statement {
		if slices.Contains(sids, s.Sid) {
			d.Statement[i].Action = sortedSet(slices.Concat(s.Action, []string{action}))
		}
	}
}
