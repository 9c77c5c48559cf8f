package accesscmd

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/apis/rights"
)

const testIssuer = "https://id.test"

func TestTrustFlags(t *testing.T) {
	t.Parallel()
	fresh := rights.Trust{Audience: "kms"}
	pod := rights.Trust{Issuer: testIssuer, Audience: "kms", Subject: "system:serviceaccount:shop:web"}
	job := rights.Trust{Issuer: "https://github.test", Audience: "kms", Subject: "repo:o/r:ref:refs/heads/main"}
	anyJob := rights.Trust{Issuer: job.Issuer, Audience: "kms", Subject: "repo:o/r:environment:e"}
	mainJob := rights.Trust{Issuer: job.Issuer, Audience: "kms", Subject: anyJob.Subject, Ref: "refs/heads/main"}
	longest := strings.Repeat("s", 255)
	for _, tt := range []struct {
		flags     TrustFlags
		old, want rights.Trust
	}{
		{TrustFlags{Kubernetes: "shop/web", Issuer: testIssuer}, fresh, pod},
		{TrustFlags{Kubernetes: "shop/db"}, pod, rights.Trust{Issuer: testIssuer, Audience: "kms", Subject: "system:serviceaccount:shop:db"}},
		{TrustFlags{GitHub: "o/r", Branch: "main"}, pod, rights.Trust{Issuer: gitHubIssuer, Audience: "kms", Subject: job.Subject}},
		{TrustFlags{GitHub: "o/r", Branch: "refs/tags/v1"}, job, rights.Trust{Issuer: job.Issuer, Audience: "kms", Subject: "repo:o/r:ref:refs/tags/v1"}},
		{TrustFlags{GitHub: "o@1/r@2", Environment: "a:b", AnyBranch: true}, fresh, rights.Trust{Issuer: gitHubIssuer, Audience: "kms", Subject: "repo:o@1/r@2:environment:a%3Ab"}},
		{TrustFlags{AnyBranch: true}, mainJob, anyJob},
		{TrustFlags{GitHub: "o/r", Environment: "e"}, anyJob, anyJob},
		{TrustFlags{Audience: "kms"}, anyJob, anyJob},
		{TrustFlags{Subject: longest}, pod, rights.Trust{Issuer: testIssuer, Audience: "kms", Subject: longest}},
		{TrustFlags{Audience: "other"}, job, rights.Trust{Issuer: job.Issuer, Audience: "other", Subject: job.Subject}},
	} {
		if got, err := tt.flags.trust(tt.old); err != nil || got == nil || *got != tt.want {
			t.Errorf("%+v: got %v, %v", tt, got, err)
		}
	}
	for _, tt := range []struct {
		flags   TrustFlags
		old     rights.Trust
		refusal string
	}{
		{TrustFlags{Issuer: testIssuer}, fresh, "a role needs"},
		{TrustFlags{Kubernetes: "shop/web"}, job, "--kubernetes needs --issuer"},
		{TrustFlags{Kubernetes: "shop"}, pod, "NAMESPACE/NAME"},
		{TrustFlags{GitHub: "o/r"}, job, "together with"},
		{TrustFlags{Branch: "main"}, job, "together with"},
		{TrustFlags{GitHub: "o", Branch: "main"}, job, "OWNER/REPO"},
		{TrustFlags{GitHub: "o/r", Branch: "*"}, job, "one exact value"},
		{TrustFlags{GitHub: "o/r", Environment: "e", Branch: "${aws:userid}"}, job, "one exact value"},
		{TrustFlags{GitHub: "o/r", Environment: "e"}, fresh, "with --any-branch"},
		{TrustFlags{GitHub: "o/r", Environment: "e"}, mainJob, "with --any-branch"},
		{TrustFlags{GitHub: "o/r", Environment: "other"}, anyJob, "with --any-branch"},
		{TrustFlags{Subject: anyJob.Subject}, job, "with --any-branch"},
		{TrustFlags{AnyBranch: true}, job, "--any-branch needs"},
		{TrustFlags{Subject: "s"}, fresh, "--issuer must be"},
		{TrustFlags{Subject: longest + "s"}, pod, "one exact value"},
	} {
		_, err := tt.flags.trust(tt.old)
		wantRefusal(t, tt, err, tt.refusal)
	}
}

func TestWholeTrustNeedsAllThreeClaims(t *testing.T) {
	t.Parallel()
	for flags, want := range map[TrustFlags]bool{
		{Subject: "s", Issuer: testIssuer, Audience: "kms"}: true,
		{Subject: "s", Issuer: testIssuer}:                  false,
		{Subject: "s", Audience: "kms"}:                     false,
		{Issuer: testIssuer, Audience: "kms"}:               false,
	} {
		if got := flags.namesWholeTrust(); got != want {
			t.Errorf("%+v: got %t, want %t", flags, got, want)
		}
	}
}

func TestTrustPolicyWithoutStatementsCountsAsEdited(t *testing.T) {
	t.Parallel()
	for _, text := range []string{`{"Statement": []}`, `{"Statement": {"Effect": "Allow"}}`} {
		if _, generated := rights.TeamTrustOf(text, testAccount); generated || rights.TrustOf(text, testAccount) != nil {
			t.Errorf("%s counts as generated", text)
		}
	}
}

func TestDefaultAudienceIsTheHostName(t *testing.T) {
	t.Parallel()
	if got := newScriptedSession(t, nil).defaultAudience(); got != "kms.test" {
		t.Errorf("got %q", got)
	}
}

func TestFailedProbeWarnsOnlyOfAnUnusedCA(t *testing.T) {
	t.Parallel()
	for code, cause := range map[string]string{
		"AccessDeniedException": "kmsd:CheckSignOn",
		"ValidationException":   "ValidationException",
	} {
		s := newScriptedSession(t, replies{"/v1/sso/check": code})
		_, warning := s.probeIssuer(t.Context(), testIssuer, "")
		if warning != "" || !strings.Contains(s.notes.String(), cause) {
			t.Errorf("%s: got the warning %q and the notes %q", code, warning, &s.notes)
		}
		_, warning = s.probeIssuer(t.Context(), testIssuer, "a CA")
		if !strings.Contains(warning, "not applied") || !strings.Contains(warning, cause) {
			t.Errorf("%s with a CA: got the warning %q", code, warning)
		}
	}
}

func TestOnlyRepositoriesWithoutIDsGetTheHint(t *testing.T) {
	t.Parallel()
	for repository, want := range map[string]bool{"o/r": true, "o@1/r@2": false, "": false} {
		s := newScriptedSession(t, nil)
		flags := TrustFlags{GitHub: repository}
		flags.describe(s.session, new(rights.Trust))
		if strings.Contains(s.notes.String(), "needs its IDs") != want {
			t.Errorf("%q: got the notes %q", repository, &s.notes)
		}
	}
}
