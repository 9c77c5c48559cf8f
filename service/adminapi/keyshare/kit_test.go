package keyshare_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

type obj = testkit.JSON

const (
	iamARN  = "arn:aws:iam::" + testkit.Account + ":"
	partner = "account " + testkit.OtherAccount
	inShop  = `,"Condition":{"StringEquals":{"kms:EncryptionContext:app":"shop"}}`
)

var (
	shopContext = obj{"app": "shop"}
	delegation  = statement("Allow", iamARN+"root", "kms:*", "")
)

// A site has a key, the users ann and bob, the application job, the teams pay and ops, and another account.
type site struct {
	*testkit.Solo
	t *testing.T
	// key is an ARN, and blob one of its ciphertexts. Anyone may use openKey.
	key, blob, openKey string
	// These are by holder, such as "user ann". A team has its role, and the other account an administrator.
	callers    map[string]testkit.Caller
	identities map[string]*fsm.Identity
	groups     map[string]string
}

func newSite(t *testing.T) *site {
	t.Parallel()
	s := &site{Solo: testkit.Start(t), t: t, callers: map[string]testkit.Caller{}, identities: map[string]*fsm.Identity{}, groups: map[string]string{}}
	s.addUser("user ann", testkit.Account, "/kmsd-user/ann")
	s.addUser("user bob", testkit.Account, "/kmsd-user/bob")
	s.addUser("app job", testkit.Account, "/kmsd-app/job")
	s.addUser(partner, testkit.OtherAccount, "zoe", allowing("*", ""))
	for _, name := range []string{"pay", "ops"} {
		role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "/kmsd-team/team-"+name)
		s.identities["team "+name] = role
		s.callers["team "+name] = s.Session(t, role)
		s.groups["team "+name] = s.NewIdentity(t, fsm.KindGroup, testkit.Account, "/kmsd-team/team-"+name).ID
	}
	s.openKey = s.createKey(obj{"Policy": policyOf(statement("Allow", "*", "kms:*", ""))})
	s.useNewKey(obj{})
	return s
}

func (s *site) addUser(holder, account, name string, policies ...string) testkit.Caller {
	s.identities[holder] = s.NewIdentity(s.t, fsm.KindUser, account, name, policies...)
	s.callers[holder] = s.NewUserKey(s.t, s.identities[holder])
	return s.callers[holder]
}

func (s *site) createKey(in obj) string {
	return s.Must(s.t, "CreateKey", in)["KeyMetadata"].(obj)["Arn"].(string)
}

func (s *site) useNewKey(in obj) {
	s.key = s.createKey(in)
	s.blob = s.Must(s.t, "Encrypt", obj{"KeyId": s.key, "Plaintext": "AA==", "EncryptionContext": shopContext})["CiphertextBlob"].(string)
}

func (s *site) setTeams(user string, teams ...string) {
	var groups []string
	for _, team := range teams {
		groups = append(groups, s.groups[team])
	}
	slices.Sort(groups)
	s.Change(s.t, s.identities[user].ID, func(i *fsm.Identity) { i.Groups = groups })
}

func (s *site) iam(operation, form string) {
	s.t.Helper()
	s.wantCode(s.Raw(s.t, testkit.Root, "iam", operation, form), "")
}

func (s *site) grant(principal, operation string) string {
	in := obj{"KeyId": s.key, "GranteePrincipal": principal, "Operations": []string{operation}, "Constraints": obj{"EncryptionContextSubset": shopContext}}
	return s.Must(s.t, "CreateGrant", in)["GrantId"].(string)
}

func statement(effect, principal, action, rest string) string {
	return fmt.Sprintf(`{"Effect": %q, "Principal": {"AWS": %q}, "Action": %q, "Resource": "*"%s}`, effect, principal, action, rest)
}

func policyOf(statements ...string) string {
	return `{"Version": "2012-10-17", "Statement": [` + strings.Join(statements, ",\n\t") + " ] }"
}

func allowing(action, rest string) string {
	return policyOf(`{"Effect":"Allow","Action":"` + action + `","Resource":"*"` + rest + "}")
}

func (s *site) policy() string {
	return s.Must(s.t, "GetKeyPolicy", obj{"KeyId": s.key})["Policy"].(string)
}

func (s *site) putPolicy(text string) {
	s.t.Helper()
	s.Must(s.t, "PutKeyPolicy", obj{"KeyId": s.key, "Policy": text})
}

// withStatement returns the key's policy with one more statement.
func (s *site) withStatement(text string) string {
	return strings.Replace(s.policy(), "[", "["+text+",", 1)
}

// request returns a change. what is a level, "remove" or "remove admin".
func request(key, what string, holders ...string) obj {
	var who []obj
	for _, h := range holders {
		kind, name, _ := strings.Cut(h, " ")
		who = append(who, obj{"kind": kind, "name": name})
	}
	level, remove := strings.CutPrefix(what, "remove")
	in := obj{"keyId": key, "who": who, "remove": remove}
	if level != "" {
		in["level"] = strings.TrimSpace(level)
	}
	return in
}

func (s *site) call(as testkit.Caller, operation string, in obj) testkit.Answer {
	body, _ := json.Marshal(in)
	s.Advance(100 * time.Millisecond) // the rate limit of CheckKeyPolicy
	return s.Admin(s.t, as, operation, string(body))
}

func read[Out any](s *site, as testkit.Caller, operation string, in obj) (out Out) {
	s.t.Helper()
	a := s.call(as, operation, in)
	if err := json.Unmarshal(a.Raw, &out); err != nil {
		s.t.Fatalf("%s %v: %v, %v", operation, in, a.Refusal, a.Err)
	}
	return out
}

func (s *site) try(as testkit.Caller, what string, holders ...string) testkit.Answer {
	return s.call(as, "ChangeKeyShares", request(s.key, what, holders...))
}

func (s *site) change(what string, holders ...string) {
	s.t.Helper()
	s.wantCode(s.try(testkit.Root, what, holders...), "")
}

// check returns the verdict of all pages, and a line for each finding.
func (s *site) check(as testkit.Caller, what string, holders ...string) (confirmed bool, findings string) {
	s.t.Helper()
	confirmed = true
	for in := request(s.key, what, holders...); in["marker"] != ""; {
		page := read[admin.CheckKeySharesResponse](s, as, "CheckKeyShares", in)
		confirmed = confirmed && page.Confirmed
		in["marker"] = page.NextMarker
		for _, f := range page.Findings {
			findings += fmt.Sprintf("%s: %s %s\n", f.Kind, f.Text, f.Remedy)
		}
	}
	return confirmed, strings.ReplaceAll(findings, s.key, "KEY")
}

func (s *site) wantVerdict(as testkit.Caller, what, holder string, want bool, texts ...string) (findings string) {
	s.t.Helper()
	got, findings := s.check(as, what, holder)
	lacksText := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(findings, text) })
	if got != want || lacksText {
		s.t.Errorf("%s %s: confirmed is %t, want %t and %q:\n%s", what, holder, got, want, texts, findings)
	}
	return findings
}

func (s *site) shares() (lines []string) {
	for _, share := range read[admin.ListKeySharesResponse](s, testkit.Root, "ListKeyShares", obj{"keyId": s.key}).Shares {
		lines = append(lines, share.Kind+" "+share.Name+" "+share.Level)
	}
	return lines
}

// can reports whether a real call is authorized. ReEncrypt is from the key.
func (s *site) can(as testkit.Caller, operation string) bool {
	s.t.Helper()
	in := map[string]obj{
		"Encrypt":         {"KeyId": s.key, "Plaintext": "AA==", "EncryptionContext": shopContext},
		"GenerateDataKey": {"KeyId": s.key, "KeySpec": "AES_256", "EncryptionContext": shopContext},
		"Decrypt":         {"CiphertextBlob": s.blob, "EncryptionContext": shopContext},
		"ReEncrypt":       {"CiphertextBlob": s.blob, "SourceEncryptionContext": shopContext, "DestinationKeyId": s.openKey},
		"PutKeyPolicy":    {"KeyId": s.key, "Policy": "{}"},
		"CreateGrant":     {"KeyId": s.key, "GranteePrincipal": iamARN + "root", "Operations": []string{"Encrypt"}},
	}[operation]
	_, refusal := s.Do(s.t, as, operation, in)
	if refusal == nil || refusal.Code == awstypes.CodeMalformedPolicy {
		return true
	}
	if refusal.Code != awstypes.CodeAccessDenied {
		s.t.Fatal(operation, refusal)
	}
	return false
}

// wantCode takes "" for a success.
func (s *site) wantCode(a testkit.Answer, want string) {
	s.t.Helper()
	got := ""
	if a.Refusal != nil {
		got = a.Refusal.Code
	}
	if got != want || a.Err != nil {
		s.t.Fatalf("got %v, %v; want %q", a.Refusal, a.Err, want)
	}
}

func wantSame[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
