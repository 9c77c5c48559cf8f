package iamapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func suppressedMetric(t *testing.T, s *testkit.Solo) float64 {
	t.Helper()
	families, err := s.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "kmsd_audit_suppressed_refusals_total" {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	t.Fatal("the metric is missing")
	return 0
}

// A stranger with a genuine token writes few and small records, and the provider's other callers do not notice.
func TestRefusedTokensAreBounded(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	role(t, f.Solo, testkit.Account, "/svc/App", f.trust(exchange, `"StringEquals":{"%s:sub":"`+subject+`"}`), allow(`"kms:*"`, "*", ""))
	stranger := f.token(t, testkit.JSON{"sub": "stranger"})
	var padding []string
	for i := range 8 {
		padding = append(padding, fmt.Sprintf("PolicyArns.member.%d.arn", i+1), strings.Repeat("x", 2048))
	}
	_, first, a := f.exchange(t, stranger, padding...)
	if line, _ := json.Marshal(f.Record(t, a)); len(line) > 6000 || !strings.Contains(string(line), appARN) {
		t.Errorf("the record has %d bytes: %.3000s", len(line), line)
	}
	for range 49 {
		if _, refusal, _ := f.exchange(t, stranger, padding...); refusal != first || refusal == "" {
			t.Fatalf("got %q, at first %q", refusal, first)
		}
	}
	if n, counted := f.CountInAuditLog(t, `"userName":"stranger"`), suppressedMetric(t, f.Solo); n != 20 || counted != 30 {
		t.Errorf("%d records and %v counted, want 20 and 30", n, counted)
	}
	_, _, a = f.exchange(t, f.token(t, testkit.JSON{"sub": "misconfigured"}))
	f.Record(t, a)
	for range 25 {
		if _, refusal, _ := f.exchange(t, f.token(t, nil)); refusal != "" {
			t.Fatal(refusal)
		}
	}
	if n := f.CountInAuditLog(t, `"userName":"`+subject+`"`); n != 25 {
		t.Errorf("%d records of 25 successful calls", n)
	}

	f.AuditLog.Fault = func(*audit.Record) error { return errors.New("disk full") }
	f.Service.Flush(context.Background())
	f.AuditLog.Fault = nil
	f.Advance(time.Second)
	f.exchange(t, stranger)
	f.Service.Flush(context.Background())
	f.Service.Flush(context.Background())
	events := f.Events(t, "SuppressAuditRecords")
	if len(events) != 1 || events[0]["recipientAccountId"] != testkit.Account {
		t.Fatalf("got %v", events)
	}
	if diff := cmp.Diff(events[0]["serviceEventDetails"], testkit.JSON{
		"identityProvider": f.provider, "refusals": 31.0, "firstTime": "2026-11-24T12:00:00Z", "lastTime": "2026-11-24T12:00:01Z",
		"subjects": []any{testkit.JSON{"subject": "stranger", "refusals": 31.0}},
	}); diff != "" {
		t.Errorf("-got +want:\n%s", diff)
	}
	f.Advance(10 * time.Second)
	_, _, a = f.exchange(t, stranger)
	f.Record(t, a)
}

// SAML has the same limits. A running node records the count every minute.
func TestRefusedAssertionsAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := trustCorp(t) // which has no role
		for range 23 {
			if logIn(t, s, forApp(s)).Refusal == nil {
				t.Fatal("a session of no role")
			}
		}
		if n, counted := s.CountInAuditLog(t, `"eventName":"AssumeRoleWithSAML"`), suppressedMetric(t, s); n != 20 || counted != 3 {
			t.Errorf("%d records and %v counted, want 20 and 3", n, counted)
		}
		ctx, stop := context.WithTimeout(t.Context(), 61*time.Second)
		defer stop()
		s.Service.GatherUsage(ctx)
		if n := s.CountInAuditLog(t, `"identityProvider":"`+corpARN+`","refusals":3,`); n != 1 {
			t.Errorf("%d records of the count", n)
		}
	})
}

// A call without a signature has the Region of its Host header, which the caller chooses.
func TestUnsignedCallForUnservedRegion(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	f.Apply(t, fsm.SetConfig{Regions: new(fsm.NewRegions([]string{"eu-west-1"}))})
	body := form("RoleArn", appARN, "RoleSessionName", "pod", "WebIdentityToken", f.token(t, nil))
	for region, want := range map[string]string{"zz-hidden-7": "us-east-1", "eu-west-1": "eu-west-1"} {
		session, err := f.Service.Open(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		a := f.In(session, awstypes.Principal{}, testkit.Caller{Region: region}, "sts", "AssumeRoleWithWebIdentity", body)
		if got := f.Record(t, a)["awsRegion"]; got != want {
			t.Errorf("%s is recorded under %v", region, got)
		}
	}
}
