package clients_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// testAppRoles runs the manual's kmsd app create for the test's provider. With only the printed variables
// and a token, the subject must be able to use its key. A longer subject must be refused.
func testAppRoles(t *testing.T, p *provider) {
	page := manual.Steps(manual.Read(t, manual.Federation))
	subjects := map[string]string{
		"payments-api":   "system:serviceaccount:payments:api",
		"orders-release": "repo:octo-org@123456/orders@456789:ref:refs/heads/main",
		"orders-deploy":  "project_path:payments/orders:ref_type:branch:ref:main",
	}
	steps := []manual.Step{{Command: "kmsd key create orders\n"}}
	for name, subject := range subjects {
		i := slices.IndexFunc(page, func(s manual.Step) bool { return strings.HasPrefix(s.Command, "kmsd app create "+name) })
		if i < 0 {
			t.Fatalf("the page does not create %s", name)
		}
		create := issuerFlag.ReplaceAllString(strings.TrimSpace(page[i].Command), "")
		create = strings.Replace(create, name, name+"-of-test", 1) // TestTour creates the page's own roles
		steps = append(steps,
			manual.Step{Command: create + " --issuer " + p.Issuer + " > app.env\n"},
			manual.Step{Command: "printf %s " + p.token(t, subject) + " > token\n"},
			// The proxy setting keeps a misdirected call on this machine.
			manual.Step{Command: `env -i HTTPS_PROXY="$AWS_ENDPOINT_URL" PATH="$PATH" HOME="$PWD" AWS_EC2_METADATA_DISABLED=true bash -eo pipefail -c ` +
				`'. ./app.env; export AWS_WEB_IDENTITY_TOKEN_FILE=token; kmsd encrypt --key alias/orders < app.env | kmsd decrypt | cmp - app.env'` + "\n"})
	}
	dev.tourShell(t, identityRegion).Run(t, steps)
	for name, subject := range subjects {
		_, err := assume(t, "arn:aws:iam::"+account+":role/kmsd-app/"+name+"-of-test", p.token(t, subject+"2"))
		sdkError[smithy.APIError](t, err, "AccessDenied", "Not authorized to perform sts:AssumeRoleWithWebIdentity")
	}
}

// TestStolenLaptop runs the commands with which the page on compromises ends the theft of a person's credential.
func TestStolenLaptop(t *testing.T) {
	t.Parallel()
	names := strings.NewReplacer("bob", "robbed", "checkout", "robbed-app", "team pay", "team robbed") // TestTour has the page's
	const call = "aws sts get-caller-identity"
	const theft = "kmsd team create robbed --no-rights && kmsd app create robbed-app --no-rights --team robbed && " +
		"kmsd app rotate robbed-app --env-file robbed-app.env && kmsd user create robbed --team robbed >laptop.env && " +
		"(. ./laptop.env; kmsd app rotate robbed-app >thief.env)\n"
	dev.tourShell(t, identityRegion).Run(t, slices.Concat(
		[]manual.Step{{Command: theft}},
		manual.Steps(names.Replace(manual.Section(t, manual.Compromise, "Stolen personal access key"))),
		[]manual.Step{
			{Command: "(set -a; . ./robbed-app.env; " + call + ")\n"},
			{Command: "(. ./thief.env; " + call + " 2>&1 || true) | grep InvalidClientTokenId\n"},
			{Command: "(. ./laptop.env; " + call + " 2>&1 || true) | grep InvalidClientTokenId\n"},
		},
	))
}

// TestLeakedCredential runs the command with which the page on compromises ends the leak of an application's credential.
func TestLeakedCredential(t *testing.T) {
	t.Parallel()
	section := manual.Section(t, manual.Compromise, "Leaked application credential")
	section = strings.ReplaceAll(section, "billing", "leaked") // TestTour has an application with the page's name
	const call = "aws sts get-caller-identity"
	dev.tourShell(t, identityRegion).Run(t, slices.Concat(
		[]manual.Step{{Command: "kmsd app create leaked --no-rights --env-file leaked.env && cp leaked.env old.env\n"}},
		manual.Steps(section),
		[]manual.Step{
			{Command: "(set -a; . ./leaked.env; " + call + ")\n"},
			{Command: "(set -a; . ./old.env; " + call + " 2>&1 || true) | grep InvalidClientTokenId\n"},
		},
	))
}
