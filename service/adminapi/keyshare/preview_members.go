package keyshare

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// A preview compares at most maxMembers users and as many roles, and stops after membersTime.
const (
	maxMembers  = service.WhoPrincipals
	membersTime = 500 * time.Millisecond
)

// changedForMembers returns the actions about which two policies say different things to users and roles that no
// Principal element names: in statements for the account, and in those for anyone that test the caller's ARN.
func changedForMembers(first, second rules) (changed actionSet) {
	for _, policy := range []rules{first, second} {
		for r := range policy[thisAccount] {
			changed |= first[thisAccount][r] ^ second[thisAccount][r]
		}
		for r := range policy[anyone] {
			if strings.Contains(strings.ToLower(r.conditions.Value()), "aws:principalarn") {
				changed |= first[anyone][r] ^ second[anyone][r]
			}
		}
	}
	return changed
}

// addMembers lists the users and roles that gain or lose the changed actions. That shows what IAM policies say, so it
// needs kmsd:ExplainAccess.
func (c comparison) addMembers(r *service.Request, proposed string, changed actionSet, out *admin.AccessChanges) error {
	if changed == 0 {
		return nil
	}
	access := r.KeyAccess(c.key)
	if access == nil || !access.Explains {
		out.Notes = append(out.Notes, "You need kmsd:ExplainAccess to see which users and roles of this account are affected.")
		return nil
	}
	bound, errBind := service.BindPolicy(c.view, proposed)
	policy, errParse := iam.Parse(bound, iam.KeyPolicy)
	if err := cmp.Or(errBind, errParse); err != nil {
		return err
	}
	users, moreUsers := c.view.Identities(c.account, fsm.KindUser, "", maxMembers)
	roles, moreRoles := c.view.Identities(c.account, fsm.KindRole, "", maxMembers)
	incomplete := moreUsers || moreRoles
	began := time.Now()
	for _, member := range slices.Concat(users, roles) {
		if time.Since(began) > membersTime {
			incomplete = true
			break
		}
		if err := c.addMember(access, policy, member, changed, out); err != nil {
			return err
		}
		c.view.ForgetReads()
	}
	if incomplete {
		out.Notes = append(out.Notes, "Not all users and roles of this account were compared, so more of them may be affected.")
	}
	return nil
}

func (c comparison) addMember(access *service.KeyAccess, proposed *iam.Policy, member *fsm.Identity, changed actionSet, out *admin.AccessChanges) error {
	var before, after reach
	for i, action := range c.actions {
		bit := actionSet(1) << i
		if changed&bit == 0 {
			continue
		}
		now, errNow := access.Allowed(member.ID, action)
		then, errThen := access.AllowedUnder(proposed, member.ID, action)
		if err := cmp.Or(errNow, errThen); err != nil {
			return err
		}
		before.add(bit, now)
		after.add(bit, then)
	}
	who := c.describePrincipal(member.ARN())
	c.addWidening(&out.Gains, who, before, after)
	c.addWidening(&out.Losses, who, after, before)
	return nil
}

// A reach has the actions that a principal is allowed in all calls, and in at least some.
type reach struct{ all, some actionSet }

func (r *reach) add(action actionSet, allowed *service.Allowed) {
	if allowed == nil {
		return
	}
	r.some |= action
	if len(allowed.If) == 0 {
		r.all |= action
	}
}

// addWidening lists what the second reach has beyond the first.
func (c comparison) addWidening(changes *[]admin.AccessChange, who string, first, second reach) {
	whole := second.all &^ first.some
	partial := (second.all &^ first.all) | (second.some &^ first.some)
	c.add(changes, who, whole, "", false)
	c.add(changes, who, partial&^whole, "", true)
}
