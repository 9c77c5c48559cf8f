package keyshare

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// A change is a valid request with its holders.
type change struct {
	holders []holder
	level   string // empty if all levels are removed
	remove  bool
	// impliedTeams are the holders that the request names by the ARN of a team's role.
	impliedTeams []holder
}

func (p *policy) parseChange(in *admin.ChangeKeySharesRequest) (*change, error) {
	c := &change{remove: in.Remove != nil && *in.Remove}
	if in.Level != nil {
		c.level = *in.Level
	} else if !c.remove {
		c.level = admin.LevelUse
	}
	switch levels := levelsOf(p.key); {
	case len(levels) == 0:
		return nil, invalid("An AWS managed key cannot be shared.")
	case c.remove && c.level != "" && c.level != admin.LevelAdmin:
		return nil, invalid("A removal ends all levels, or only admin. To narrow a share, share the key again.")
	case !c.remove && !slices.Contains(levels, c.level):
		return nil, invalid("This key cannot %s. It can be shared for: %s.", c.level, strings.Join(levels, ", "))
	}
	for _, who := range in.Who {
		h, err := p.resolve(who)
		if err != nil {
			return nil, err
		}
		if h.Kind == admin.HolderAccount && c.level == admin.LevelAdmin {
			return nil, invalid("Another account cannot administer a key.")
		}
		if h.Kind == admin.HolderTeam && who.Kind != admin.HolderTeam {
			c.impliedTeams = append(c.impliedTeams, h)
		}
		if !slices.Contains(c.holders, h) {
			c.holders = append(c.holders, h)
		}
	}
	return c, nil
}

// replaces reports whether the holders' present shares of a level end.
func (c *change) replaces(level string) bool {
	return c.level == "" || (c.level == admin.LevelAdmin) == (level == admin.LevelAdmin)
}

// names returns the holders as a shape lists them.
func (c *change) names(s shape) (names []string) {
	for _, h := range c.holders {
		if s.members {
			names = append(names, h.group)
		} else {
			names = append(names, h.principal)
		}
	}
	return without(sortedSet(names), []string{""})
}

var (
	errLockout = &awstypes.Error{
		Code:    awstypes.CodeMalformedPolicy,
		Message: "You could no longer change this key's policy, so nothing was changed. Ask another administrator of the key.",
	}
	errFull = &awstypes.Error{
		Code:    awstypes.CodeLimitExceeded,
		Message: "The key policy would exceed 32768 bytes. Remove some shares first, and share with teams instead of their members.",
	}
)

// changeShares edits the policy of the call's View. The key is in the read set, so the command is decided
// again if another write has changed the policy.
func changeShares(_ context.Context, r *service.Request, in *admin.ChangeKeySharesRequest) (fsm.Args, *admin.ChangeKeySharesResponse, error) {
	p, err := openPolicy(r)
	if err != nil {
		return nil, nil, err
	}
	c, err := p.parseChange(in)
	if err != nil {
		return nil, nil, err
	}
	if err := c.checkAccounts(r, p); err != nil {
		return nil, nil, err
	}
	stored, err := p.apply(c)
	if err != nil {
		return nil, nil, err
	}
	shown, err := service.ShowPolicy(r.View, stored)
	if err != nil {
		return nil, nil, err
	}
	if !c.remove && len(shown) > iam.MaxKeyPolicy { // PutKeyPolicy must accept what GetKeyPolicy returns
		return nil, nil, errFull
	}
	if err := checkLockout(r, stored); err != nil {
		return nil, nil, err
	}
	r.Record.RequestParameters.String("policy", shown)
	r.Record.ResponseElements.String("keyId", p.key.ARN())
	command := fsm.PutKeyPolicy{Account: p.account, Region: p.key.Region, KeyID: p.key.ID, Policy: stored}
	return command, new(admin.ChangeKeySharesResponse), nil
}

// checkAccounts refuses mistyped accounts. A closed one can be removed, as can any that the policy names.
func (c *change) checkAccounts(r *service.Request, p *policy) error {
	for _, h := range c.holders {
		if h.Kind != admin.HolderAccount || r.Active(h.Name) {
			continue
		}
		_, closed := r.View.Account(h.Name)
		removable := closed || strings.Contains(p.text, h.principal)
		if !c.remove || !removable {
			return notFound(h.ShareHolder)
		}
	}
	return nil
}

func checkLockout(r *service.Request, stored string) error {
	compiled, err := iam.Parse(stored, iam.KeyPolicy)
	if err != nil {
		return err
	}
	locks, err := r.Locks(&r.Keys[0], compiled)
	if locks {
		return errLockout
	}
	return err
}

// apply returns the policy after a change. Only the statements whose holders change get a new text. An edited
// statement does not prevent the removal of other shares: the check then reports it.
func (p *policy) apply(c *change) (string, error) {
	targets := []shape{{c.level, false}, {c.level, true}}
	added := map[shape][]string{}
	for _, target := range targets {
		if !c.remove {
			added[target] = c.names(target)
		}
	}
	var texts []string
	var refusal error
	for _, s := range p.statements {
		text, err := p.edit(s, c, added[s.shape])
		refusal = cmp.Or(refusal, err)
		texts = append(texts, text)
		delete(added, s.shape)
	}
	for _, target := range targets {
		if len(added[target]) > 0 {
			texts = append(texts, target.render(p.key, added[target]))
		}
	}
	stored := policytext.Replace(p.text, texts)
	if refusal != nil && (!c.remove || stored == p.text) {
		return "", refusal
	}
	if stored == "" {
		return "", errLockout
	}
	return stored, nil
}

// edit returns the text of one statement after a change. It also drops deleted holders. With an error, the
// text is unchanged.
func (p *policy) edit(s statement, c *change, added []string) (string, error) {
	if s.level == "" {
		return s.Text, nil
	}
	holders := slices.Clone(s.holders)
	if c.replaces(s.level) {
		holders = without(holders, c.names(s.shape))
	}
	if s.edited && (len(added) > 0 || len(holders) < len(s.holders)) {
		return s.Text, invalid("The statement %s was edited by other means, so nothing was changed. "+
			"Edit it in the key policy, or give it another Sid.", s.Sid)
	}
	holders = slices.DeleteFunc(holders, p.isDeleted)
	holders = sortedSet(append(holders, added...))
	if s.edited || slices.Equal(holders, s.holders) {
		return s.Text, nil
	}
	return s.render(p.key, holders), nil
}

func (p *policy) isDeleted(id string) bool {
	_, exists := p.holderOf(id)
	return !exists
}
