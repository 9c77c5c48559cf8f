package appcmd

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

type updateCmd struct {
	Name string `arg:"" help:"The application."`
	RightsFlags
	RemoveKey           []string `sep:"none" placeholder:"KEY" help:"A key that the application may no longer use."`
	RemoveSecret        []string `sep:"none" placeholder:"NAME" help:"A secret that the application may no longer read."`
	RemoveParameterPath []string `sep:"none" placeholder:"PATH" help:"A path that the application may no longer read."`
	TrustFlags
	DryRun bool `help:"Print the new policy, and change nothing."`
	cli.Format
	cli.Remote
}

func (c *updateCmd) Run(ctx context.Context, std *cli.Streams) error {
	if c.empty() && len(c.RemoveKey)+len(c.RemoveSecret)+len(c.RemoveParameterPath) == 0 && c.TrustFlags == (TrustFlags{}) {
		return cli.Usagef("name a change, such as --secret NAME or --remove-key KEY")
	}
	a, err := open(ctx, std, &c.Remote, c.Name)
	if err != nil {
		return err
	}
	t, err := c.newTrust(a)
	if err != nil {
		return err
	}
	p, err := a.loadOwnPolicy(ctx, a.name(), a)
	if err != nil {
		return err
	}
	r, err := c.newRights(ctx, a, p)
	if err != nil {
		return err
	}
	if c.DryRun {
		return a.printPolicies(r, t, c.JSON)
	}
	if t != nil {
		if err := c.putTrust(ctx, a, t); err != nil {
			return err
		}
	}
	if err := a.putPolicy(ctx, p, r.policy()); err != nil {
		return err
	}
	if a, err = a.principal(ctx, "Get", a.kind, a.name(), input{}); err != nil {
		return err
	}
	return a.show(ctx, c.JSON)
}

// newTrust returns nil if the trust policy stays.
func (c *updateCmd) newTrust(a *app) (*trust, error) {
	switch old := a.trust(); {
	case c.TrustFlags == (TrustFlags{}):
		return nil, nil
	case a.kind == user:
		return nil, cli.Usagef("%s has an access key and cannot become a role: make another application with kmsd app create", c.Name)
	case old == nil:
		return nil, edited("the trust policy of " + a.Arn)
	default:
		return c.trust(*old)
	}
}

func (c *updateCmd) putTrust(ctx context.Context, a *app, t *trust) error {
	if err := c.prepareProvider(ctx, a.session, t); err != nil {
		return err
	}
	if err := a.call(ctx, "iam:UpdateAssumeRolePolicy", input{"PolicyDocument": t.policy(a.account).String()}, nil); err != nil {
		return err
	}
	c.describe(a.session, t)
	a.note("Existing sessions of the role last until they expire.")
	return nil
}

func edited(what string) error {
	return fmt.Errorf("%s was edited by other means, and an update would undo that: edit it there, or use kmsd app delete and kmsd app create", what)
}

func (c *updateCmd) newRights(ctx context.Context, a *app, p *storedPolicy) (rights, error) {
	r, generated := rightsOf(p.text)
	switch {
	case !p.attached:
		return r, fmt.Errorf("the application %s lacks its policy: repeat kmsd app create", c.Name)
	case !generated:
		return r, edited(p.arn)
	}
	if err := c.removeFrom(ctx, a, &r); err != nil {
		return r, err
	}
	if err := c.addTo(ctx, a.session, &r); err != nil {
		return r, err
	}
	for _, removed := range c.RemoveParameterPath {
		for _, path := range r.Paths {
			if strings.HasPrefix(a.pathARN(removed)+"/", path+"/") {
				return r, cli.Usagef("%s would stay readable through %s: remove that path, and add the narrower ones", removed, path)
			}
		}
	}
	if len(r.policy().Statement) == 0 {
		return r, cli.Usagef("no rights would remain: use kmsd app delete %s", c.Name)
	}
	return r, nil
}

// removeFrom only warns of a right that the application lacks, so that an update can be repeated.
func (c *updateCmd) removeFrom(ctx context.Context, a *app, r *rights) (err error) {
	const absent = "Warning: nothing to remove, because the application does not have %s."
	for _, name := range c.RemoveKey {
		arn := a.arn("kms", "key/", kmsclient.KeyID(name))
		if !keyARN.MatchString(arn) { // an ID needs no lookup, and its key may be deleted
			if arn, _, err = a.findKey(ctx, name); err != nil {
				return fmt.Errorf("--remove-key %s (kmsd app show lists the ARNs): %w", name, err)
			}
		}
		if r.Keys[arn] == "" {
			a.note(absent, arn)
		}
		delete(r.Keys, arn)
	}
	remove := func(list *[]string, arn string, matches func(entry string) bool) {
		if !slices.ContainsFunc(*list, matches) {
			a.note(absent, arn)
		}
		*list = slices.DeleteFunc(*list, matches)
	}
	for _, name := range c.RemoveSecret {
		arn := a.arn("secretsmanager", "secret:", name)
		if arn != name || slices.ContainsFunc(r.Secrets, func(entry string) bool { return withoutSuffix(entry) == arn }) { // a partial ARN
			arn += anySuffix
		}
		remove(&r.Secrets, arn, func(entry string) bool { return withoutSuffix(entry) == withoutSuffix(arn) })
	}
	for _, path := range c.RemoveParameterPath {
		arn := a.pathARN(path)
		if !pathARN.MatchString(arn) {
			return cli.Usagef("--remove-parameter-path %q: write a path such as /shop", path)
		}
		remove(&r.Paths, arn, func(entry string) bool { return strings.HasPrefix(entry+"/", arn+"/") })
	}
	return nil
}

var secretSuffix = regexp.MustCompile(`-[A-Za-z0-9?]{6}$`)

func withoutSuffix(secret string) string { return secretSuffix.ReplaceAllString(secret, "") }
