package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestAppHasExactlyItsRights(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		values, later := s.newKey("values", appInput{}), s.newKey("later", appInput{})
		signing := s.newKey("sign", appInput{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"})
		hmac := s.newKey("mac", appInput{"KeySpec": "HMAC_256", "KeyUsage": "GENERATE_VERIFY_MAC"})
		for _, name := range []string{"shop/env", "shop/env2", "shop/env-backup", "shopping/env"} {
			s.newSecret(name, values)
			s.putParameter("/"+name, values)
		}
		made := s.app(0, "create shop --key shop --key sign --key mac --secret shop/env --parameter-path /shop/")
		if strings.Contains(made.err, "Warning") {
			t.Error(made.err)
		}
		s.putParameter("/shop/env", later)
		s.do("secretsmanager:UpdateSecret", appInput{"SecretId": "shop/env", "KmsKeyId": later, "SecretString": "2", "ClientRequestToken": strings.Repeat("2", 32)}, nil)
		var stored struct{ Parameter struct{ ARN, Value string } }
		s.do("ssm:GetParameter", appInput{"Name": "/shop/env"}, &stored)
		var client *kmsclient.Client
		s.as(made, func() { client = s.api() })
		try := func(allowed bool, action string, in appInput) {
			t.Helper()
			err := client.Call(t.Context(), action, in, nil)
			if allowed && err != nil || !allowed && !strings.HasPrefix(kmsclient.Code(err), "AccessDenied") {
				t.Errorf("%s %v: got %v", action, in, err)
			}
		}
		data := []byte("x")
		try(true, "kms:GenerateDataKey", appInput{"KeyId": "alias/shop", "KeySpec": "AES_256"})
		try(true, "kms:Sign", appInput{"KeyId": signing, "Message": data, "SigningAlgorithm": "ECDSA_SHA_256"})
		try(true, "kms:GenerateMac", appInput{"KeyId": hmac, "Message": data, "MacAlgorithm": "HMAC_SHA_256"})
		try(true, "secretsmanager:GetSecretValue", appInput{"SecretId": "shop/env"})
		try(true, "secretsmanager:GetSecretValue", appInput{"SecretId": "shop/env", "VersionStage": "AWSPREVIOUS"})
		try(true, "ssm:GetParameter", appInput{"Name": "/shop/env:1", "WithDecryption": true})
		try(true, "ssm:GetParametersByPath", appInput{"Path": "/shop", "Recursive": true, "WithDecryption": true})
		try(false, "kms:DisableKey", appInput{"KeyId": s.key})
		try(false, "kms:Encrypt", appInput{"KeyId": values, "Plaintext": data})
		try(false, "kms:Decrypt", appInput{"CiphertextBlob": stored.Parameter.Value, "EncryptionContext": appInput{"PARAMETER_ARN": stored.Parameter.ARN}})
		try(false, "secretsmanager:GetSecretValue", appInput{"SecretId": "shop/env2"})
		try(false, "secretsmanager:GetSecretValue", appInput{"SecretId": "shop/env-backup"})
		try(false, "secretsmanager:DeleteSecret", appInput{"SecretId": "shop/env"})
		try(false, "ssm:GetParameter", appInput{"Name": "/shopping/env"})
		try(false, "ssm:GetParametersByPath", appInput{"Path": "/", "Recursive": true})
		try(false, "ssm:PutParameter", appInput{"Name": "/shop/new", "Value": "v", "Type": "String"})
		try(false, "iam:CreateAccessKey", appInput{})

		s.app(2, "update shop --remove-parameter-path /shop/env", "would stay readable")
		s.app(0, "update shop --remove-key mac --remove-secret shop/env --secret shop/env2 --remove-parameter-path /shop", s.key)
		try(false, "kms:DescribeKey", appInput{"KeyId": hmac})
		try(false, "secretsmanager:GetSecretValue", appInput{"SecretId": "shop/env"})
		try(false, "ssm:GetParameter", appInput{"Name": "/shop/env"})
		try(true, "secretsmanager:GetSecretValue", appInput{"SecretId": "shop/env2"})
		for i := range 6 { // more than a policy has versions
			s.app(0, fmt.Sprint("update shop --parameter-path /p", i), "no parameter at or below")
		}
	})
}

func TestAppRefusesBadInput(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, flags := range []string{
			"--secret shop/*", "--secret ${aws:username}", "--secret a?", "--secret=", "--secret arn:aws:secretsmanager:*:*:secret:a",
			"--parameter-path /shop*", "--parameter-path /", "--parameter-path=", "--parameter-path /${aws:username}",
			"--github a/b", "--github a/* --branch main", "--github a/b --branch *", "--github a/b --environment ${aws:userid}", "--branch main",
			"--github= --branch=", "--kubernetes= --issuer=", "--subject=",
			"--kubernetes a/b", "--kubernetes a --issuer https://a.invalid", "--issuer https://a.invalid", "--subject a --issuer http://a.invalid",
			"--parameter-path /" + strings.Repeat("a", 900) + " --parameter-path /" + strings.Repeat("b", 900),
		} {
			s.app(2, "create shop --key shop "+flags)
		}
		s.app(2, "create shop")
		s.app(2, "create a* --key shop")
		s.app(3, "create shop --key typo", "kmsd key create")
		s.app(3, "create shop --read-secrets typo", "with --secret")
		s.app(0, "create shop --key shop --dry-run", s.key)
		s.app(0, "create shop --key shop --dry-run --github a/b --environment x:y --any-branch", "repo:a/b:environment:x%3Ay")
		for branch, ref := range map[string]string{"a/b": "refs/heads/a/b", "refs/heads/a": "refs/heads/a", "refs/tags/v1": "refs/tags/v1"} {
			s.app(0, "create shop --key shop --dry-run --github a/b --branch "+branch, `"repo:a/b:ref:`+ref+`"`)
		}
		s.wantNoIdentities()
	})
}

func TestAppReadsASecretThatIsCreatedLater(t *testing.T) {
	withAppSite(t, func(_ *testing.T, s *appSite) {
		made := s.app(0, "create shop --secret db", "There is no secret db yet")
		s.wantAbsent(made, "Warning")
		s.app(0, "show shop", "Warning: there is no secret db")
		s.newSecret("db", s.key)
		s.as(made, func() { s.kmsd(0, "secret get db") })
		s.wantAbsent(s.app(0, "update shop --secret db"), "no secret")
	})
}

func TestAppWarnsOfKeyPolicies(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		root := "arn:aws:iam::" + s.account + ":root"
		closed := s.newKey("closed", appInput{"Policy": `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"` + root +
			`"},"Action":"kms:*","Resource":"*","Condition":{"StringEquals":{"aws:PrincipalArn":"` + root + `"}}}}`})
		s.newSecret("db", closed)
		s.putParameter("/shop/a/b", closed)
		s.app(0, "create a --key closed", "on "+closed+", the key policy still refuses every use")
		s.app(0, "create b --secret db", "the key policy of "+closed)
		s.app(0, "create c --parameter-path /shop", "the key policy of "+closed)
		s.app(0, "create d --parameter-path /shop/a/b --json", `"warnings"`, "the key policy of "+closed)
		s.do("secretsmanager:UpdateSecretVersionStage", appInput{"SecretId": "db", "VersionStage": "old", "MoveToVersionId": strings.Repeat("1", 32)}, nil)
		for _, version := range []string{"2", "3"} {
			s.do("secretsmanager:PutSecretValue", appInput{"SecretId": "db", "SecretString": version, "ClientRequestToken": strings.Repeat(version, 32)}, nil)
		}
		s.do("secretsmanager:UpdateSecret", appInput{"SecretId": "db", "KmsKeyId": s.key}, nil)
		s.app(0, "show b", "still refuses to decrypt version 1111")
	})
}

func TestAppNeedsOnlyIAM(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		var out struct {
			AccessKey struct{ AccessKeyId, SecretAccessKey string }
		}
		s.do("iam:CreateUser", appInput{"UserName": "ada"}, nil)
		s.do("iam:PutUserPolicy", appInput{"UserName": "ada", "PolicyName": "iam", "PolicyDocument": s.allowing("iam:*")}, nil)
		s.do("iam:CreateAccessKey", appInput{"UserName": "ada"}, &out)
		s.useKey(out.AccessKey.AccessKeyId, out.AccessKey.SecretAccessKey)
		s.app(3, "create shop --key shop", "by its ID")
		if s.run("app", "create", "shop", "--key", strings.Split(s.key, "/")[0]+"/*").code == 0 {
			t.Error("a wildcard was accepted")
		}
		first := s.app(0, "create shop --secret db --parameter-path /shop --key "+s.key, "could not check")
		s.app(0, "rotate shop")
		s.app(1, "rotate shop", "--finish")
		s.app(0, "rotate shop --cancel --yes")
		second := s.app(0, "rotate shop")
		s.app(2, "rotate shop --finish", "deletes the access key "+s.exportsOf(first)["AWS_ACCESS_KEY_ID"])
		if !s.works(first) || !s.works(second) {
			t.Error("both keys must work")
		}
		s.app(0, "show shop", "Old access key", "last used")
		s.app(0, "rotate shop --finish --yes")
		s.app(0, "rotate shop --finish --yes", "No rotation")
		if s.works(first) || !s.works(second) {
			t.Error("only the new key must work")
		}
		s.do("iam:PutUserPolicy", appInput{"UserName": "ada", "PolicyName": "kms", "PolicyDocument": s.allowing("kms:ListAliases")}, nil)
		s.app(0, "create ci --key shop --github a/b --branch main")
		s.app(0, "list", "shop", "repo:a/b:ref:refs/heads/main")
		var secrets string
		for i := range 36 {
			secrets += fmt.Sprint(" --secret shop/secret-", i)
		}
		s.app(0, "update ci --remove-key shop"+secrets, "no room for BatchGetSecretValue")
		s.app(0, "update ci --dry-run --remove-secret shop/secret-0 --remove-secret shop/secret-1", "SecretBatches")
		s.app(0, "delete ci --yes")
		s.app(0, "delete shop --yes")
	})
}

func TestAppLeavesOthersAlone(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.do("iam:CreateUser", appInput{"UserName": "ann", "Path": "/kmsd-app/"}, nil)
		s.do("iam:CreateUser", appInput{"UserName": "bob", "Tags": []appInput{{"Key": "kmsd:app", "Value": "bob"}}}, nil)
		for _, name := range []string{"ann", "BOB"} {
			for _, command := range []string{"create --key shop", "update --key shop", "show", "rotate", "delete --yes"} {
				s.app(1, command+" "+name, "leaves it alone")
			}
		}
		s.app(0, "list --json", "[]")

		made := s.app(0, "create shop --key shop")
		s.app(1, "create shop --parameter-path /a", "kmsd app update")
		s.app(1, "create shop --key shop --github a/b --branch main", "other settings")
		s.do("iam:CreateAccessKey", appInput{"UserName": "shop"}, nil)
		s.app(1, "rotate shop", "two access keys")
		s.app(1, "rotate shop --finish --yes", "not from one rotation")
		policy := "arn:aws:iam::" + s.account + ":policy/kmsd-app/kmsd-app-shop"
		s.do("iam:CreatePolicyVersion", appInput{"PolicyArn": policy, "PolicyDocument": s.allowing("kms:DescribeKey"), "SetAsDefault": true}, nil)
		s.app(1, "update shop --key shop", "edited")
		s.do("iam:AttachUserPolicy", appInput{"UserName": "ann", "PolicyArn": policy}, nil)
		s.app(1, "delete shop --yes", "another user")
		s.do("iam:PutUserPolicy", appInput{"UserName": "shop", "PolicyName": "more", "PolicyDocument": s.allowing("kms:ListKeys")}, nil)
		s.app(1, "delete shop --yes", "inline policy more")
		if !s.works(made) {
			t.Error("a refused command broke the application")
		}
	})
}

// test/clients assumes such roles with real tokens.
func TestAppRoles(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const pod = " --key shop --kubernetes shop/api --issuer https://k8s.invalid:443 --audience "
		s.app(0, "create api"+pod+"kms", "Registering", "export AWS_ROLE_ARN=arn:aws:iam::"+s.account+":role/kmsd-app/api\n")
		s.app(0, "create api"+pod+"kms", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ENDPOINT_URL_STS="+s.env["AWS_ENDPOINT_URL"])
		s.app(1, "create api"+pod+"other --add-audience", "other settings")
		s.app(1, "create web"+pod+"other", "--add-audience")
		s.app(1, "show web", "no application")
		s.app(0, "create web"+pod+"other --add-audience", "Adding the audience")
		s.app(0, "update web --kubernetes shop/web --json", `"subject": "system:serviceaccount:shop:web"`, `"audience": "other"`)
		s.app(1, "rotate web", "is a role")
	})
}

func TestAppLosesTheSecretThatAPartialARNNames(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		s.newSecret("db-master", s.key)
		app := s.app(0, "create a --secret db --secret db-master")
		s.app(0, "update a --remove-secret arn:aws:secretsmanager:"+testRegion+":"+s.account+":secret:db-master")
		s.as(app, func() {
			s.line(0, "", "secret get db")
			s.line(3, "", "secret get db-master")
		})
	})
}

func TestAppReadsItsSecretInEveryWay(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const reference = "/aws/reference/secretsmanager/"
		s.newSecret("mine", s.key)
		s.newSecret("other", "alias/aws/secretsmanager")
		s.as(s.app(0, "create shop --secret mine"), func() {
			s.line(0, "", "parameter get "+reference+"mine", "^v$")
			s.line(3, "", "parameter get "+reference+"other")
			for name, want := range map[string]int{"mine": 1, "other": 0} {
				var out struct{ SecretValues, Parameters []any }
				batch := s.api().Call(t.Context(), "secretsmanager:BatchGetSecretValue", appInput{"SecretIdList": []string{name}}, &out)
				list := s.api().Call(t.Context(), "ssm:GetParameters", appInput{"Names": []string{reference + name}, "WithDecryption": true}, &out)
				if len(out.SecretValues) != want || len(out.Parameters) != want {
					t.Errorf("%s: got %v, %v, %v", name, out, batch, list)
				}
			}
		})
		if got := s.app(0, "update shop --parameter-path "+reference+"mine"); got.err != "" {
			t.Error(got.err)
		}
	})
}

func TestAppRemovalThatMayHaveMissedFails(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		made := s.app(0, "create shop --key shop --secret db --parameter-path /a/b --parameter-path /stays")
		next := s.newKey("next", appInput{})
		s.do("kms:UpdateAlias", appInput{"AliasName": "alias/shop", "TargetKeyId": next}, nil)
		secret := "arn:aws:secretsmanager:" + testRegion + ":" + s.account + ":secret:db-??????"
		const here, there = "update shop ", "update shop --region ap-south-1 "

		before := s.app(0, "show shop").out
		s.app(1, here+"--remove-key shop --key shop --remove-secret db", s.key)
		s.app(1, here+"--remove-key deleted", s.key)
		s.app(1, there+"--remove-key "+strings.Split(s.key, "/")[1], "another Region", s.key)
		s.app(1, there+"--remove-secret db", "another Region", secret)
		for _, path := range []string{"/a", "/a/b", "/a/b/c"} {
			s.app(1, there+"--remove-parameter-path "+path, "another Region", ":parameter/a/b")
		}
		s.app(2, here+"--remove-secret d*", "wildcards")
		s.app(2, here+"--remove-secret=")
		s.app(0, here+"--remove-key "+next+" --remove-secret absent --remove-parameter-path /absent", "nothing to remove")
		s.app(0, here+"--remove-secret "+strings.Replace(secret, testRegion, "ap-south-1", 1), "nothing to remove")
		s.app(0, there+"--parameter-path /a/b")
		s.app(0, there+"--remove-parameter-path /a/b", "another Region or account too")
		s.app(0, "show shop", before)

		for range 2 {
			s.app(0, there+"--remove-key "+s.key+" --remove-secret "+secret)
		}
		s.app(0, here+"--remove-key shop", "nothing to remove")
		s.as(made, func() { s.line(3, "", "secret get db") })
		if s.works(made) {
			t.Error("the application still has the key")
		}
	})
}
