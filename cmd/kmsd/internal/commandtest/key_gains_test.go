package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestMovesNameWhoMayUseOnlyTheNewKey(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		k := &busyKey{appSite: s, holders: map[string]*kmsclient.Client{}}
		next := s.newKey("next", appInput{})
		denyOld := allowStatement("kms:Decrypt", s.key)
		denyOld["Effect"] = "Deny"
		addDenied := func(name string) {
			k.addUser(name, allowStatement("kms:Decrypt", "*"), allowStatement("secretsmanager:GetSecretValue", "*"), denyOld)
		}
		addDenied("ann")
		k.addUser("direct", allowStatement("kms:Encrypt", next)) // no secret needs this action
		s.line(0, "", "key alias shop old")
		moveValues := "key move-values old --to next --json --yes --endpoint " + s.env["AWS_ENDPOINT_URL"]
		if got := s.line(0, "", moveValues); got.err != "" {
			t.Errorf("got the warning %q, although no value is under the key", got.err)
		}

		s.newSecret("db", s.key)
		read := func() error {
			return k.holders["ann"].Call(t.Context(), "secretsmanager:GetSecretValue", appInput{"SecretId": "db"}, nil)
		}
		if err := read(); kmsclient.CauseOf(err) != kmsclient.AccessDenied {
			t.Fatalf("got %v before the move, want a denial", err)
		}
		got := s.line(0, "", moveValues, `warning`, `Loses access +none\nMay gain access +\S+/ann \(decrypt; through secrets\)\n +only the new key`)
		s.wantAbsent(got, "/direct")
		if strings.Contains(got.out, "/ann") {
			t.Errorf("got the warning on standard output:\n%s", got.out)
		}
		mustWork(t, read())

		for i := range 21 {
			addDenied(fmt.Sprintf("u%02d", i))
		}
		s.line(0, "", "key alias next shop --move --yes --json",
			`May gain access +\S+/ann \(decrypt\)\n +\S+/direct \(encrypt\)\n`, `/u20 \(`,
			`(?s)"mayGainAccess": .*/u20"`)
	})
}

func TestMovesClaimNoGainIfAKeyCannotBeExplained(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for _, hidden := range []string{"old", "new"} {
		t.Run(hidden, func(t *testing.T) {
			withAppSite(t, func(t *testing.T, s *appSite) {
				k := &busyKey{appSite: s, holders: map[string]*kmsclient.Client{}}
				keys := map[string]string{"old": s.key, "new": s.newKey("next", appInput{})}
				s.newSecret("db", s.key)
				s.line(0, "", "key alias shop old")
				hide := allowStatement("kmsd:ExplainAccess", keys[hidden])
				hide["Effect"] = "Deny"
				k.addUser("mover", allowStatement("*", "*"), hide)
				var out struct {
					AccessKey struct{ AccessKeyId, SecretAccessKey string }
				}
				s.do("iam:CreateAccessKey", appInput{"UserName": "mover"}, &out)
				s.useKey(out.AccessKey.AccessKeyId, out.AccessKey.SecretAccessKey)
				for _, move := range []string{"key alias next shop --move --yes", "key move-values old --to next --yes --endpoint " + s.env["AWS_ENDPOINT_URL"]} {
					s.wantAbsent(s.line(0, "", move, "Not checked .*who loses access.*no permission"), "May gain")
				}
			})
		})
	}
}
