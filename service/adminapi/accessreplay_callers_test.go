package adminapi_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
	kmswire "github.com/kmsd/kmsd/wire/kms"
)

// replayByCaller must run in virtual time, where a replay does not time out.
func replayByCaller(t *testing.T, s *testkit.Solo, who testkit.Caller, key string, statements ...string) admin.ReplayKeyPolicyResponse {
	t.Helper()
	return mustAccess[admin.ReplayKeyPolicyResponse](t, s, who, "ReplayKeyPolicy", obj{"keyId": key, "policy": policyOf(statements...), "byCaller": true})
}

// wantSameAsFullReplay returns the number of changes.
func wantSameAsFullReplay(t *testing.T, s *testkit.Solo, who testkit.Caller, key string, statements ...string) int {
	t.Helper()
	describe := func(out admin.ReplayKeyPolicyResponse) []string {
		lines := []string{fmt.Sprint(out.Calls, out.Unchanged, out.UncheckedCalls)}
		for _, c := range out.Changes {
			lines = append(lines, jsonText(obj{"change": c}))
		}
		return slices.Sorted(slices.Values(lines))
	}
	full := replay(t, s, who, key, statements...)
	wantSame(t, describe(replayByCaller(t, s, who, key, statements...)), describe(full))
	if t.Failed() {
		t.Fatalf("proposed: %s", statements)
	}
	return len(full.Changes)
}

// twoSessions returns sessions named ci and node-1 of a new role, and the ARN of the first.
func twoSessions(t *testing.T, s *testkit.Solo, account, name string, policies ...string) ([]testkit.Caller, string) {
	role := s.NewIdentity(t, fsm.KindRole, account, name, policies...)
	s.SetTrust(t, role.ID, trustsAll)
	user, _ := s.NewUser(t, account, "/"+name, everything)
	return []testkit.Caller{assume(t, s, user, role.ARN()), s.Session(t, role)}, "arn:aws:sts::" + account + ":assumed-role/" + name + "/ci"
}

// twoFederatedUsers returns the federated users ann and bob of one issuer.
func twoFederatedUsers(t *testing.T, s *testkit.Solo) (users []testkit.Caller) {
	issuer, _ := s.NewUser(t, tenant, "/issuer", everything)
	for _, name := range []string{"ann", "bob"} {
		users = append(users, sessionOf(t, s.Raw(t, issuer, "sts", "GetFederationToken", form("Name", name, "Policy", everything))))
	}
	return users
}

// addSessions adds callers who have several sessions. It returns the credentials of every caller, and
// the principals that a grant can name.
func (w *replayWorld) addSessions(t *testing.T) (callers [][]testkit.Caller, grantees []string) {
	for _, c := range w.callers {
		callers = append(callers, []testkit.Caller{c.who})
	}
	bare, bareARN := twoSessions(t, w.Solo, tenant, "shared")
	limited, limitedARN := twoSessions(t, w.Solo, tenant, "limited", allow("kms:*", "*", forOrders))
	foreign, foreignARN := twoSessions(t, w.Solo, testkit.Account, "foreign", everything)
	grantees = []string{bareARN, limitedARN, foreignARN, "arn:aws:sts::" + tenant + ":federated-user/ann", tenantIAM + "role/shared", tenantIAM + "user/bare"}
	for _, arn := range grantees {
		w.principals = append(w.principals, `{"AWS":"`+arn+`"}`)
	}
	return append(callers, bare, limited, foreign, twoFederatedUsers(t, w.Solo)), grantees
}

const forOrders = `{"StringEquals":{"kms:EncryptionContext:app":"orders"}}`

// callRandomly lets each caller repeat an operation with different sessions, sources and parameters.
func (w *replayWorld) callRandomly(t *testing.T, callers [][]testkit.Caller, key, otherKey string) {
	alias := "alias/" + key[len(key)-12:]
	w.MustAs(t, testkit.Other, "CreateAlias", obj{"AliasName": alias, "TargetKeyId": key})
	var blobs []any
	for _, id := range []string{key, otherKey} {
		blobs = append(blobs, w.MustAs(t, testkit.Other, "GenerateDataKeyWithoutPlaintext", obj{"KeyId": id, "KeySpec": "AES_256"})["CiphertextBlob"])
	}
	for _, sessions := range callers {
		op := pick(w.random, "Encrypt", "Encrypt", "DescribeKey", "ReEncrypt")
		for range 4 {
			who := pick(w.random, sessions...)
			who.Source = awstypes.Source{IP: pick(w.random, "198.51.100.7", "192.0.2.7"), TLSVersion: pick(w.random, "", "TLSv1.3")}
			id := pick(w.random, key, "arn:aws:kms:us-east-1:"+tenant+":"+alias)
			pairs := pick(w.random, obj{}, obj{"app": "orders"})
			w.Advance(time.Second)
			w.Call(t, who, op, map[string]obj{
				"Encrypt": encryptWith(id, pairs), "DescribeKey": {"KeyId": id},
				"ReEncrypt": {"CiphertextBlob": pick(w.random, blobs...), "DestinationKeyId": pick(w.random, id, otherKey), "DestinationEncryptionContext": pairs},
			}[op])
		}
	}
}

func TestReplayByCallerAgreesWithFullReplay(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	random := rand.New(rand.NewPCG(sweep.Seed(t), 34))
	open := strings.Replace(keyStatement("Allow", "*", "ACTIONS", ""), `"ACTIONS"`, `["kms:*Encrypt*","kms:De*"]`, 1)
	changes := 0
	for range sweep.Size(15, 300) {
		synctest.Test(t, func(t *testing.T) {
			w := newReplayWorld(t, random)
			callers, grantees := w.addSessions(t)
			current, proposed := w.policies()
			if random.IntN(3) > 0 { // so that most calls succeed
				current = append(current, open)
			}
			key := tenantKey(t, w.Solo, current...)
			grant := obj{"KeyId": key, "GranteePrincipal": pick(random, grantees...), "Operations": []string{"Encrypt", "ReEncryptTo"}}
			if random.IntN(4) == 0 {
				grant["Constraints"] = obj{"EncryptionContextSubset": obj{"app": "orders"}}
			}
			if random.IntN(2) == 0 {
				w.MustAs(t, testkit.Other, "CreateGrant", grant)
			}
			w.callRandomly(t, callers, key, tenantKey(t, w.Solo, administration, open))
			inverted := strings.Replace(w.statement(), `"Deny","Principal"`, `"Deny","NotPrincipal"`, 1)
			for _, policy := range [][]string{proposed, append(current, inverted)} {
				changes += wantSameAsFullReplay(t, w.Solo, pick(random, testkit.Other, w.auditor), key, policy...)
			}
		})
	}
	if changes == 0 {
		t.Error("no policy changed anything")
	}
}

// In each case, the last call of a group has another verdict than the first.
func TestReplayByCallerTellsSimilarCallsApart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		sessions, first := twoSessions(t, s, tenant, "shared")
		limited, _ := twoSessions(t, s, tenant, "limited", allow("kms:*", "*", forOrders))
		role := tenantIAM + "role/shared"
		for i, c := range []struct {
			callers  []testkit.Caller
			proposed []string
			grant    obj
		}{
			{sessions, []string{keyStatement("Allow", role, "kms:Encrypt", forOrders)}, nil},
			{sessions, []string{keyStatement("Allow", first, "kms:Encrypt", "")}, nil},
			{sessions, nil, obj{"GranteePrincipal": first}},
			{sessions, nil, obj{"GranteePrincipal": role, "Constraints": obj{"EncryptionContextSubset": obj{"app": "orders"}}}},
			{limited, nil, nil},
			{twoFederatedUsers(t, s), []string{keyStatement("Deny", "*", "kms:Encrypt", "")}, nil},
		} {
			key := tenantKey(t, s, delegation, keyStatement("Allow", "*", "kms:Encrypt", ""))
			if c.grant != nil {
				c.grant["KeyId"], c.grant["Operations"] = key, []string{"Encrypt"}
				s.MustAs(t, testkit.Other, "CreateGrant", c.grant)
			}
			s.MustAs(t, c.callers[0], "Encrypt", encryptWith(key, obj{"app": "orders"}))
			s.MustAs(t, c.callers[1], "Encrypt", encryptWith(key, nil))
			if wantSameAsFullReplay(t, s, testkit.Other, key, append(c.proposed, delegation)...) == 0 {
				t.Errorf("case %d changes nothing", i)
			}
		}
	})
}

// indexAndDamage indexes the audit log, and then makes the records that contain a text unreadable.
func indexAndDamage(t *testing.T, s *testkit.Solo, text string) {
	logger := slog.New(slog.DiscardHandler)
	s.Index = search.NewIndex("", logger)
	ended := func(context.Context, uint64) error { return io.EOF }
	search.NewFollower(logger, s.Index).Follow(t.Context(), search.Log{Name: "solo", Dir: s.AuditDir, Wait: ended})
	var content []byte
	for _, e := range loggedEvents(t, s).Events {
		if strings.Contains(string(e.Line), text) {
			e.Line[0] = '?'
		}
		content = append(content, e.Line...)
	}
	files, _ := filepath.Glob(filepath.Join(s.AuditDir, "*.jsonl"))
	if err := os.WriteFile(files[0], content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// One record decides a group if it can. Otherwise, the calls that were not read are not unchanged.
func TestReplayByCallerListsUncheckedCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		key := tenantKey(t, s, delegation)
		job, _ := s.NewUser(t, tenant, "/job", everything)
		s.MustAs(t, job, "DescribeKey", obj{"KeyId": key})
		for _, name := range []string{"damaged", "damaged", "billing"} {
			s.MustAs(t, job, "Encrypt", encryptWith(key, obj{"app": name}))
		}
		s.Advance(34 * 24 * time.Hour)
		indexAndDamage(t, s, "damaged")

		got := replayByCaller(t, s, testkit.Other, key, delegation, keyStatement("Deny", tenantIAM+"user/job", "kms:*", ""))
		wantSame(t, changesOf(got), []string{"refused user/job kms:DescribeKey x1 proposed1", "refused user/job kms:Encrypt x3 proposed1"})
		wantSame(t, []any{got.UncheckedCalls, got.Since}, []any{0, s.Now().AddDate(0, 0, -35).Truncate(time.Hour)})

		got = replayByCaller(t, s, testkit.Other, key, delegation, keyStatement("Deny", "*", "kms:Encrypt", forOrders))
		wantSame(t, []int{got.Calls, got.Unchanged, got.UncheckedCalls}, []int{2, 2, 2})
		wantSame(t, got.Unchecked, []admin.UncheckedCaller{{Principal: tenantIAM + "user/job", Operation: "Encrypt", Checked: 1, Calls: 3}})
	})
}

func TestReplayByCallerStaysInItsAccountRegionAndPeriod(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	since := s.Now().Truncate(time.Hour)
	callers := func(_ context.Context, q search.CallerQuery, visit func(search.CallerRow)) (int64, error) {
		wantSame(t, []string{q.Account, q.ARN}, []string{tenant, key})
		visit(search.CallerRow{Group: &search.CallGroup{Region: "eu-west-1"}, Calls: 1})
		return since.Unix(), nil
	}
	s.Service = s.NewServiceWith(func(cfg *service.Config) { cfg.Operations = adminapi.Operations(adminapi.Config{Callers: callers}) })
	got := replayByCaller(t, s, testkit.Other, key, delegation)
	wantSame(t, []any{got.Calls + got.UncheckedCalls, got.Since, got.Incomplete}, []any{0, since, true})
}

// slowEncrypt stands in for Encrypt in a replay, and delays the decision once for each encryption context.
func slowEncrypt(delay time.Duration) *service.Operation {
	seen := map[string]bool{}
	return service.Op[kmswire.EncryptRequest, kmswire.EncryptResponse]{
		Service: "kms", Name: "Encrypt",
		Keys: []service.KeyRule[kmswire.EncryptRequest]{{
			ID:     func(in *kmswire.EncryptRequest) string { return in.KeyId },
			Action: "kms:Encrypt", States: service.AnyState,
			Conditions: func(in *kmswire.EncryptRequest, _ string) []string {
				if pairs := fmt.Sprint(in.EncryptionContext); !seen[pairs] {
					seen[pairs] = true
					time.Sleep(delay)
				}
				return nil
			},
		}},
		Read: func(context.Context, *service.Request, *kmswire.EncryptRequest) (*kmswire.EncryptResponse, error) {
			return nil, awstypes.ErrUnavailable
		},
	}.Operation()
}

// The time suffices for four records after each caller's last one: the rest of the rare caller's, and three more.
func TestReplayByCallerStopsAfterOneSecond(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		key := tenantKey(t, s, delegation)
		for name, calls := range map[string]int{"job": 2, "web": 9} {
			user, _ := s.NewUser(t, tenant, "/"+name, everything)
			for i := range calls {
				s.MustAs(t, user, "Encrypt", encryptWith(key, obj{name: fmt.Sprint(i)}))
			}
		}
		slowDownReplays(s)
		byAddress := keyStatement("Deny", "*", "kms:Encrypt", `{"IpAddress":{"aws:SourceIp":"203.0.113.99"}}`)
		got := replayByCaller(t, s, testkit.Other, key, delegation, byAddress)
		wantSame(t, []int{got.Calls, got.Unchanged, got.UncheckedCalls}, []int{6, 6, 5})
		wantSame(t, got.Unchecked, []admin.UncheckedCaller{{Principal: tenantIAM + "user/web", Operation: "Encrypt", Checked: 4, Calls: 9}})
	})
}

// Five seconds suffice for the last calls of 17 callers.
func TestReplayByCallerHasFiveSecondsForLastCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		key := tenantKey(t, s, delegation)
		for i := range 20 {
			user, _ := s.NewUser(t, tenant, fmt.Sprint("/app-", i), everything)
			s.MustAs(t, user, "Encrypt", encryptWith(key, obj{"app": fmt.Sprint(i)}))
		}
		slowDownReplays(s)
		byAddress := keyStatement("Deny", "*", "kms:Encrypt", `{"IpAddress":{"aws:SourceIp":"203.0.113.99"}}`)
		got := replayByCaller(t, s, testkit.Other, key, delegation, byAddress)
		wantSame(t, []int{got.Calls, got.UncheckedCalls}, []int{17, 3})
	})
}

func slowDownReplays(s *testkit.Solo) {
	s.Service = s.NewServiceWith(func(cfg *service.Config) {
		at := slices.IndexFunc(cfg.Operations, func(op *service.Operation) bool { return op.Service == "kms" && op.Name == "Encrypt" })
		cfg.Operations[at] = slowEncrypt(300 * time.Millisecond)
	})
}
