package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestPolicyThatLeadsToEveryRightHasAWarning(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const warning = "leads to every right."
		const reach = "an administrator also manages the cluster"
		create := func(name string, statements ...string) {
			policy := `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
			s.do("iam:CreatePolicy", appInput{"PolicyName": name, "PolicyDocument": policy}, nil)
		}
		allow := func(action, resource string) string {
			return fmt.Sprintf(`{"Effect":"Allow","Action":%q,"Resource":%q}`, action, resource)
		}
		create("users", allow("iam:Put*", "arn:aws:iam::*:user/*"))
		create("overTLS", `{"Effect":"Allow","Action":"*","Resource":"*","Condition":{"Bool":{"aws:SecureTransport":"true"}}}`)
		create("noIAM", allow("kms:*", "*"), allow("iam:*", "*"), `{"Effect":"Deny","Action":"iam:*","Resource":"*"}`)
		create("ownKeys", allow("iam:CreateAccessKey", "arn:aws:iam::*:user/kmsd-user/${aws:username}"))
		escalating := 0
		for policy := range strings.FieldsSeq("IAMFullAccess users overTLS noIAM ownKeys IAMReadOnlyAccess KmsdAuditor SecretsManagerReadWrite") {
			printed := []result{s.kmsd(0, "team create "+policy+" --policy "+policy)}
			s.kmsd(0, "team update "+policy+" --remove-policy "+policy)
			printed = append(printed, s.kmsd(0, "team update "+policy+" --policy "+policy), s.kmsd(0, "user create "+policy+" --team "+policy))
			var escalates bool
			s.as(printed[2], func() {
				in := appInput{"UserName": policy, "PolicyName": "all", "PolicyDocument": s.allowing("*")}
				escalates = s.api().Call(t.Context(), "iam:PutUserPolicy", in, nil) == nil
			})
			if escalates {
				escalating++
			}
			for _, got := range append(printed, s.kmsd(0, "user update "+policy+" --team "+policy)) {
				if strings.Contains(got.err, warning) != escalates || strings.Contains(got.err, reach) != escalates || strings.Contains(got.err, "could not") {
					t.Errorf("%s leads to every right: %t, but got %s", policy, escalates, got.err)
				}
			}
		}
		if escalating != 3 {
			t.Errorf("%d policies lead to every right, want 3", escalating)
		}
		s.kmsd(1, "user update IAMFullAccess --remove-admin", "still an administrator through")
		s.asUserDenied(`["iam:Simulate*"]`, func() { s.kmsd(0, "team update users --policy users", "could not check whether users leads") })

		create("operator", allow("kmsd:*", "*"))
		s.kmsd(0, "team create ops --policy operator", "kmsd:ResetRootCredential "+warning, reach)
		s.useNewAccount()
		create("operator", allow("kmsd:*", "*"))
		s.wantAbsent(s.kmsd(0, "team create ops --policy operator"), warning, reach)
		s.wantAbsent(s.kmsd(0, "team update ops --policy IAMFullAccess", warning), reach)
	})
}
