package service

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// The sections of the list, in order. A marker is a principal's position in the list:
//
//	accounts/<ID>/root
//	accounts/<ID>/user/<name>
//	accounts/<ID>/role/<name>
//	services/<name>
//	sessions/<role ID>:<name> or sessions/<ARN of a federated user>
//	grants/-<ID>
//	stores/<name>
//	named/<number>
//	grantees/-<grant ID>
//
// Only confined questions have the last two, which replace other accounts and services.
const (
	inAccounts = "accounts"
	inServices = "services"
	inSessions = "sessions"
	inGrants   = "grants"
	inStores   = "stores"
	inNamed    = "named"
	inGrantees = "grantees"
)

// beforeGrantID marks a position among grants. Nodes of f8cddcc2 refuse one without it.
const beforeGrantID = "-"

// candidates iterates over the principals that could be allowed, starting after a marker. For a
// position that has no such principal it yields the zero Principal, so that the position counts
// toward the page's limits.
func (w *whoQuery) candidates(after string) iter.Seq2[string, awstypes.Principal] {
	if _, ok := federationCallers[w.action.name]; ok {
		return w.providers(after)
	}
	names := []string{inAccounts, inServices, inSessions, inGrants, inStores}
	parts := []func(string, yield) bool{w.accounts, w.services, w.sessions, w.grants, w.stores}
	if w.q.confinedTo != "" {
		names, parts = append(names, inNamed, inGrantees), append(parts, w.named, w.grantees)
	}
	return func(yield func(string, awstypes.Principal) bool) {
		part, rest, _ := strings.Cut(after, "/")
		for i := max(0, slices.Index(names, part)); i < len(parts); i++ {
			if !parts[i](rest, func(marker string, p awstypes.Principal) bool { return yield(names[i]+"/"+marker, p) }) {
				return
			}
			rest = ""
		}
	}
}

// providers iterates over the identity providers of the role's account, each representing the
// callers that it authenticates. Their markers are numbers, because a URL may be too long for a
// marker.
func (w *whoQuery) providers(after string) iter.Seq2[string, awstypes.Principal] {
	arn, _ := awstypes.ParseARN(w.q.Resource)
	done, _ := strconv.Atoi(after)
	return func(yield func(string, awstypes.Principal) bool) {
		var all []string
		for _, p := range w.r.View.OpenIDProviders(arn.Account) {
			all = append(all, p.ARN())
		}
		for _, p := range w.r.View.SAMLProviders(arn.Account) {
			all = append(all, p.ARN())
		}
		for i := min(max(0, done), len(all)); i < len(all); i++ {
			if !yield(strconv.Itoa(i+1), simulatedProviderUser(arn.Account, all[i])) {
				return
			}
		}
	}
}

// yield receives a principal and its marker within a section, and reports whether to continue.
type yield func(marker string, p awstypes.Principal) bool

// whoBatchSize is how many records are read at a time.
const whoBatchSize = 100

func (w *whoQuery) accounts(after string, yield yield) bool {
	id, inside, _ := strings.Cut(after, "/")
	if w.onlyAccount != "" {
		return w.account(w.onlyAccount, inside, yield)
	}
	if id != "" && accountActive(w.r.View, id) && !w.account(id, inside, yield) {
		return false
	}
	for more := true; more; {
		var list []*fsm.Account
		list, more = w.r.View.Accounts(id, whoBatchSize)
		for _, a := range list {
			id = a.ID
			if a.Status == fsm.StatusActive && !w.account(id, "", yield) {
				return false
			}
		}
	}
	return true
}

func (w *whoQuery) account(id, after string, yield yield) bool {
	if after == "" && !yield(id+"/root", awstypes.RootPrincipal(id, "")) {
		return false
	}
	from, name, _ := strings.Cut(after, "/")
	for _, kind := range []string{"user", "role"} {
		if from == "role" && kind == "user" {
			continue
		}
		if from != kind {
			name = ""
		}
		for more := true; more; {
			var list []*fsm.Identity
			list, more = w.r.View.Identities(id, kinds[kind], name, whoBatchSize)
			for _, i := range list {
				name = strings.ToLower(i.Name)
				if !yield(id+"/"+kind+"/"+name, callerOf(i, "")) {
					return false
				}
			}
		}
	}
	return true
}

// services yields the cluster's service principals, which only key policies can allow.
func (w *whoQuery) services(after string, yield yield) bool {
	if w.resourcePolicy == nil || w.resourcePolicy.Kind != KindKey || w.q.confinedTo != "" {
		return true
	}
	for _, name := range slices.Sorted(slices.Values(w.r.View.ServiceNames(w.r.View.Meta().OperatorAccount))) {
		if name <= after {
			continue
		}
		p, _, err := simulatedService(w.r.View, name)
		if err == nil && !yield(name, p) {
			return false
		}
	}
	return true
}

// sessions yields the sessions that the policies name or that may retire the question's grant. A role
// represents all other sessions.
func (w *whoQuery) sessions(after string, yield yield) bool {
	names := w.policyPrincipals()
	if region, key := w.key(); w.q.GrantID != "" {
		g, _ := w.r.View.Grant(region, key, w.q.GrantID) // begin has found it
		if w.firstGrantOf(g.Retiring) == "" {            // otherwise grants yields it
			names = append(names, g.Retiring)
		}
	}
	if w.q.confinedTo != "" { // a marker must not show another account's unique IDs
		names = slices.DeleteFunc(names, func(name string) bool { return w.session(name).Type == "" })
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if name > after && !yield(name, w.session(name)) {
			return false
		}
	}
	return true
}

// grants yields the sessions that the keys' grants name, and the policies do not.
func (w *whoQuery) grants(after string, yield yield) bool {
	named := w.policyPrincipals()
	return w.eachGrantee(after, yield, func(g *fsm.Grant) awstypes.Principal {
		if _, isNamed := slices.BinarySearch(named, g.Grantee); isNamed {
			return awstypes.Principal{}
		}
		return w.session(g.Grantee)
	})
}

// key returns the Region and the ID of the resource, if that is a key.
func (w *whoQuery) key() (region, id string) {
	arn, _ := awstypes.ParseARN(w.q.Resource)
	return arn.Region, strings.TrimPrefix(arn.Resource, "key/")
}

// stores yields the key stores that contain the key.
func (w *whoQuery) stores(after string, yield yield) bool {
	if w.resourcePolicy == nil || w.resourcePolicy.Kind != KindKey {
		return true
	}
	arn, _ := awstypes.ParseARN(w.q.Resource)
	for _, s := range w.r.View.XKSProxyStores(arn.Account) {
		if s.Name > after && slices.Contains(s.Keys, w.q.Resource) && !yield(s.Name, storePrincipal(s)) {
			return false
		}
	}
	return true
}

// session returns the role session or federated user that a policy or grant refers to by name. It
// returns the zero Principal for other names and for principals that no longer exist.
func (w *whoQuery) session(name string) awstypes.Principal {
	if !strings.Contains(name, ":") {
		return awstypes.Principal{}
	}
	p, ok, err := lookupPrincipal(w.r.View, name)
	if !ok || err != nil || p.BoundName() != name || !accountActive(w.r.View, p.Account) || w.isExternal(&p) {
		return awstypes.Principal{}
	}
	return p
}
