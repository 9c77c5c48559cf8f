package commandtest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// line runs a command with input, and checks its exit code and that its output or error matches each pattern.
func (s *appSite) line(code int, input, line string, patterns ...string) result {
	s.t.Helper()
	time.Sleep(time.Second) // the request quotas
	got := s.runWithInput(input, strings.Fields(line)...)
	if got.code != code || slices.ContainsFunc(patterns, func(p string) bool { return !regexp.MustCompile(p).MatchString(got.out + got.err) }) {
		s.t.Errorf("%s: got %+v, want exit code %d and %q", line, got, code, patterns)
	}
	return got
}

func TestKeyLifecycle(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "key create other --description mine", "^Created alias/other: arn:")
		s.line(0, "", "key create other", "already exists")
		s.line(3, "", "key create other --type signing", "already names another key")
		for _, bad := range []string{"aws/x", "a.b", "x --type des"} {
			s.line(2, "", "key create "+bad)
		}
		file := s.line(0, "hello", "encrypt --key shop").out
		s.line(0, "", "key rotate shop")
		s.line(0, "", "key rotate shop --every 90d")
		s.line(1, file, "decrypt --key other", "another key")
		s.line(0, file, "decrypt --key other --key shop", "^hello$")
		s.line(0, "", "xks create aws --key shop --data "+s.data)
		s.line(0, "", "key reset-agreement shop", s.key)
		s.line(3, "", "key reset-agreement absent", "no alias/absent")
		s.line(0, "", "kmip client create db --key shop --out "+t.TempDir())
		s.line(0, "", "kmip object create master --client db")
		for _, key := range []string{"shop", "other"} { // only their old versions are under shop
			s.line(0, key, "secret put old --key "+key)
			s.line(0, key, "parameter put /old --key "+key)
		}
		s.line(0, "x", "secret put unrelated")
		dependents := []string{`Callers.*:root .*last use`, `Secrets +old\nParameters +/old\n`, `KMIP objects +db/master`}
		s.line(0, "", "key show shop", append(dependents, "every 90 days")...)
		s.line(0, "", "key show other --json", `"description": "mine"`, `"kmipObjects": \{\s+"items": \[\]\s+\}`)
		s.as(s.app(0, "create reader --key shop"), func() {
			s.line(0, "", "key show shop", `Not checked .* rotation, .*callers, secrets, parameters, KMIP objects`)
			s.line(3, "", "key disable shop --yes", "kmsd explain")
		})
		s.line(2, "no", "key disable shop", dependents...)
		s.line(2, "", "key delete shop", dependents...)
		s.line(0, file, "decrypt", "hello")
		s.line(0, "yes", "key disable shop")
		s.line(1, file, "decrypt", "kmsd key enable arn:")
		first := s.line(0, "", "key delete shop --yes --days 7", dependents...).out
		s.line(0, "", "key delete shop --yes", first)
		s.line(3, "", "key create shop", "PendingDeletion")
		s.line(0, "", "key undelete shop", "kmsd key enable shop")
		s.line(0, "", "key enable shop")
		s.line(0, file, "decrypt", "hello")
		s.do("iam:PutRolePolicy", appInput{"RoleName": "kmip-db", "PolicyName": "keys", "PolicyDocument": s.allowing("kms:*")}, nil)
		s.line(0, "", "key move-values shop --to other", "Left: 0")
		s.line(0, "", "key show shop", "Secrets +none", "objects +none")
	})
}

func TestKeyAliasNeverMovesAName(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "key alias "+s.key+" second", "^alias/second names the key "+s.key)
		s.line(0, "", "key alias shop alias/second", s.key)
		s.line(0, "", "key create other")
		s.line(3, "", "key alias other second", "already names another key, "+s.key)
		s.line(3, "", "key alias absent third")
		for _, bad := range []string{"aws/x", "a.b", s.key} {
			s.line(2, "", "key alias shop "+bad, "a key's name has")
		}
		s.as(s.app(0, "create reader --key shop"), func() { s.line(3, "", "key alias shop third", "kms:CreateAlias") })
		s.line(0, "", "key show second", s.key, `Aliases +alias/second\W+alias/shop\n`)
	})
}

func TestInterruptedKeyCommandsLeaveOneKey(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		c, keys := newAppCutter(s), 1
		for _, command := range []string{"create c%d", "import i%d " + testtext.WriteFile(t, strings.Repeat("ab", 32)+"\r\n")} {
			for steps, finished := 0, false; !finished; steps++ {
				line := "key " + fmt.Sprintf(command, steps)
				finished = c.cutCommand(steps, line).code == 0
				s.line(0, "", line+" --json", `"Enabled"`, `"description": ""`)
				keys++
				s.line(0, "", "key list --json", fmt.Sprintf(`"keyCount": %d,`, keys))
			}
		}
		if keys < 1+7+9 {
			t.Errorf("only %d points were tried", keys-1)
		}
		s.line(3, strings.Repeat("\xff", 32), "key import i0 -", "IncorrectKeyMaterial")
		s.line(0, "", "key disable i0 --yes")
		s.line(3, strings.Repeat("ab", 32), "key import i0 -", "is disabled")
		s.line(2, strings.Repeat("ab", 16), "key import new -", "are text")
		s.line(2, "short", "key import new -", "5 bytes")
	})
}

func TestPlantedKeysAreNotAdopted(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const public = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"kms:*","Resource":"*"}}`
		var planted []string
		for _, in := range []appInput{{"Policy": public}, {"Origin": "EXTERNAL"}, {"MultiRegion": true}, {"Tags": []appInput{{"TagKey": "a", "TagValue": "b"}}}, {}} {
			in["Description"] = "kmsd key for alias/new"
			planted = append(planted, s.newKey("planted", in))
			s.do("kms:DeleteAlias", appInput{"AliasName": "alias/planted"}, nil)
		}
		s.do("kms:CreateGrant", appInput{"KeyId": planted[4], "GranteePrincipal": awstypes.RootARN(s.account), "Operations": []string{"Decrypt"}}, nil)
		if got := s.line(0, "", "key create new").out; slices.ContainsFunc(planted, func(arn string) bool { return strings.Contains(got, arn) }) {
			t.Errorf("a planted key was adopted: %s", got)
		}
		s.newKey("waiting", appInput{"Origin": "EXTERNAL", "Policy": public})
		s.line(2, strings.Repeat("\xff", 32), "key import waiting -", "let others use your material")
	})
}

func TestSignatures(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		large := strings.Repeat("x", 100_000)
		for spec, algorithm := range map[string]string{
			"signing": "ECDSA_SHA_256", "ECC_NIST_P384": "ECDSA_SHA_384", "ECC_NIST_P521": "ECDSA_SHA_512", "ECC_SECG_P256K1": "ECDSA_SHA_256",
			"rsa-2048": "RSASSA_PKCS1_V1_5_SHA_256", "ML_DSA_44": "ML_DSA_SHAKE_256", "ECC_NIST_EDWARDS25519": "ED25519_SHA_512",
		} {
			s.line(0, "", "key create "+spec+" --type "+spec)
			text, signature := "short", s.line(0, "short", "sign --key "+spec).out
			s.do("kms:Verify", appInput{"KeyId": "alias/" + spec, "SigningAlgorithm": algorithm, "Message": []byte(text), "Signature": []byte(signature)}, nil)
			if algorithm == "ED25519_SHA_512" {
				s.line(1, large, "sign --key "+spec, "4,096 bytes")
			} else {
				text, signature = large, s.line(0, large, "sign --key "+spec).out
			}
			verify := "verify --signature " + testtext.WriteFile(t, signature)
			s.line(0, text, verify+" --key "+spec, "is valid")
			public := testtext.WriteFile(t, "\ufeff"+strings.ReplaceAll(s.line(0, "", "key public "+spec).out, "\n", "\r\n"))
			s.as(result{}, func() {
				s.line(0, text, verify+" --public-key "+public, "is valid")
				s.line(1, text+"x", verify+" --public-key "+public, "not valid")
			})
		}
		s.line(2, "", "sign --key signing", "is empty")
		s.line(3, "x", "sign --key shop", "--type signing")
		file := testtext.WriteFile(t, "precious")
		s.line(2, "", "sign --key signing -o "+file+" "+file)
		s.as(s.app(0, "create signer --key signing"), func() { s.line(0, "x", "sign --key signing") })
	})
}
