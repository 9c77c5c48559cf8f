package iam_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam"
)

func oneStatement(elements string) string {
	return `{"Version":"2012-10-17","Statement":[{` + elements + `}]}`
}

func TestCheckKeyConditions(t *testing.T) {
	t.Parallel()
	policy := func(condition string) string {
		return oneStatement(`"Effect":"Allow","Principal":{"AWS":["111111111111","222222222222"]},"Action":["kms:Decrypt","kms:Encrypt"],` +
			`"Resource":"*","Condition":{"StringNotEquals":{` + condition + `}}`)
	}
	for condition, refused := range map[string]bool{
		`"aws:ResourceTag/a":"b"`: true, `"AWS:resourcetag/a":"b"`: true, `"kms:ResourceTag/a":"b"`: true, `"kms:ResourceAliases":"b"`: true,
		`"aws:PrincipalTag/a":"${aws:ResourceTag/a}"`: true, `"aws:RequestTag/a":"aws:ResourceTag/a"`: false, `"kms:RequestAlias":"b"`: false,
	} {
		if got := iam.CheckKeyConditions(policy(condition), ""); (got != nil) != refused {
			t.Errorf("%s: got %+v", condition, got)
		}
	}
	stored := policy(`"aws:ResourceTag/a":"b"`)
	for edit, refused := range map[[2]string]bool{
		{`"b"`, `[ "b" ]`}: false, {`"111111111111",`, ""}: false, {`"kms:Decrypt",`, ""}: false,
		{`"b"`, `"c"`}: true, {"111111111111", "333333333333"}: true, {"Decrypt", "Sign"}: true, {"Allow", "Deny"}: true, {"Action", "NotAction"}: true,
	} {
		if got := iam.CheckKeyConditions(strings.Replace(stored, edit[0], edit[1], 1), stored); (got != nil) != refused {
			t.Errorf("%s: got %+v", edit, got)
		}
	}
}

func TestGroupIDsCannotFailOpen(t *testing.T) {
	t.Parallel()
	const permitted = `"ForAnyValue:StringEquals":{"kmsd:PrincipalGroupIds":"AGPA1"}`
	conditions := []string{permitted, `"Null":{"KMSD:principalgroupids":"true"}`, `"StringNotEquals":{"aws:userid":"${kmsd:PrincipalGroupIds}"}`}
	for operator := range strings.FieldsSeq("StringEquals ForAllValues:StringEquals ForAnyValue:StringNotEquals ForAnyValue:StringEqualsIfExists") {
		conditions = append(conditions, strings.Replace(permitted, "ForAnyValue:StringEquals", operator, 1))
	}
	const resource, principal = `"Action":"kms:Decrypt","Resource":"*"`, `"Principal":{"AWS":"111111111111"},`
	for kind, elements := range map[iam.Kind]string{
		iam.KeyPolicy: principal + resource, iam.ResourcePolicy: principal + resource, iam.TrustPolicy: principal + `"Action":"sts:AssumeRole"`,
		iam.IdentityPolicy: resource, iam.SessionPolicy: resource,
	} {
		for _, effect := range []string{"Allow", "Deny"} {
			for _, condition := range conditions {
				text := oneStatement(fmt.Sprintf(`"Effect":%q,%s,"Condition":{%s}`, effect, elements, condition))
				_, err := iam.ParseNew(text, kind)
				accepted := kind == iam.KeyPolicy && effect == "Allow" && condition == permitted
				if accepted != (err == nil) || (err != nil && !strings.Contains(err.Error(), "kmsd:PrincipalGroupIds")) {
					t.Errorf("kind %d, %s: got %v", kind, text, err)
				}
			}
		}
	}
}

func TestFlagsCannotFailOpen(t *testing.T) {
	t.Parallel()
	const permitted = `"Bool":{"FLAG":"true"}`
	conditions := []string{permitted, `"Bool":{"FLAG":["true","false"]}`, `"StringNotEquals":{"aws:userid":"${FLAG}"}`}
	for operator := range strings.FieldsSeq("BoolIfExists ForAllValues:Bool Null StringEquals StringNotEquals") {
		conditions = append(conditions, strings.Replace(permitted, "Bool", operator, 1))
	}
	for _, flag := range []string{"kmsd:SignedByAccessKey", "kmsd:AppShare"} {
		for _, effect := range []string{"Allow", "Deny"} {
			for _, condition := range conditions {
				text := oneStatement(fmt.Sprintf(`"Effect":%q,"Action":"iam:CreateAccessKey","Resource":"*","Condition":{%s}`, effect, condition))
				text = strings.Replace(text, "FLAG", flag, 1)
				_, err := iam.ParseNew(text, iam.IdentityPolicy)
				accepted := effect == "Allow" && condition == permitted
				if accepted != (err == nil) || (err != nil && !strings.Contains(err.Error(), flag)) {
					t.Errorf("%s: got %v", text, err)
				}
			}
		}
	}
}

func TestKeyFindings(t *testing.T) {
	t.Parallel()
	const prefix = "arn:aws:kms:us-east-1:111111111111:"
	on := func(resource string) string { return `"Action":"kms:Decrypt","Resource":"` + resource + `"` }
	for elements, want := range map[string][2]int{ // without the key's ARN, and with it
		on("*"): {}, on(prefix + "key/a"): {}, on(prefix + "*"): {}, on("arn:aws:kms:*:*:key/*"): {}, on(prefix + "key/${aws:username}"): {},
		on(prefix + "key/b"): {0, 1}, on(prefix + "alias/a"): {1, 1}, on("arn:aws:kms:*:*:alias/*"): {1, 1}, on("arn:aws:s3:::*"): {1, 1},
		`"Action":"kms:Decrypt"`: {1, 1}, `"Resource":"*"`: {1, 1}, `"Action":"*","NotResource":"*"`: {1, 1},
		`"Action":"Decrypt","Resource":"*"`: {1, 1}, `"NotAction":"kms:*","Resource":"*"`: {1, 1},
	} {
		text := oneStatement(`"Effect":"Deny","Principal":"*",` + elements)
		if got := [2]int{len(iam.KeyFindings(text, "")), len(iam.KeyFindings(text, prefix+"key/a"))}; got != want {
			t.Errorf("%s: got %v findings, want %v", elements, got, want)
		}
	}
}
