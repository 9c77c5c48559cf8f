package commandtest

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/test/kit/testtext"
)

const mfaWarning = `AWS:multifactorauthpresent is never true.*--require-claim`

// denyWithoutMFA returns a statement with the usual guard, and the key in an unusual spelling.
func denyWithoutMFA(action, principal string) string {
	const condition = `"Condition": {"BoolIfExists": {"AWS:multifactorauthpresent": "false"}}`
	return fmt.Sprintf(`{"Effect": "Deny", "Action": %q, %s "Resource": "*", %s}`, action, principal, condition)
}

func policyOfStatements(statements ...string) string {
	return `{"Version": "2012-10-17", "Statement": [` + strings.Join(statements, ", ") + `]}`
}

func TestPolicyChecksWarnOfMFACondition(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		principal := `"Principal": {"AWS": "` + s.account + `"},`
		allowAll := `{"Effect": "Allow", ` + principal + ` "Resource": "*", "Action": "kms:*"}`
		ofKey := policyOfStatements(allowAll, denyWithoutMFA("kms:DisableKey", principal))
		ofSecret := policyOfStatements(denyWithoutMFA("secretsmanager:GetSecretValue", principal))
		ofParameter := policyOfStatements(denyWithoutMFA("ssm:GetParameter", principal))
		ofUser := policyOfStatements(denyWithoutMFA("kms:Sign", ""))
		for _, text := range []string{ofKey, ofSecret, ofParameter, ofUser} {
			s.line(0, text, "policy check -", "is a valid", mfaWarning)
		}

		s.line(0, "", "key policy shop --yes --set "+testtext.WriteFile(t, ofKey), mfaWarning)
		s.do("secretsmanager:CreateSecret", appInput{"Name": "s"}, nil)
		s.do("secretsmanager:PutResourcePolicy", appInput{"SecretId": "s", "ResourcePolicy": ofSecret}, nil)
		s.do("ssm:PutParameter", appInput{"Name": "p", "Value": "v", "Type": "String", "Tier": "Advanced"}, nil)
		parameter := "arn:aws:ssm:" + s.root.Region() + ":" + s.account + ":parameter/p"
		s.do("ssm:PutResourcePolicy", appInput{"ResourceArn": parameter, "Policy": ofParameter}, nil)
		s.do("iam:CreateUser", appInput{"UserName": "u"}, nil)
		s.do("iam:PutUserPolicy", appInput{"UserName": "u", "PolicyName": "p", "PolicyDocument": ofUser}, nil)
		for _, kind := range []string{"key", "secret", "parameter", "inline"} {
			s.line(0, "", "policy review", kind+"-policy.*never-set-key.*"+mfaWarning)
		}
	})
}

func TestSeedFileWarnsOfMFACondition(t *testing.T) {
	t.Parallel()
	const principal = `"Principal": {"AWS": "123456789012"},`
	ofKey := policyOfStatements(`{"Effect": "Allow", `+principal+` "Resource": "*", "Action": "kms:*"}`, denyWithoutMFA("kms:DisableKey", principal))
	trust := strings.Replace(policyOfStatements(denyWithoutMFA("sts:AssumeRole", principal)), `"Resource": "*",`, "", 1)
	text := "keys:\n  - {alias: guarded, policy: '" + ofKey + "'}\n  - {alias: plain}\n" +
		"users:\n  - {name: u, policy: '" + policyOfStatements(denyWithoutMFA("kms:Sign", ""), denyWithoutMFA("kms:Verify", "")) + "'}\n" +
		"roles:\n  - {name: r, trust: '" + trust + "'}\n"
	synctest.Test(t, func(t *testing.T) {
		d, _ := newSimulatedMachine(t).runSeeded(text, "--nodes", "1")
		var lines []string
		for _, match := range regexp.MustCompile(`warning: .*: line (\d+): `+mfaWarning).FindAllSubmatch(d.log.Bytes(), -1) {
			lines = append(lines, string(match[1]))
		}
		if got := strings.Join(lines, " "); got != "2 5 7" {
			t.Errorf("got warnings for the lines %q, want 2 5 7:\n%s", got, d.log.Bytes())
		}
	})
}
