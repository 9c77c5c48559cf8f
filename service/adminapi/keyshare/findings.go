package keyshare

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

func (c *checker) report(f admin.ShareFinding) {
	if !slices.Contains(c.findings, f) {
		c.findings = append(c.findings, f)
	}
}

func (c *checker) note(kind, remedy, format string, args ...any) {
	c.report(admin.ShareFinding{Kind: kind, Note: true, Text: fmt.Sprintf(format, args...), Remedy: remedy})
}

// subject names a caller at the start of a sentence. What a whole team has is reported once for all its members.
func (c *checker) subject(who caller, why reason) string {
	switch {
	case why.owner == who.holder:
	case who.member != nil && c.access.Explains:
		return fmt.Sprintf("The member %s of %s", who.member.Name, who.holder)
	case who.member != nil:
		return "A local member of " + who.holder.String()
	case who.isNamedApart():
		return "The principal " + service.ShowPrincipal(c.view, who.name)
	case who.holder.Kind == admin.HolderTeam:
		return "The single sign-on role of " + who.holder.String()
	}
	return "The " + who.holder.Kind + " " + who.holder.Name
}

func (c *checker) reportRemaining(who caller, why reason, actions []string) {
	f := admin.ShareFinding{Kind: why.kind, Remedy: why.remedy}
	if len(common(actions, ownActions(c.key, admin.LevelUse))) == 0 {
		f.Kind = "administration"
	}
	where := ""
	if c.related {
		f.Kind = "replica"
		where = " to the related key in " + c.key.Region
	}
	f.Text = fmt.Sprintf("%s still has access%s through %s: %s.", c.subject(who, why), where, why.source, describeActions(c.key, actions))
	if len(common(actions, kmsActions("PutKeyPolicy CreateGrant ReplicateKey"))) > 0 {
		f.Text += " With that, they can give a removed right back."
	}
	if why.kind == "share" && who.holder.Kind == admin.HolderUser && why.owner.Kind == admin.HolderTeam {
		f.Text += fmt.Sprintf(" Use %s for all its members, or remove the user from the team.", why.owner.addTo(safetext.NewCommand("kmsd key unshare with")))
		f.Remedy = leaveTeam(who.holder, why.owner)
	}
	c.report(f)
}

func (c *checker) reportDenied(who caller, why reason, actions []string) {
	text := fmt.Sprintf("%s is refused by %s: %s.", c.subject(who, why), why.source, describeActions(c.key, actions))
	c.report(admin.ShareFinding{Kind: "denied", Text: text, Remedy: why.remedy})
}

// reportEdited reports the shares that a removal had to leave, even if they allow no call today.
func (c *checker) reportEdited() {
	for i, s := range c.statements {
		left := c.remove && s.edited && !s.Denies() && c.replaces(s.level)
		if left && len(common(s.holders, c.names(s.shape))) > 0 {
			why := c.byStatement(iam.Decision{Statement: i, Sid: s.Sid})
			text := "A share stays in " + why.source + ", which was edited by other means."
			c.report(admin.ShareFinding{Kind: why.kind, Text: text, Remedy: why.remedy})
		}
	}
}

func (c *checker) reportUnchecked() {
	c.report(admin.ShareFinding{
		Kind:   "unchecked",
		Text:   "Access to " + c.key.ARN() + " was not checked, because you may neither change its policy nor explain access to it.",
		Remedy: "Ask an administrator of that key to make the same change.",
	})
}

// addNotes adds what the verdict does not cover.
func (c *checker) addNotes(ctx context.Context, r *service.Request, callers []caller, grants []*fsm.Grant) {
	if c.remove {
		c.noteOtherGrants(callers, grants)
	}
	c.noteTeamsApplications()
	if c.related {
		return
	}
	endsDecryption := c.key.Spec == awstypes.SymmetricDefault && slices.Contains(c.ended(c.key), "kms:Decrypt")
	if endsDecryption {
		c.noteValues(ctx, r, callers)
	}
	if !c.remove {
		c.noteNextSteps()
	}
}

// noteOtherGrants counts the grants that a holder may have created. They outlive their creator's right.
func (c *checker) noteOtherGrants(callers []caller, grants []*fsm.Grant) {
	checked := map[string]bool{}
	for _, who := range callers {
		checked[who.name] = true
	}
	others := 0
	for _, g := range grants {
		if !checked[granteeOf(g)] {
			others++
		}
	}
	if others > 0 {
		c.note("other-grants", "kmsd audit search --key "+c.key.ARN()+" --operation CreateGrant",
			"Grants to others in %s stay in force: %d. The audit log shows who created them.", c.key.Region, others)
	}
}

func (c *checker) noteNextSteps() {
	c.noteAppTeams()
	for _, team := range c.impliedTeams {
		c.note("team", "", "That ARN belongs to %s, so the share covers its local and its single sign-on members.", team)
	}
	if slices.ContainsFunc(c.holders, func(h holder) bool { return h.Kind == admin.HolderAccount }) {
		c.note("account", "kmsd app create NAME --key "+c.key.ARN(), "An administrator of the other account decides who uses the key there.")
	}
	if c.level == admin.LevelAdmin {
		c.note("administration", "", "An administrator of a key can share it with anyone, including themselves.")
	}
	if c.isHandwritten() {
		c.note("handwritten", "In that case, use --key with kmsd app update or kmsd team update.",
			"The key policy has handwritten statements. If a tool such as Terraform manages it, its next run removes all shares.")
	}
}

// referToAdministrator rewords the remedies for a caller who may share the key only with applications.
func (c *checker) referToAdministrator(r *service.Request) {
	onlyApps := c.access != nil && c.access.Explains && !r.May(putKeyPolicy, c.key.ARN())
	if !onlyApps || r.May("iam:ListRoles", "*") { // an auditor knows whom to ask
		return
	}
	for i, f := range c.findings {
		endsOwnShare := strings.HasPrefix(f.Remedy, "kmsd key unshare "+c.key.ARN()+" --app") && !strings.HasSuffix(f.Remedy, " --admin")
		mayRun := endsOwnShare || strings.HasPrefix(f.Remedy, "kmsd key show ")
		switch {
		case mayRun || f.Remedy == "":
		case strings.HasPrefix(f.Remedy, "kmsd "):
			c.findings[i].Remedy = "An administrator can run: " + f.Remedy
		default:
			c.findings[i].Remedy = "For an administrator: " + f.Remedy
		}
	}
}
