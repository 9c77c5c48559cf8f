package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// trustsNobody is the trust policy of a role that exists only so that key policies can name it.
const trustsNobody = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}]}`

// The commands under these purposes lack the rights, so they fail if they are pasted without a decision.
const (
	createDeniedRoles = "A policy denies these roles. Create an application for each, and add its rights to the command. " +
		"It gets all that the policies allow the role, so if no program uses the role, pass --no-rights and discard the access key"
	createDeniedUsers = "A policy denies these users. Create either a person or an application for each, and add its rights to the command"
)

// addMissing records a principal that the target lacks, and how to create it. A name that any key denies gets no
// placeholder: the Deny would apply to that, and the program would have to use another name.
func (a *adaptation) addMissing(ctx context.Context, u use, others namesakes) error {
	all, err := a.survey(ctx)
	if err != nil {
		return err
	}
	known := all.named(u.name)
	denied := slices.IndexFunc(known, func(s surveyed) bool {
		_, exists := others.find(s.principal)
		return s.deniedBy != "" && !exists
	})
	taken := slices.IndexFunc(others, func(other identity) bool { return other.kind == u.kind })
	switch {
	case taken >= 0:
		a.missing = append(a.missing, fmt.Sprintf("%s (it has %s)", u, others[taken]))
		a.needsHand = true
	case u.isRestricted:
		a.missing = append(a.missing, u.String()+" (denied)")
		if !a.adviseSuccessor(u.principal, others) {
			a.needsHand = true
		}
	case denied >= 0:
		a.missing = append(a.missing, fmt.Sprintf("%s (denied by %s)", u, known[denied].deniedBy))
		if !a.adviseSuccessor(known[denied].principal, others) {
			purpose := fmt.Sprintf("First give %s a pair whose policy does not name %s, and then run this command again", known[denied].deniedBy, known[denied])
			a.remedies = append(a.remedies, remedy{Purpose: purpose})
		}
	case (u.isApplication() || u.isPerson()) && a.target.client.Target().IsAWS(): // the program has another ARN there
		a.missing = append(a.missing, u.String())
		a.needsHand = true
	default:
		a.missing = append(a.missing, u.String())
		a.advisePlaceholder(u.principal, known)
	}
	return nil
}

// adviseSuccessor reports whether a new application or person could take a denied principal's place.
func (a *adaptation) adviseSuccessor(p principal, others namesakes) bool {
	if p.isSignOnOrSession() || len(others) > 0 || a.target.client.Target().IsAWS() {
		return false
	}
	create := func(family string) string {
		return safetext.NewCommand("kmsd "+family+" create", p.name).Trusted(a.targetFlags).String()
	}
	r := remedy{Purpose: createDeniedRoles, Commands: []string{create("app")}, deniedName: p.name}
	if p.kind == kindUser {
		r.Purpose = createDeniedUsers
		r.Commands = []string{create("user"), create("app")}
	}
	a.remedies = append(a.remedies, r)
	return true
}

// advisePlaceholder names the endpoint in its command, so that the AWS CLI does not change the source instead.
func (a *adaptation) advisePlaceholder(p principal, known []surveyed) {
	for _, other := range known {
		if p.isSession() && other.kind == kindRole && other.name == p.name { // another key may need the role's path
			p = other.principal
		}
	}
	target := a.target.client.Target()
	endpoint := cmp.Or(target.Endpoints...)
	for _, s := range target.Services {
		if s.Service == "iam" {
			endpoint = s.URL
		}
	}
	command := safetext.NewCommand("aws iam create-"+p.kind).Flag("--"+p.kind+"-name", p.name).
		Flag("--path", cmp.Or(p.path, "/")).Flag("--endpoint-url", endpoint)
	if target.Profile != "default" {
		command = command.Flag("--profile", target.Profile)
	}
	if target.CABundleFrom == "--ca-bundle" {
		command = command.Flag("--ca-bundle", target.CABundle)
	}
	command = command.Flag("--tags", "Key="+ownership.PlaceholderTag+",Value=true")
	if p.kind == kindRole {
		command = command.Flag("--assume-role-policy-document", trustsNobody)
	}
	purpose := "An administrator can create placeholders that nobody can use, as for AWS's administrators"
	if !target.IsAWS() {
		purpose += ". For a program or person that moves, run kmsd app create NAME or kmsd user create NAME instead"
	}
	a.remedies = append(a.remedies, remedy{Purpose: purpose, Commands: []string{command.String()}, placeholderName: p.name})
}

// withdrawPlaceholders removes those of the names that a value's policy denies, which the survey does not cover.
func withdrawPlaceholders(entries []*entry) {
	denied := map[string]bool{}
	for _, e := range entries {
		for _, r := range e.Remedies {
			denied[r.deniedName] = r.deniedName != ""
		}
	}
	for _, e := range entries {
		e.Remedies = slices.DeleteFunc(e.Remedies, func(r remedy) bool { return denied[r.placeholderName] })
	}
}
