package appcmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

type createCmd struct {
	Name string `arg:"" help:"The name of the application, and of its IAM user or role."`
	RightsFlags
	TrustFlags
	DryRun bool `help:"Print the policy, and change nothing."`
	cli.Format
	cli.Remote
}

func (c *createCmd) Run(ctx context.Context, std *cli.Streams) error {
	if c.empty() {
		return cli.Usagef("name what the application may use, with --key, --secret or --parameter-path")
	}
	s, err := connect(ctx, std, &c.Remote)
	if err != nil {
		return err
	}
	t, err := c.trust(trust{Audience: s.defaultAudience()})
	if err != nil {
		return err
	}
	r := noRights()
	if err := c.addTo(ctx, s, &r); err != nil {
		return err
	}
	if c.DryRun {
		return s.printPolicies(r, t, c.JSON)
	}
	a, err := c.ensure(ctx, s, r, t)
	if err != nil {
		return err
	}
	o := output{json: c.JSON, warnings: a.check(ctx, r)}
	if t != nil {
		c.describe(s, t)
		return o.print(a, roleVariables(a.Arn, t))
	}
	return c.firstKey(ctx, a, o)
}

// ensure creates whatever is missing of the provider, the principal and its policy.
func (c *createCmd) ensure(ctx context.Context, s *session, r rights, t *trust) (*app, error) {
	a, err := s.find(ctx, c.Name)
	if err != nil {
		return nil, err
	}
	p, err := s.loadOwnPolicy(ctx, c.Name, a)
	if err != nil {
		return nil, err
	}
	kind, in := user, input{"Path": appPath, "Tags": []input{tag(appTag, c.Name)}}
	if t != nil {
		kind, in["AssumeRolePolicyDocument"] = role, t.policy(s.account).String()
	}
	if a != nil && (a.kind != kind || p.attached && !r.policy().equals(p.text) ||
		t != nil && !t.policy(s.account).equals(unescape(a.AssumeRolePolicyDocument))) {
		return nil, fmt.Errorf("the application %[1]s exists with other settings: see kmsd app show %[1]s, and use kmsd app update", c.Name)
	}
	if err := c.prepareProvider(ctx, s, t); err != nil {
		return nil, err
	}
	if a == nil {
		if a, err = s.principal(ctx, "Create", kind, c.Name, in); err != nil {
			return nil, err
		}
	}
	if err := a.putPolicy(ctx, p, r.policy()); err != nil {
		return nil, c.incomplete(err)
	}
	return a, nil
}

// firstKey fails if there is no key to print, so that no script continues with its own credentials instead.
func (c *createCmd) firstKey(ctx context.Context, a *app, o output) error {
	keys, err := a.deleteAbandonedKeys(ctx)
	if err != nil {
		return err
	}
	if len(keys) > 0 {
		return fmt.Errorf("the application %[1]s is complete, and its access key cannot be shown again: kmsd app rotate %[1]s prints a new one", c.Name)
	}
	if err := a.issue(ctx, "", o); err != nil {
		return c.incomplete(err)
	}
	a.note("Created %s. Its secret access key is shown only this once.", a.Arn)
	return nil
}

func (c *createCmd) incomplete(err error) error {
	return fmt.Errorf("%w\nRepeat the command to complete the application, or run kmsd app delete %s", err, c.Name)
}
