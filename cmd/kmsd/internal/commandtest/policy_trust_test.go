package commandtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// The condition in GitHub's own example is sufficient. A subject that matches any repository admits
// every GitHub user.
func TestPolicyCheckWarnsOfOpenTrust(t *testing.T) {
	t.Parallel()
	const trust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Federated":"arn:aws:iam::123456789012:oidc-provider/token.actions.githubusercontent.com"},
		"Action":"sts:AssumeRoleWithWebIdentity","Condition":{"StringEquals":{"token.actions.githubusercontent.com:aud":"sts.amazonaws.com"MORE}}}]}`
	file := filepath.Join(t.TempDir(), "trust.json")
	for more, want := range map[string]string{
		`,"token.actions.githubusercontent.com:sub":"repo:octo-org/octo-repo:ref:refs/heads/main"`: "",
		`},"StringLike":{"token.actions.githubusercontent.com:sub":"repo:*"`:                       "Warning: the trust policy allows every identity that token.actions.githubusercontent.com authenticates: add a condition on token.actions.githubusercontent.com:sub\n",
	} {
		if err := os.WriteFile(file, []byte(strings.Replace(trust, "MORE", more, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		got := runCLI(t, "policy", "check", file)
		want = file + " is a valid trust policy\n" + want
		if got != (result{cli.ExitOK, want, ""}) {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}
