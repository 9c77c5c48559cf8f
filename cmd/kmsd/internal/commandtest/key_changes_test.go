package commandtest

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

const (
	everyHolder = "byalias direct grantee pathreader pathwriter reader relayed secretapp shared tenant writer"
	// tiedToOldKey lacks the application whose right to a secret covers any key that delegates to IAM.
	tiedToOldKey = "byalias direct grantee pathreader pathwriter reader relayed shared tenant writer"
)

var keyChanges = []struct {
	line string
	// fail has the holders of whom a call newly fails, and named those whom the command names.
	fail, named string
	// caveats has the text that must cover a call, or one holder's call, if that holder is not named.
	caveats map[string]string
}{
	{line: "key disable shop --yes", fail: everyHolder, named: everyHolder},
	{line: "key delete shop --yes", fail: everyHolder, named: everyHolder},
	{line: "key alias next shop --move --yes", fail: tiedToOldKey, named: tiedToOldKey},
	{line: "key alias closed shop --move --yes", fail: everyHolder, named: everyHolder},
	{line: "key move-values shop --to next --yes", fail: "pathreader pathwriter reader relayed writer", named: "pathreader pathwriter reader relayed writer"},
	{line: "key move-values shop --to closed --yes", fail: "pathreader pathwriter reader relayed secretapp writer", named: "pathreader pathwriter reader relayed secretapp writer"},
	{
		line: "key update old --remove-alias shop --yes", fail: "byalias direct grantee pathwriter shared tenant writer", named: "byalias",
		caveats: map[string]string{
			"encrypt by alias": "Whatever uses alias/shop stops working", "decrypt by alias": "Whatever uses alias/shop stops working",
			"write secret": `Store the name +secret db\n`, "write parameter": ` parameter /shop/token\n`,
			"tenant write secret": "Not listed +other accounts' values that store the name",
		},
	},
}

func TestKeyChangesNameWhoeverNewlyFails(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for _, c := range keyChanges {
		t.Run(c.line, func(t *testing.T) {
			withAppSite(t, func(t *testing.T, s *appSite) {
				k := newBusyKey(s)
				s.newKey("next", appInput{})
				s.newKey("closed", appInput{"Policy": s.policyOnlyForRoot()})
				before := k.workingCalls()
				printed := s.line(0, "", c.line+" --endpoint "+s.env["AWS_ENDPOINT_URL"]).err
				named := k.namedIn(printed, "Loses", "May lose")
				if strings.HasPrefix(printed, "Key ") {
					named = k.namedIn(printed, "Can use")
				}
				failed := map[string]bool{}
				for call, works := range k.workingCalls() {
					if works || !before[call] {
						continue
					}
					failed[call.holder] = true
					caveat, ok := c.caveats[call.holder+" "+call.call]
					if !ok {
						caveat, ok = c.caveats[call.call]
					}
					if covered := ok && regexp.MustCompile(caveat).MatchString(printed); !covered && !named[call.holder] {
						t.Errorf("%v fails without notice:\n%s", call, printed)
					}
				}
				join := func(set map[string]bool) string { return strings.Join(slices.Sorted(maps.Keys(set)), " ") }
				if join(failed) != c.fail || join(named) != c.named || strings.Contains(printed, "Not checked") {
					t.Errorf("got failures of %q and the names %q, want %q and %q:\n%s", join(failed), join(named), c.fail, c.named, printed)
				}
			})
		})
	}
}

func TestRepairOfValuesThatStoreARemovedAlias(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", strings.Split(s.key, "key/")[0]+"alias/shop")
		s.putParameter("/token", "alias/shop")
		s.newSecret("direct", s.key)
		s.all(0, "key alias shop store", "key alias shop unused")
		if got := s.line(0, "", "key update store --remove-alias unused"); got.err != "" {
			t.Errorf("got the warning %q for an alias that nothing stores", got.err)
		}
		s.line(2, "", "key update store --remove-alias shop --description lost", `Store the name +secret db\n`, "pass --yes")
		s.wantAbsent(s.line(0, "", "key show shop"), "lost")
		got := s.line(0, "", "key update store --remove-alias shop --yes", `Store the name +secret db\n +parameter /token\n +they stay`)
		for kind, name := range map[string]string{"secret": "db", "parameter": "/token"} {
			s.line(3, "new", kind+" put "+name)
			repair := regexp.MustCompile(`kmsd (` + kind + ` get .*) \| kmsd (.*)`).FindStringSubmatch(strings.ReplaceAll(got.err, "NAME", name))
			s.line(0, s.line(0, "", repair[1]).out, repair[2])
			s.line(0, "", kind+" get "+name, "^v$")
			s.line(0, "new\n", kind+" put "+name+" --file -")
			s.line(0, s.line(0, "", repair[1]).out, repair[2])
			s.line(0, "", kind+" get "+name, "^new\n$")
		}
		s.asUserDenied(`["ssm:*"]`, func() {
			s.line(2, "", "key update store --remove-alias store")
			s.line(0, "", "key update store --remove-alias store --yes", `Not checked +the rest of the values that store the name \(no permission\)`)
		})
	})
}

func TestRemovingAnAliasNamesThoseWhoMustCallByIt(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.do("iam:CreateUser", appInput{"UserName": "ana"}, nil)
		policy := policyOf(allowStatement("kms:Encrypt", "*", "StringEquals", "kms:RequestAlias", "alias/shop"))
		s.do("iam:PutUserPolicy", appInput{"UserName": "ana", "PolicyName": "p", "PolicyDocument": policy}, nil)
		s.line(0, "", "key update shop --remove-alias shop --yes", `May lose access +\S+/ana `, `Check first +their conditions`)
	})
}

func TestRemovingTheLastAliasNeedsConfirmation(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "key alias shop spare", "key update shop --remove-alias spare", "key alias shop spare")
		s.line(2, "", "key update shop --remove-alias shop --remove-alias spare", `Last name +.* older data still needs it`, `kmsd key alias \S+ shop-old`, "pass --yes")
		s.line(0, "", "key update shop --remove-alias spare")
		s.line(2, "", "key update shop --remove-alias shop", "Last name")
		s.all(0, "key delete shop --yes", "key update shop --remove-alias shop")
	})
}

func TestRepairKeepsASecretsTypeAndVersions(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("pem", "alias/shop")
		s.do("secretsmanager:PutSecretValue", appInput{"SecretId": "pem", "SecretBinary": []byte("text"), "ClientRequestToken": strings.Repeat("b", 32)}, nil)
		wantBinary := func() {
			t.Helper()
			var got struct{ SecretBinary []byte }
			if s.do("secretsmanager:GetSecretValue", appInput{"SecretId": "pem"}, &got); string(got.SecretBinary) != "text" {
				t.Errorf("SecretBinary is %q", got.SecretBinary)
			}
		}
		s.all(0, "key alias shop store", "key create next")
		s.line(0, "", "key update "+s.key+" --remove-alias shop --yes", `\| kmsd secret put NAME --key alias/store --region `+testRegion)
		s.line(0, "text", "secret put pem --key store", "keeps version bbb")
		wantBinary()
		s.line(0, "", "secret get pem --version AWSPREVIOUS", "^v$")
		s.line(0, "text", "secret put pem --key store", "already has this value")
		s.line(0, "text", "secret put pem --key next", "Stored")
		wantBinary()
	})
}

func TestMoveValuesChecksTwentyValues(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for i := range 23 {
			s.newSecret(fmt.Sprintf("s%02d", i), s.key)
		}
		s.newKey("next", appInput{})
		move := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
		if got := s.line(0, "", "key move-values shop --to next"+move, "Moved: 46"); got.err != "" {
			t.Errorf("got the warning %q, although only the root user has access", got.err)
		}
		s.all(0, "app create first --secret s00", "app create last --secret s22")
		s.wantAbsent(s.line(0, "", "key show next", `/first \(through secrets\)`, "the readers of 3 more values were not checked"), "/last")
		s.do("kms:PutKeyPolicy", appInput{"KeyId": s.key, "Policy": s.policyOnlyForRoot()}, nil)
		s.line(2, "", "key move-values next --to shop"+move, `Loses access +\S+/first `, "pass --yes")
		s.line(0, "", "key move-values next --to shop --yes"+move, "Moved: 46", `Loses access +\S+/first .*\n +may be incomplete: .* 3 more values`, `May lose access +\S+/last `)
		s.line(0, "", "key move-values shop --to next --yes --data "+s.data, `Not checked +who loses access .*--endpoint`, "Left: 0")
	})
}

func TestMoveValuesFromAnAWSManagedKey(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "v", "secret put db")
		s.asUserWith("reader", []string{"secretsmanager:GetSecretValue"}, func() {})
		s.asUserWith("stranger", []string{"iam:ListUsers"}, func() {})
		s.wantAbsent(s.line(0, "", "key show alias/aws/secretsmanager", `/reader \(through secrets`), "stranger", "other accounts")
		move := "key move-values alias/aws/secretsmanager --to shop --yes --endpoint " + s.env["AWS_ENDPOINT_URL"]
		s.wantAbsent(s.line(0, "", move, `Loses access +\S+/reader `), "stranger")
	})
}
