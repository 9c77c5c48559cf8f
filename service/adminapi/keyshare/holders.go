package keyshare

import (
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// A holder is a user, application, team or account, with the names that a stored policy has for it.
type holder struct {
	admin.ShareHolder
	// principal is a unique ID or an account's ARN. A team has its role here, and its local members in group.
	principal, group string
	// runBy is the team that runs an application.
	runBy string
}

func (h holder) String() string {
	if strings.HasPrefix(h.Name, "arn:") {
		return h.Name
	}
	return h.Kind + " " + h.Name
}

// addTo names the holder in kmsd key share or unshare.
func (h holder) addTo(command safetext.Command) safetext.Command {
	return command.Flag("--"+h.Kind, h.Name)
}

// A directory finds the holders for the keys of one account. It never shows another account's identities.
type directory struct {
	view    *fsm.View
	account string
}

func (d directory) resolve(who admin.ShareHolder) (holder, error) {
	arn, isARN := awstypes.ParseARN(who.Name)
	var found *fsm.Identity
	switch {
	case who.Kind == admin.HolderAccount:
		return d.resolveAccount(who)
	case isARN && arn.Account != d.account:
		return holder{}, invalid("%s is not in the key's account. Name its whole account instead.", who.Name)
	case isARN:
		found = d.byARN(who.Name)
	case who.Kind == admin.HolderUser:
		found, _ = d.view.IdentityNamed(d.account, fsm.KindUser, who.Name)
	case who.Kind == admin.HolderTeam:
		found = d.named(awstypes.TeamPath, awstypes.TeamPrefix+who.Name, fsm.KindRole)
	default:
		found = d.named(awstypes.AppPath, who.Name, fsm.KindUser, fsm.KindRole)
	}
	if found == nil || (found.Kind == fsm.KindGroup && who.Kind != admin.HolderTeam) {
		return holder{}, notFound(who)
	}
	return d.describe(found), nil
}

func (d directory) resolveAccount(who admin.ShareHolder) (holder, error) {
	switch {
	case !awstypes.ValidAccount(who.Name):
		return holder{}, invalid("%s is not an account's ID, which has 12 digits.", who.Name)
	case who.Name == d.account:
		return holder{}, invalid("The account %s owns the key. Name its users, teams or applications instead.", who.Name)
	}
	return holder{ShareHolder: who, principal: awstypes.RootARN(who.Name)}, nil
}

func notFound(who admin.ShareHolder) error {
	return &awstypes.Error{Code: awstypes.CodeNotFound, Message: fmt.Sprintf("There is no %s %s.", who.Kind, who.Name)}
}

// named returns the first identity of the kinds that has a path and a name, or nil.
func (d directory) named(path, name string, kinds ...fsm.IdentityKind) *fsm.Identity {
	for _, kind := range kinds {
		if i, ok := d.view.IdentityNamed(d.account, kind, name); ok && i.Path == path {
			return i
		}
	}
	return nil
}

// byARN returns a user, role or group of the account, or nil.
func (d directory) byARN(arn string) *fsm.Identity {
	name := arn[strings.LastIndexByte(arn, '/')+1:]
	for _, kind := range []fsm.IdentityKind{fsm.KindUser, fsm.KindRole, fsm.KindGroup} {
		if i, ok := d.view.IdentityNamed(d.account, kind, name); ok && i.ARN() == arn {
			return i
		}
	}
	return nil
}

// holderOf returns the holder behind a stored name. It returns false for a deleted one.
func (d directory) holderOf(id string) (holder, bool) {
	if account, _ := iam.GranteeARN(id); account != "" {
		return holder{Kind: admin.HolderAccount, Name: account, principal: id}, true
	}
	i, ok := d.view.Identity(id)
	if !ok || i.Account != d.account {
		return holder{}, false
	}
	return d.describe(i), true
}

// describe returns the holder to which an identity belongs. Roles and groups that kmsd's commands did not
// make go by their ARNs.
func (d directory) describe(i *fsm.Identity) holder {
	if team, ok := d.teamOf(i); ok {
		return team
	}
	h := holder{Kind: admin.HolderApp, Name: i.ARN(), principal: i.ID, runBy: d.teamOfApp(i)}
	switch {
	case i.Kind == fsm.KindGroup:
		return holder{Kind: admin.HolderTeam, Name: i.ARN(), group: i.ID}
	case i == d.named(awstypes.AppPath, i.Name, fsm.KindUser, fsm.KindRole):
		h.Name = i.Name
	case i.Kind == fsm.KindUser:
		h.ShareHolder = admin.ShareHolder{Kind: admin.HolderUser, Name: i.Name}
	}
	return h
}

// teamOf returns the team of which an identity is the role or the group.
func (d directory) teamOf(i *fsm.Identity) (holder, bool) {
	if i.Kind == fsm.KindUser || i.Path != awstypes.TeamPath {
		return holder{}, false
	}
	role := d.named(awstypes.TeamPath, i.Name, fsm.KindRole)
	if role == nil {
		return holder{}, false
	}
	name, ok := strings.CutPrefix(role.Name, awstypes.TeamPrefix)
	team := holder{Kind: admin.HolderTeam, Name: name, principal: role.ID}
	if group := d.named(awstypes.TeamPath, i.Name, fsm.KindGroup); group != nil {
		team.group = group.ID
	}
	return team, ok
}
