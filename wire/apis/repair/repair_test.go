package repair_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/repair"
)

const (
	account = "arn:aws:iam::111111111111:"
	secret  = "arn:aws:secretsmanager:eu-west-2:111111111111:secret:"
	key     = "arn:aws:kms:eu-west-2:111111111111:key/k"
)

type explanation = admin.ExplainResponse

func denied(action, resource string) *explanation {
	return &explanation{Ground: "identity-based policy", Principal: admin.PrincipalSeen{ARN: account + "user/kmsd-app/shop"}, Action: action, Resource: resource}
}

func commands(named string, e *explanation) string {
	var lines []string
	for _, r := range (repair.Finder{Resource: named}).Find(e) {
		lines = append(lines, strings.TrimSuffix(strings.Join(r.Arguments, " "), " --region eu-west-2"))
	}
	return strings.Join(lines, "; ")
}

func TestFind(t *testing.T) {
	t.Parallel()
	const update = "app update shop --secret " + secret + "db-AbCdEf"
	limits := func(kind string, allows ...bool) func(*explanation) {
		return func(e *explanation) {
			for _, allow := range allows {
				e.Policies = append(e.Policies, admin.PolicyResult{Kind: kind, Allows: allow})
			}
		}
	}
	closedKey := denied("kms:Decrypt", key)
	closedKey.Ground = "resource-based policy"
	for name, c := range map[string]struct {
		change func(*explanation)
		want   string
	}{
		"missing Allow":       {func(*explanation) {}, update},
		"allowed":             {func(e *explanation) { e.Allowed = true }, ""},
		"Deny":                {func(e *explanation) { e.Explicit = true }, ""},
		"condition":           {func(e *explanation) { e.Nearest = &admin.NearestStatement{Policy: "p", ConditionKey: "aws:sourceip"} }, ""},
		"boundary":            {limits(admin.PolicyBoundary, false), ""},
		"session policy":      {limits(admin.PolicySession, false), ""},
		"one of two allows":   {limits(admin.PolicySession, false, true), update},
		"other account":       {func(e *explanation) { e.Principal.ARN = strings.ReplaceAll(e.Principal.ARN, "1", "2") }, ""},
		"plain user":          {func(e *explanation) { e.Principal.ARN = account + "user/ann" }, ""},
		"name like a flag":    {func(e *explanation) { e.Principal.ARN = account + "user/kmsd-app/--yes" }, ""},
		"other action":        {func(e *explanation) { e.Action = "secretsmanager:DeleteSecret" }, ""},
		"prefix":              {func(e *explanation) { e.Resource = secret + "web/-??????" }, ""},
		"missing secret":      {func(e *explanation) { e.Resource = secret + "db-backup-??????" }, "app update shop --secret db-backup"},
		"partial ARN":         {func(e *explanation) { e.Resource = secret + "db-backup" }, "app update shop --secret " + secret + "db-backup"},
		"wildcard":            {func(e *explanation) { e.Resource = secret + "*-AbCdEf" }, ""},
		"key defers to IAM":   {func(e *explanation) { e.Key = denied("kms:Decrypt", key) }, update},
		"key needs a share":   {func(e *explanation) { e.Key = closedKey }, update + "; key share " + key + " --app shop"},
		"key has a Deny":      {func(e *explanation) { e.Key = &explanation{Explicit: true} }, ""},
		"key may be AWS's":    {func(e *explanation) { *e = *closedKey }, ""},
		"only the key denies": {func(e *explanation) { e.Allowed, e.Key = true, closedKey }, "key share " + key + " --app shop"},
	} {
		e := denied("secretsmanager:GetSecretValue", secret+"db-AbCdEf")
		c.change(e)
		if got := commands("", e); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestShareWithAnotherRole(t *testing.T) {
	t.Parallel()
	e := denied("kms:Encrypt", key)
	e.Principal.ARN = "arn:aws:sts::111111111111:assumed-role/job/one"
	e.Policies = []admin.PolicyResult{{Kind: admin.PolicyIdentity, Holder: account + "role/ci/job"}}
	if got := commands("alias/k", e); got != "key share alias/k --app "+account+"role/ci/job" {
		t.Errorf("got %q", got)
	}
}

// The ARN alone does not say whether "-backup" is its suffix.
func TestNameOfTheQuestionWins(t *testing.T) {
	t.Parallel()
	if got := commands("job-backup", denied("secretsmanager:CreateSecret", secret+"job-backup")); got != "app update shop --write-secrets job-backup" {
		t.Errorf("got %q", got)
	}
}
