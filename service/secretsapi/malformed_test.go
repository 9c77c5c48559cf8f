package secretsapi_test

import (
	"strings"
	"testing"
)

func TestMalformedRequestsRevealNoValue(t *testing.T) {
	t.Parallel()
	k := start(t)
	const secret = "9081726354"
	for _, call := range [][3]string{
		{"secretsmanager", "PutSecretValue", "SecretString"}, {"secretsmanager", "CreateSecret", "SecretBinary"},
		{"ssm", "PutParameter", "Value"},
	} {
		for _, form := range []string{`%`, `["%"]`, `{"%":"%"}`, `"%`, `"%\q"`, `x%`, `"%"x`, `"%!` + strings.Repeat("!", 90_000) + `"`} {
			body := `{"Name":"s","SecretId":"s","` + call[2] + `":` + strings.ReplaceAll(form, "%", secret) + "}"
			if a := k.Raw(t, root, call[0], call[1], body); a.Refusal == nil || strings.Contains(a.Refusal.Message, secret) {
				t.Errorf("%.100s: got %.200v", body, a.Refusal)
			}
		}
	}
	k.same(k.CountInAuditLog(t, secret), 0)
}
