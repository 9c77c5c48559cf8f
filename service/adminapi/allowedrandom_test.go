package adminapi_test

import (
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// Who refuses most candidates by a shortcut, but evaluates the first one on a page in full. The list must therefore
// equal the first entries of the pages that begin with each candidate. Explain, which has no shortcut, checks it too.
func TestWhoOmitsNobodyUnderRandomPolicies(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	seed := sweep.Seed(t)
	seen := map[string]int{}
	for n := range uint64(sweep.Size(12, 300)) {
		synctest.Test(t, func(t *testing.T) { // in virtual time, a list has one page
			w := newWhoWorld(t, rand.New(rand.NewPCG(seed, n)))
			for _, q := range w.questions() {
				listed := w.compareWithFullEvaluation(t, q, testkit.Root, "ExplainAllowed")
				confined := w.compareWithFullEvaluation(t, q, testkit.Other, "ExplainAccessAllowed")
				w.compareWithExplain(t, q, listed, confined)
				w.countKinds(seen, listed)
			}
		})
	}
	for _, kind := range []string{"refused", "always", "conditional", "by a grant", "by a group", "by a resource", "foreign", "session"} {
		if seen[kind] == 0 {
			t.Errorf("no candidate was %s: %v", kind, seen)
		}
	}
}

func (w *whoWorld) questions() []obj {
	return []obj{
		{"action": "kms:Decrypt", "resource": w.key},
		{"action": "kms:Decrypt", "resource": w.key, "context": obj{"kms:ViaService": []string{"secretsmanager.us-east-1.amazonaws.com"}}},
		{"action": "kms:Encrypt", "resource": w.key, "context": obj{"kms:EncryptionContext:app": []string{"orders"}}},
		{"action": pick(w.random, "kms:CreateGrant", "kms:RetireGrant", "kms:ScheduleKeyDeletion"), "resource": w.key},
		{"action": "secretsmanager:GetSecretValue", "resource": w.secret},
		{"action": "secretsmanager:GetResourcePolicy", "resource": w.secret},
		{"action": pick(w.random, "ssm:GetParameter", "ssm:PutResourcePolicy"), "resource": w.parameter},
	}
}

// allowedByARN has a list's entries.
type allowedByARN map[string]*admin.AllowedPrincipal

func (w *whoWorld) list(t *testing.T, q obj, who testkit.Caller, op string) allowedByARN {
	page := mustAccess[admin.ExplainAllowedResponse](t, w.Solo, who, op, q)
	wantSame(t, page.NextMarker, "")
	listed := allowedByARN{}
	for i, a := range page.Allowed {
		listed[a.Principal.ARN] = &page.Allowed[i]
	}
	return listed
}

func (w *whoWorld) compareWithFullEvaluation(t *testing.T, q obj, who testkit.Caller, op string) allowedByARN {
	listed := w.list(t, q, who, op)
	for _, c := range w.candidates {
		if op == "ExplainAccessAllowed" && c.account != tenant {
			continue
		}
		page := maps.Clone(q)
		page["marker"] = c.after
		if diff := cmp.Diff(w.list(t, page, who, op)[c.arn], listed[c.arn]); diff != "" {
			t.Errorf("%s %v: %s: -in full +listed:\n%s", op, q, c.arn, diff)
		}
	}
	return listed
}

// compareWithExplain checks that whoever is allowed one particular call is in both lists.
func (w *whoWorld) compareWithExplain(t *testing.T, q obj, listed, confined allowedByARN) {
	call := maps.Clone(q)
	if q["context"] == nil {
		call["context"] = obj{"aws:SourceIp": []string{pick(w.random, "10.0.0.1", "192.0.2.1")}}
	}
	for _, arn := range w.principals {
		call["principal"] = arn
		answer := callAccess(t, w.Solo, testkit.Root, "Explain", call)
		wantOK(t, answer)
		key, usesKey := answer.Body["key"].(obj)
		if answer.Body["allowed"] != true || (usesKey && key["allowed"] != true) {
			continue
		}
		shown := answer.Body["principal"].(obj)["arn"].(string)
		if !listed.covers(shown) || !confined.covers(shown) {
			t.Errorf("%v is allowed, but the lists are %q and %q", call, slices.Sorted(maps.Keys(listed)), slices.Sorted(maps.Keys(confined)))
		}
	}
}

// covers reports whether a principal is listed, or represented by its role or by a stand-in.
func (l allowedByARN) covers(arn string) bool {
	parts, _ := awstypes.ParseARN(arn)
	standIns := []string{"*", awstypes.RootARN(parts.Account)}
	if session, ok := strings.CutPrefix(parts.Resource, "assumed-role/"); ok {
		standIns = append(standIns, "arn:aws:iam::"+parts.Account+":role/"+path.Dir(session))
	}
	isListedStandIn := func(name string) bool { return l[name] != nil && l[name].External }
	return l[arn] != nil || l[strings.TrimSuffix(arn, "ci")+"*"] != nil || slices.ContainsFunc(standIns, isListedStandIn)
}

// countKinds counts the ways in which candidates were allowed, to show that the random policies reach each.
func (w *whoWorld) countKinds(seen map[string]int, listed allowedByARN) {
	count := func(kind string, applies bool) {
		if applies {
			seen[kind]++
		}
	}
	for _, c := range w.candidates {
		count("refused", listed[c.arn] == nil)
	}
	for arn, a := range listed {
		count("always", len(a.If) == 0)
		count("conditional", len(a.If) > 0)
		count("by a grant", a.GrantID != "")
		count("by a group", a.Statement != nil && strings.Contains(a.Statement.Holder, ":group/"))
		count("by a resource", a.Statement != nil && a.Statement.Holder == w.secret)
		count("foreign", strings.HasPrefix(arn, foreignIAM+"user/"))
		count("session", strings.HasSuffix(arn, "/ci"))
	}
}
