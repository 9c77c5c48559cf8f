package nodelogs

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
)

// askOffers returns the copies of which a member has more than this node, and remembers them for Unfetched.
// That includes those of members' logs, because a member may be removed before the next call.
func (l *Logs) askOffers(ctx context.Context, member string) ([]copyInfo, error) {
	answer, err := l.send(ctx, member, &request{List: true})
	if err != nil {
		return nil, err
	}
	var offers []copyInfo
	if err := json.Unmarshal(answer, &offers); err != nil {
		return nil, err
	}
	offers = slices.DeleteFunc(offers, func(h copyInfo) bool { return !isCopy(h.Log) || !l.lacks(h) })
	l.changeContact(member, func(c *contact) { c.offers = offers })
	return offers, nil
}

func (l *Logs) dropOffer(member string, offer copyInfo) {
	l.changeContact(member, func(c *contact) {
		c.offers = slices.DeleteFunc(slices.Clone(c.offers), func(h copyInfo) bool { return h == offer })
	})
}

func (l *Logs) allOffers() (offers []copyInfo) {
	l.contactsMu.Lock()
	defer l.contactsMu.Unlock()
	for _, c := range l.contacts {
		offers = append(offers, c.offers...)
	}
	return offers
}

// Unfetched returns the sorted IDs of the former members of whose logs a member has records that this
// node has yet to fetch. For the current members' logs, see Lags.
func (l *Logs) Unfetched() (nodes []string) {
	for _, h := range l.allOffers() {
		node, _, _ := strings.Cut(h.Log, ".")
		isMember := node == l.cfg.Self || slices.Contains(l.cfg.Others(), node)
		if !isMember && l.lacks(h) {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
