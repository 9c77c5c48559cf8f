package rights

import "slices"

// An Edition is one text of a generated policy. A released text never changes, because the commands recognize
// their policies by it. A stored policy keeps its edition until kmsd policy refresh raises it.
type Edition int

const (
	firstEdition Edition = iota + 1
	// secondEdition adds batches of secrets and references to them. Prefixes and invitations begin with it.
	secondEdition
	// thirdEdition lets applications read what Terraform asks for, and owners explain access to their values.
	// It names an invited person by a variable.
	thirdEdition
	// fourthEdition lets those who create keys turn on their rotation.
	fourthEdition

	// NewestEdition is that of new policies.
	NewestEdition = fourthEdition
)

// A Generator returns one policy in any edition.
type Generator func(Edition) Document

// EditionOf returns the newest edition that generates a text. It returns false for a text that was edited.
func (g Generator) EditionOf(text string) (Edition, bool) {
	for e := NewestEdition; e >= firstEdition; e-- {
		if g(e).Equals(text) {
			return e, true
		}
	}
	return 0, false
}

// NewestThatFits returns the edition for a new policy.
func (g Generator) NewestThatFits() Edition {
	for e := NewestEdition; e > secondEdition; e-- {
		if g(e).Fits() {
			return e
		}
	}
	return secondEdition
}

// Gains returns the actions that a refresh adds to any statement of a stored edition.
func (g Generator) Gains(stored Edition) (actions []string) {
	before := map[string][]string{}
	for _, s := range g(stored).Statement {
		before[s.Sid] = s.Action
	}
	for _, s := range g(g.NewestThatFits()).Statement {
		wasAllowed := func(action string) bool { return slices.Contains(before[s.Sid], action) }
		actions = append(actions, slices.DeleteFunc(slices.Clone(s.Action), wasAllowed)...)
	}
	return sortedSet(actions)
}
