package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/wire/apis/ownership"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// A storedPolicy is an application's or team's managed policy, as read from IAM. It is managed because that can be
// three times as large as a user's inline policies.
type storedPolicy struct {
	arn      string
	exists   bool
	entity   entity
	text     string
	version  string
	attached bool // to all its holders
	shared   bool // with any other principal
	// attachments has the ARNs of all managed policies of each holder, by its kind.
	attachments map[string][]string
	// runPolicy is the ARN of the policy with which a team runs applications, even if it has none yet.
	runPolicy string
}

func (s *session) policyARN(name string) string {
	return "arn:aws:iam::" + s.account + ":policy" + s.path + s.policyName(name)
}

// loadPolicy reads the policy of an application or team. a is nil if the principal does not exist yet.
func (s *session) loadPolicy(ctx context.Context, name string, a *identity) (*storedPolicy, error) {
	attachments := map[string][]string{}
	for _, holder := range a.holders() {
		var list struct {
			ARNs []string `xml:"AttachedPolicies>member>PolicyArn"`
		}
		if err := holder.callWithName(ctx, "iam:ListAttached%sPolicies", input{}, &list); err != nil {
			return nil, err
		}
		attachments[holder.kind] = list.ARNs
	}
	p, err := s.readPolicy(ctx, s.policyARN(name), attachments)
	if err != nil {
		return nil, err
	}
	if p.exists && !s.manages(p.entity, name) {
		return nil, s.errNotManaged(p.arn)
	}
	if s.family == teams {
		p.runPolicy = ownership.RunPolicyARN(s.account, name)
	}
	return p, nil
}

// readPolicy reads any managed policy. attachments are those of the identities that should hold it.
func (s *session) readPolicy(ctx context.Context, arn string, attachments map[string][]string) (*storedPolicy, error) {
	var out struct {
		Policy struct {
			entity
			DefaultVersionId                               string
			AttachmentCount, PermissionsBoundaryUsageCount int
		}
		Document string `xml:"PolicyVersion>Document"`
	}
	p := &storedPolicy{arn: arn, attachments: attachments}
	switch err := s.Call(ctx, "iam:GetPolicy", input{"PolicyArn": arn}, &out); {
	case missing(err):
		return p, nil
	case err != nil:
		return nil, err
	}
	p.exists = true
	p.entity = out.Policy.entity
	p.version = out.Policy.DefaultVersionId
	p.attached = len(attachments) > 0 && p.holdersOf(arn) == len(attachments)
	p.shared = out.Policy.AttachmentCount+out.Policy.PermissionsBoundaryUsageCount > p.holdersOf(arn)
	err := s.Call(ctx, "iam:GetPolicyVersion", input{"PolicyArn": arn, "VersionId": p.version}, &out)
	p.text = unescape(out.Document)
	return p, err
}

// holdersOf counts the identities, such as a team's role and group, to which a managed policy is attached.
func (p *storedPolicy) holdersOf(arn string) (count int) {
	for _, attached := range p.attachments {
		if slices.Contains(attached, arn) {
			count++
		}
	}
	return count
}

// loadUnsharedPolicy reads the policy of an application or team before a change. It refuses one that another principal
// uses, whom the change would affect.
func (s *session) loadUnsharedPolicy(ctx context.Context, name string, a *identity) (*storedPolicy, error) {
	p, err := s.loadPolicy(ctx, name, a)
	if err == nil && p.shared {
		err = errShared(p)
	}
	return p, err
}

func errShared(p *storedPolicy) error {
	return fmt.Errorf("another user, group or role uses the policy %s: detach it there first", p.arn)
}

func (a *identity) errLacksPolicy() error {
	return fmt.Errorf("the %s %s lacks its policy: repeat %s create", a.session.noun, a.name(), a.session.command)
}

// putPolicy stores a document as the identity's policy, and attaches that. All rights change in one step.
func (a *identity) putPolicy(ctx context.Context, p *storedPolicy, d rights.Document) (err error) {
	switch {
	case !p.exists:
		in := a.session.pathAndTag(a.name())
		in["PolicyName"] = a.session.policyName(a.name())
		in["PolicyDocument"] = d.String()
		err = a.session.Call(ctx, "iam:CreatePolicy", in, nil)
	case !d.Equals(p.text):
		err = a.addVersion(ctx, p, d)
	}
	if err != nil {
		return err
	}
	if err := a.attach(ctx, p, p.arn); err != nil {
		return err
	}
	return a.verifyUnlocked(ctx, "the rights", func() (bool, error) {
		now, err := a.session.loadPolicy(ctx, a.name(), a)
		return err == nil && d.Equals(now.text), err
	})
}

func (a *identity) attach(ctx context.Context, p *storedPolicy, policies ...string) error {
	return a.setAttached(ctx, p, policies, true)
}

func (a *identity) detach(ctx context.Context, p *storedPolicy, policies ...string) error {
	return a.setAttached(ctx, p, policies, false)
}

// setAttached attaches managed policies to the holders of p, or detaches them, where that is a change.
func (a *identity) setAttached(ctx context.Context, p *storedPolicy, policies []string, attached bool) error {
	action := "iam:Detach%sPolicy"
	if attached {
		action = "iam:Attach%sPolicy"
	}
	for _, holder := range a.holders() {
		for _, arn := range policies {
			if slices.Contains(p.attachments[holder.kind], arn) == attached {
				continue
			}
			if err := holder.callWithName(ctx, action, input{"PolicyArn": arn}, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// addVersion replaces the text of a stored policy, and fails if another command has changed it since it was read. The
// version numbers reveal such a writer, even one that took no lock.
func (a *identity) addVersion(ctx context.Context, p *storedPolicy, d rights.Document) error {
	current, highest, err := a.deleteOldVersions(ctx, p)
	if err != nil {
		return err
	}
	if current != p.version {
		return fmt.Errorf("another command has changed the rights of %s meanwhile", a.name())
	}
	created, err := a.createVersion(ctx, p, d.String())
	if err != nil || created == highest+1 {
		return err
	}
	// The other command may have reported its success already, so its change must be the one that stays.
	restored, err := a.restoreVersion(ctx, p, created-1)
	if err == nil && restored == highest+3 { // the other's, this command's and the copy: no third writer
		return fmt.Errorf("another command has changed the rights of %s meanwhile, so this one took its change back", a.name())
	}
	return errors.Join(fmt.Errorf("this command may have undone another's change, such as a revocation: check %s", a.command("show")), err)
}

// createVersion returns the number of the new default version.
func (a *identity) createVersion(ctx context.Context, p *storedPolicy, text string) (int, error) {
	var out struct {
		Version string `xml:"PolicyVersion>VersionId"`
	}
	err := a.session.Call(ctx, "iam:CreatePolicyVersion", input{"PolicyArn": p.arn, "PolicyDocument": text, "SetAsDefault": true}, &out)
	return versionNumber(out.Version), err
}

// restoreVersion makes an earlier version the default, and returns its new number. It stores a copy, because that needs
// no further permission.
func (a *identity) restoreVersion(ctx context.Context, p *storedPolicy, number int) (int, error) {
	var out struct {
		Document string `xml:"PolicyVersion>Document"`
	}
	if err := a.session.Call(ctx, "iam:GetPolicyVersion", input{"PolicyArn": p.arn, "VersionId": "v" + strconv.Itoa(number)}, &out); err != nil {
		return 0, err
	}
	return a.createVersion(ctx, p, unescape(out.Document))
}

func versionNumber(id string) int {
	number, _ := strconv.Atoi(strings.TrimPrefix(id, "v")) // IAM's IDs are v1, v2 and so on
	return number
}

// deleteOldVersions deletes all versions of a policy but the default. It returns the default's ID, and the highest
// number that a version had.
func (a *identity) deleteOldVersions(ctx context.Context, p *storedPolicy) (current string, highest int, err error) {
	var out struct {
		Versions []struct {
			VersionId        string
			IsDefaultVersion bool
		} `xml:"Versions>member"`
	}
	err = a.session.Call(ctx, "iam:ListPolicyVersions", input{"PolicyArn": p.arn}, &out)
	for _, v := range out.Versions {
		highest = max(highest, versionNumber(v.VersionId))
		if v.IsDefaultVersion {
			current = v.VersionId
		} else if err == nil {
			err = a.session.Call(ctx, "iam:DeletePolicyVersion", input{"PolicyArn": p.arn, "VersionId": v.VersionId}, nil)
		}
	}
	return current, highest, err
}

func (a *identity) deletePolicy(ctx context.Context, p *storedPolicy) error {
	if !p.exists {
		return nil
	}
	if err := a.detach(ctx, p, p.arn); err != nil {
		return err
	}
	if _, _, err := a.deleteOldVersions(ctx, p); err != nil {
		return err
	}
	return a.session.Call(ctx, "iam:DeletePolicy", input{"PolicyArn": p.arn}, nil)
}

// deleteIfUnused deletes a managed policy that nobody has. It ignores a failure, because such a policy gives no right.
func (a *identity) deleteIfUnused(ctx context.Context, arn string) {
	if p, err := a.session.readPolicy(ctx, arn, nil); err == nil && !p.shared {
		_ = a.deletePolicy(ctx, p)
	}
}
