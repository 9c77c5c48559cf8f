package keycmd

import "context"

// gains are the rights that a new key gives and the old one does not, as after a Deny that names only the old key.
type gains struct{ partialList[right] }

// findGains compares the keys in the other direction: a gain is what moving back would certainly end. Unless aliases is
// nil, it asks as if the new key had those.
//
// With onlyValues, only the calls for the stored values count. Nobody is checked for the right to a value itself,
// because the node omits from a value's readers those whom its current key refuses.
func (d *details) findGains(ctx context.Context, next *key, aliases []string, onlyValues bool) gains {
	if d.generalUses.gap.failure != "" {
		return gains{partialList[right]{Items: []right{}, gap: d.generalUses.gap}}
	}
	var uses []use
	for _, u := range d.generalUses.all {
		if u.storesValues() || (!onlyValues && !isLookup(u.action)) {
			uses = append(uses, use{question: u.about(next.ARN, aliases), route: u.route})
		}
	}
	moved := &details{key: next, Secrets: d.Secrets, Parameters: d.Parameters, access: d.access}
	moved.generalUses = moved.access.answerUses(ctx, uses)
	list, pending := moved.splitUses(onlyValues)
	confirmed, err := moved.confirmUses(ctx, pending, false)
	list.gap.failed(err)
	list.all = append(list.all, confirmed...)
	return gains{moved.compare(ctx, list, d.ARN, nil).Certain}
}

// addTo adds who may use only the new key. It does not repeat a caveat of the losses.
func (g *gains) addTo(t *table, lost *losses) {
	caveat := g.gap
	if caveat == lost.Certain.gap {
		caveat = gap{}
	}
	lines := t.named(texts(g.Items))
	if len(lines) == 0 && caveat.Incomplete == "" {
		return
	}
	if t.terminal {
		lines = inOneLine(lines, maxShown)
	}
	t.addLines("May gain access", lines, len(lines), caveat)
	if len(g.Items) > 0 {
		t.add("", "only the new key allows this: if a Deny names the old key, add the new one")
	}
}
