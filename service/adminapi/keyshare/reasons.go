package keyshare

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// A reason is the source of a decision, as far as the caller of the check may learn it.
type reason struct {
	kind, source, remedy string
	// owner has the share or policy, if that is known.
	owner holder
}

const askAuditor = "Ask someone with kmsd:ExplainAccess to run kmsd explain --who on the key."

func (c *checker) whyAllowed(who caller, a *service.Allowed) reason {
	var why reason
	switch {
	case a.Grant != nil:
		why = reason{kind: "grant", source: "the grant " + a.Grant.ID, remedy: "Revoke it on the key's page in the console, or with RevokeGrant."}
	case a.Decision.Ground != iam.ByKeyPolicy:
		why = c.byIAMPolicy(who, a)
	case c.statements[a.Decision.Statement].isShare():
		why = c.byShare(who, c.statements[a.Decision.Statement])
	default:
		why = c.byStatement(a.Decision)
	}
	why.source += c.dependingOn(a.If)
	return why
}

func (c *checker) whyDenied(d iam.Decision) reason {
	switch {
	case d.Explicit && d.Ground == iam.ByKeyPolicy:
		return c.byStatement(d)
	case d.Explicit && c.access.Explains:
		return reason{source: "a Deny in the " + d.Ground.String() + " " + d.Policy, remedy: "Change that policy."}
	case d.Explicit:
		return reason{source: "a Deny in an IAM policy", remedy: askAuditor}
	case d.Ground == iam.ByBoundary:
		return reason{source: "its permissions boundary", remedy: "Allow these actions in that policy."}
	case d.Ground == iam.ByKeyPolicy:
		return reason{source: "the key policy, which admits neither it nor its IAM policies", remedy: c.setPolicyCommand()}
	}
	return reason{source: "the key policy, which lacks the share", remedy: "kmsd key show " + c.key.ARN()}
}

func (c *checker) byStatement(d iam.Decision) reason {
	name := fmt.Sprint("statement ", d.Statement+1)
	if d.Sid != "" {
		name += fmt.Sprintf(" (%.128s)", d.Sid)
	}
	return reason{kind: "statement", source: name + " of the key policy", remedy: c.setPolicyCommand()}
}

func (c *checker) setPolicyCommand() string { return "kmsd key policy " + c.key.ARN() + " --set FILE" }

func (c *checker) byShare(who caller, s statement) reason {
	owner := who.holder
	switch {
	case s.members && !slices.Contains(s.holders, who.holder.group):
		user, _ := c.view.Identity(who.name) // only a user has groups
		groups := append(common(user.Groups, s.holders), "")
		owner, _ = c.holderOf(groups[0])
	case !s.members && who.member != nil:
		owner = c.describe(who.member)
	}
	if owner != who.holder && !c.access.Explains { // it would show who is a member
		return reason{kind: "share", source: "another share", remedy: "kmsd key show " + c.key.ARN()}
	}
	return reason{kind: "share", source: "the share of " + owner.String(), remedy: c.unshareCommand(owner, s.level), owner: owner}
}

func (c *checker) unshareCommand(h holder, level string) string {
	command := h.addTo(safetext.NewCommand("kmsd key unshare", c.key.ARN()))
	if level == admin.LevelAdmin {
		command = command.Trusted("--admin")
	}
	return command.String()
}

func (c *checker) byIAMPolicy(who caller, a *service.Allowed) reason {
	if !c.access.Explains || a.Decisive == nil {
		return reason{kind: "iam-policy", source: "an IAM policy", remedy: askAuditor}
	}
	name := a.Decisive.Name
	identity := c.byARN(a.Decisive.Holder)
	owner := c.describe(identity)
	why := reason{kind: "iam-policy", source: "the IAM policy " + path.Base(name) + " of " + owner.String(), owner: owner}
	update := safetext.NewCommand("kmsd "+owner.Kind+" update", owner.Name)
	isTeam := owner.Kind == admin.HolderTeam && owner.principal != ""
	isGenerated := (isTeam || identity.Path == awstypes.AppPath) && strings.Contains(name, ":policy"+identity.Path)
	prefix, isOwned := ownership.OfPolicy(name)
	if isOwned {
		why.source = "the prefix " + prefix.Name + ", which " + owner.String() + " owns"
	}
	isBelowPrefix := isGenerated && strings.HasPrefix(a.Decision.Sid, ownership.KeyPrefixesSid)
	if isBelowPrefix {
		why.source = "a prefix whose keys " + owner.String() + " may use"
	}
	switch {
	case isTeam && who.holder.Kind == admin.HolderUser:
		why.remedy = leaveTeam(who.holder, owner)
	case isOwned && isTeam && who.member != nil && owner != who.holder: // the key should stay with the member's other team
		why.remedy = "Nothing to do if they belong in both teams. Otherwise run: " + leaveTeam(c.describe(who.member), owner)
	case isOwned:
		why.remedy = "kmsd key update " + c.key.ARN() + " --remove-tag " + ownership.Tag
	case isBelowPrefix:
		why.remedy = "Change the key's tag " + ownership.Tag + ", or remove the whole prefix: " + update.Trusted("--remove-key PREFIX/").String()
	case isGenerated && owner.Kind == admin.HolderApp:
		why.remedy = update.Flag("--remove-key", c.key.ARN()).Trusted("--no-rights").String() // in case it is the last one
	case isGenerated:
		why.remedy = update.Flag("--remove-key", c.key.ARN()).String()
	case isTeam && strings.HasPrefix(name, "arn:"):
		why.remedy = update.Flag("--remove-policy", path.Base(name)).String()
	case identity.Path == awstypes.PeoplePath && name == iam.AWSManagedPrefix+"AdministratorAccess":
		why.remedy = update.Trusted("--remove-admin").String()
	default:
		why.remedy = "Change or detach that policy."
	}
	return why
}

func leaveTeam(user, team holder) string {
	return safetext.NewCommand("kmsd user update", user.Name).Flag("--remove-team", team.Name).String()
}

// dependingOn names the condition keys that decide. Without kmsd:ExplainAccess, it names only those of the key policy.
func (c *checker) dependingOn(keys []string) string {
	const maxShown = 5
	if len(keys) == 0 {
		return ""
	}
	keys = sortedSet(keys)
	keys = keys[:min(len(keys), maxShown)]
	if !c.access.Explains {
		text := strings.ToLower(c.text)
		keys = slices.DeleteFunc(keys, func(key string) bool { return !strings.Contains(text, key) })
	}
	if len(keys) == 0 {
		return ", depending on conditions"
	}
	return ", depending on " + strings.Join(keys, ", ")
}
