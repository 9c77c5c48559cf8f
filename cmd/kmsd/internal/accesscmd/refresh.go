package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// PolicyRefresh is "kmsd policy refresh".
type PolicyRefresh struct {
	DryRun bool `help:"List the outdated policies, and change nothing."`
	cli.Confirmation
	cli.Format
	target.KmsdOnly
}

// An outdatedPolicy is a managed policy that lacks the newest text. Either Gains or Skipped is set.
type outdatedPolicy struct {
	ARN string `json:"arn"`
	// Of names the application or team.
	Of      string   `json:"of"`
	Gains   []string `json:"gains,omitempty"`
	Skipped string   `json:"skipped,omitempty"`

	holder *identity
	stored *storedPolicy
	next   rights.Document
}

func (c *PolicyRefresh) Run(ctx context.Context, std *cli.Streams) error {
	s, err := apps.connect(ctx, std, &c.KmsdOnly)
	if err != nil {
		return err
	}
	outdated, err := s.findOutdated(ctx)
	if err != nil {
		return err
	}
	if err := c.print(std, outdated); err != nil {
		return err
	}
	outdated = slices.DeleteFunc(outdated, func(o *outdatedPolicy) bool { return o.Skipped != "" })
	if len(outdated) == 0 {
		s.note("There is nothing to refresh in the account %s.", s.account)
	}
	if len(outdated) == 0 || c.DryRun {
		return nil
	}
	const question = "This gives each policy the listed actions. Earlier releases of kmsd can then no longer update it."
	if err := c.Ask(std, question); err != nil {
		return err
	}
	return s.refreshAll(ctx, outdated)
}

func (c *PolicyRefresh) print(std *cli.Streams, outdated []*outdatedPolicy) error {
	if c.JSON {
		return std.JSON(outdated)
	}
	byResult := map[string]table{}
	for _, o := range outdated {
		result := "These gain " + strings.Join(o.Gains, ", ")
		if o.Skipped != "" {
			result = "Skipped, because the policy " + o.Skipped
		}
		byResult[result] = append(byResult[result], []string{"  " + o.Of, path.Base(o.ARN)})
	}
	return printGroups(std, "The following policies lack this release's text.", byResult)
}

// findOutdated examines the policies of all applications and teams. The result is not nil.
func (s *session) findOutdated(ctx context.Context) ([]*outdatedPolicy, error) {
	outdated := []*outdatedPolicy{}
	for _, f := range []*family{apps, teams} {
		all, err := s.forFamily(f).identities(ctx)
		if err != nil {
			return nil, err
		}
		found, err := kmsclient.ReadEach(kmsclient.MaxReads, all, func(a *identity) ([]*outdatedPolicy, error) {
			return a.outdatedPolicies(ctx)
		})
		if err != nil {
			return nil, err
		}
		outdated = append(outdated, slices.Concat(found...)...)
	}
	return withoutNil(outdated), nil
}

// outdatedPolicies examines the identity's own policy and those of a team's prefixes. It returns nil for each that is current.
func (a *identity) outdatedPolicies(ctx context.Context) ([]*outdatedPolicy, error) {
	if a.session.family == teams {
		if _, err := a.loadGroup(ctx); err != nil {
			return nil, err
		}
	}
	p, err := a.session.loadPolicy(ctx, a.name(), a)
	if err != nil {
		return nil, err
	}
	r, _ := rights.Of(p.text) // no edition of the result has an edited text
	found := []*outdatedPolicy{a.compareEditions(p, r.Editions())}
	for _, prefix := range prefixes(p.otherPolicies()) {
		owned, err := a.session.readPolicy(ctx, prefix.PolicyARN(a.session.account), p.attachments)
		if err != nil {
			return nil, err
		}
		found = append(found, a.compareEditions(owned, rights.PrefixPolicy(a.session.account, prefix)))
	}
	return found, nil
}

// compareEditions says what a refresh would add to a policy, or why it is skipped. It returns nil if the policy has the
// newest text, or does not exist.
func (a *identity) compareEditions(p *storedPolicy, g rights.Generator) *outdatedPolicy {
	o := &outdatedPolicy{ARN: p.arn, Of: a.session.noun + " " + a.name(), holder: a, stored: p}
	switch stored, generated := g.EditionOf(p.text); {
	case !p.exists, stored == rights.NewestEdition:
		return nil
	case !generated:
		o.Skipped = "was edited by other means"
	case p.shared:
		o.Skipped = "is also used by another user, group or role"
	case len(g.Gains(stored)) == 0:
		o.Skipped = "has no room for the new text"
	default:
		o.Gains = g.Gains(stored)
		o.next = g(g.NewestThatFits())
	}
	return o
}

// refreshAll stores the newest text of each policy. It continues after a failure that concerns only one of them.
func (s *session) refreshAll(ctx context.Context, outdated []*outdatedPolicy) (failed error) {
	done := 0
	for _, o := range outdated {
		err := o.refresh(ctx)
		if err == nil {
			done++
			continue
		}
		failed = fmt.Errorf("%s: %w", o.ARN, err)
		if ctx.Err() != nil || kmsclient.OutcomeOf(err) == kmsclient.Unknown {
			break
		}
		s.note("Warning: %s", firstLine(failed))
	}
	s.note("Policies refreshed: %d of %d.", done, len(outdated))
	if failed != nil {
		return fmt.Errorf("%w\nRepeat the command for the rest", failed)
	}
	return nil
}

var errChangedMeanwhile = errors.New("it has changed since it was listed")

// refresh stores the policy's newest text, unless the policy has changed since it was listed. It waits only a limited
// time for the lock, because a team can keep its application locked.
func (o *outdatedPolicy) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxLockWait)
	defer cancel()
	a := o.holder
	return a.withLock(ctx, func(ctx context.Context) error {
		own, err := a.session.loadPolicy(ctx, a.name(), a)
		if err != nil {
			return err
		}
		p, err := a.session.readPolicy(ctx, o.ARN, own.attachments)
		if err != nil {
			return err
		}
		if p.text != o.stored.text || p.shared {
			return errChangedMeanwhile
		}
		return a.addVersion(ctx, p, o.next)
	})
}

// noteOutdated suggests kmsd policy refresh if that would add actions to a stored policy.
func (s *session) noteOutdated(p *storedPolicy, g rights.Generator) {
	if stored, generated := g.EditionOf(p.text); generated && len(g.Gains(stored)) > 0 {
		s.note("The policy %s is from an earlier release. An administrator can run: kmsd policy refresh%s", path.Base(p.arn), s.targetFlags)
	}
}
