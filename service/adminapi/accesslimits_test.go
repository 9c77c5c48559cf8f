package adminapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// A caller can sign for any Region, so a rate per Region would be no limit.
func TestRatesHoldAcrossRegions(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, op := range guardedOperations() {
		body, ok := map[string]string{
			"CheckKeyPolicy": `{"policy":"{}"}`, "ReplayKeyPolicy": jsonText(obj{"keyId": noKey, "policy": "{}"}),
			"ExplainDenial": `{"eventId":"00000000-0000-4000-8000-000000000000"}`, "GetAccountUsage": `{"month":"2026-01"}`,
		}[op.Name]
		if ok {
			wantRate(t, s, op.Name, body, op.Rate)
		}
	}
	wantRate(t, s, "CreateConsoleLink", `{}`, 10)
	wantRate(t, s, "GeneratePolicies", `{}`, 20)
	wantRate(t, s, "RecognizePolicies", `{"policies":["{}"]}`, 20)
}

func wantRate(t *testing.T, s *testkit.Solo, op, body string, rate int) {
	t.Helper()
	s.Advance(time.Second)
	for i := range rate + 1 {
		a := s.Admin(t, testkit.Other.In(fmt.Sprintf("xx-any-%d", i+1)), op, body)
		if throttled := a.Refusal != nil && a.Refusal.Code == awstypes.CodeThrottling; throttled != (i == rate) {
			t.Errorf("%s, call %d with a rate of %d: %v", op, i+1, rate, a.Refusal)
		}
	}
}

// A question can name a resource of any Region, so the signature's Region must not satisfy a condition.
func TestExplainAccessIsDecidedInTheResourcesRegion(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	_, id, _ := strings.Cut(key, "/")
	inRegion := func(name, region string) testkit.Caller {
		condition := `{"StringEquals":{"aws:RequestedRegion":"` + region + `"}}`
		user, _ := s.NewUser(t, tenant, name, allow("kmsd:ExplainAccess", "*", condition))
		return user.In("eu-west-1")
	}
	elsewhere, here := inRegion("elsewhere", "eu-west-1"), inRegion("here", testkit.Region)
	for op, in := range map[string]obj{
		"ExplainAccess":        {"principal": tenant, "action": "kms:Decrypt", "resource": key},
		"ExplainAccessAllowed": {"action": "kms:Decrypt", "resource": id, "region": testkit.Region},
	} {
		wantErrorCode(t, callAccess(t, s, elsewhere, op, in), awstypes.CodeAccessDenied)
		wantOK(t, callAccess(t, s, here, op, in))
	}
}

// CheckAccess needs no permission, so one call must not make a hundred expensive decisions.
func TestCheckAccessLimitsExpensiveDecisions(t *testing.T) {
	t.Parallel()
	s := start(t)
	var patterns []string
	for i := range 2000 {
		patterns = append(patterns, fmt.Sprintf("arn:aws:iam::*:user/*x?%d*", i))
	}
	user, _ := s.NewUser(t, tenant, "app", policyOf(jsonText(obj{"Effect": "Allow", "Action": "iam:GetUser", "Resource": patterns})))
	cheap, expensive := obj{"action": "iam:ListUsers"}, obj{"action": "iam:GetUser", "resource": "user/" + strings.Repeat("a", 1500)}
	checks := slices.Concat(slices.Repeat([]obj{cheap}, 50), slices.Repeat([]obj{expensive}, 50))
	out := mustAccess[wire.CheckAccessResponse](t, s, user, "CheckAccess", obj{"checks": checks})
	for i, result := range out.Results {
		if want := map[bool]string{true: "denied", false: "maybe"}[i < 54]; result.Decision != want {
			t.Fatalf("check %d: got %s, want %s", i, result.Decision, want)
		}
	}
}
