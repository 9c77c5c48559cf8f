package accesscmd

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

const (
	adminPolicy   = "arn:aws:iam::aws:policy/AdministratorAccess"
	auditorPolicy = "arn:aws:iam::aws:policy/KmsdAuditor"
)

// PolicyFlag names managed policies for a team.
type PolicyFlag struct {
	Policy []string `sep:"none" placeholder:"NAME" help:"A managed policy that it gets, such as AdministratorAccess or KmsdAuditor, by name or ARN."`
}

// findPolicies returns the ARNs of the policies of --policy. It refuses the policies that kmsd generates.
func (f *PolicyFlag) findPolicies(ctx context.Context, s *session) (arns []string, err error) {
	for _, name := range f.Policy {
		arn, err := s.findPolicy(ctx, name)
		if err != nil {
			return nil, fmt.Errorf("--policy %s: %w", name, err)
		}
		if strings.Contains(arn, ":policy"+apps.path) || strings.Contains(arn, ":policy"+teams.path) {
			return nil, cli.Usagef("--policy %s belongs to an application or team: name its rights instead", name)
		}
		if strings.Contains(arn, ":policy"+ownership.RunPolicyPath) {
			return nil, cli.Usagef("--policy %s stands for one team's applications: use kmsd app update with --team", name)
		}
		if prefix, isOwn := ownership.OfPolicy(arn); isOwn {
			return nil, cli.Usagef("--policy %s stands for a prefix: use%s", name, safetext.NewCommand("").Flag("--own", prefix.Name))
		}
		arns = append(arns, arn)
	}
	return sortedSet(arns), nil
}

func (s *session) findPolicy(ctx context.Context, name string) (string, error) {
	if strings.HasPrefix(name, "arn:") {
		var out struct{ Policy entity }
		err := s.Call(ctx, "iam:GetPolicy", input{"PolicyArn": name}, &out)
		return out.Policy.Arn, err
	}
	type list struct {
		ARNs []string `xml:"Policies>member>Arn"`
	}
	var found []string
	for page, err := range kmsclient.Pages[list](ctx, s.Client, "iam:ListPolicies", input{}) {
		if err != nil {
			return "", err
		}
		found = append(found, named(page.ARNs, name)...)
	}
	switch len(found) {
	case 0:
		return "", cli.Usagef("there is no managed policy of that name")
	case 1:
		return found[0], nil
	}
	return "", cli.Usagef("name one of %s", strings.Join(found, " and "))
}

// named returns the ARNs that have a name, or equal it. Like IAM, it ignores case.
func named(arns []string, name string) (found []string) {
	for _, arn := range arns {
		if strings.EqualFold(arn, name) || strings.EqualFold(path.Base(arn), name) {
			found = append(found, arn)
		}
	}
	return found
}

// otherPolicies returns a team's managed policies, except for its own and the one with which it runs applications.
func (p *storedPolicy) otherPolicies() []string {
	return without(sortedSet(slices.Concat(p.attachments[role], p.attachments[group])), []string{p.arn, p.runPolicy})
}

// policyText returns the default version of a managed policy.
func (s *session) policyText(ctx context.Context, arn string) (string, error) {
	var out struct {
		Version  string `xml:"Policy>DefaultVersionId"`
		Document string `xml:"PolicyVersion>Document"`
	}
	if err := s.Call(ctx, "iam:GetPolicy", input{"PolicyArn": arn}, &out); err != nil {
		return "", err
	}
	err := s.Call(ctx, "iam:GetPolicyVersion", input{"PolicyArn": arn, "VersionId": out.Version}, &out)
	return unescape(out.Document), err
}
