package adminapi_test

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
	wire "github.com/kmsd/kmsd/wire/admin"
)

const (
	keysOfRights       = "arn:aws:kms:us-east-1:111122223333:key/"
	secretsOfRights    = "arn:aws:secretsmanager:us-east-1:111122223333:secret:"
	parametersOfRights = "arn:aws:ssm:us-east-1:111122223333:parameter/"
)

// storedText returns a file with policies that clusters have stored, for the account of the tests.
func storedText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../wire/apis/rights/testdata/" + name + ".json")
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "123456789012", testkit.Account)
}

func parsedJSON(t *testing.T, text string) (v obj) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

// metadataOf returns the spec or usage of a key with some actions. It returns none if they belong to several types.
func metadataOf(actions []string) (w wire.WantedRight) {
	usages := map[string]string{
		"kms:Encrypt": "ENCRYPT_DECRYPT", "kms:Sign": "SIGN_VERIFY", "kms:GenerateMac": "GENERATE_VERIFY_MAC",
		"kms:DeriveSharedSecret": "KEY_AGREEMENT", "kms:Encapsulate": "ENCAPSULATE_DECAPSULATE",
	}
	for _, action := range actions {
		if usages[action] != "" && w.KeyUsage != "" {
			return wire.WantedRight{}
		}
		w.KeyUsage += usages[action]
	}
	if slices.Contains(actions, "kms:GenerateDataKey") {
		w.KeySpec = "SYMMETRIC_DEFAULT"
	}
	return w
}

func TestStoredEditionsLeadToTheNewest(t *testing.T) {
	t.Parallel()
	s := start(t)
	nobody, _ := s.NewUser(t, testkit.Account, "nobody")
	for stored, newest := range map[string]string{"reader-1": "reader-3", "reader-2": "reader-3", "writer-2": "writer-3", "prefixes-3": "prefixes-4", "deleter-4": "deleter-4"} {
		sorted := jsonText(parsedJSON(t, storedText(t, "editions/"+stored)))
		texts := []string{sorted, strings.Replace(sorted, "Allow", "Deny", 1), "", "[", `{"Statement":[null]}`}
		results := mustAccess[wire.RecognizePoliciesResponse](t, s, nobody, "RecognizePolicies", obj{"policies": texts}).Results
		for i, result := range results {
			if isStored := i == 0; result.Generated != isStored || (len(result.Rights) > 0) != isStored {
				t.Fatalf("%s, text %d: got %+v", stored, i, result)
			}
		}
		var wanted []wire.WantedRight
		for _, right := range results[0].Rights {
			w := metadataOf(right.Actions)
			w.Kind = right.Kind
			w.ARN = right.ARN
			if right.Kind != "parameter-path" || !strings.HasSuffix(right.ARN, "/*") {
				wanted = append(wanted, w)
			}
		}
		out := mustAccess[wire.GeneratePoliciesResponse](t, s, nobody, "GeneratePolicies", obj{"rights": wanted})
		if !reflect.DeepEqual(parsedJSON(t, out.Policy), parsedJSON(t, storedText(t, "editions/"+newest))) || !reflect.DeepEqual(out.Rights, results[0].Rights) {
			t.Errorf("%s: got %+v", stored, out)
		}
	}
}

func TestEditedKeysAreNotRecognized(t *testing.T) {
	t.Parallel()
	s := start(t)
	const arn = keysOfRights + "a"
	policy := mustAccess[wire.GeneratePoliciesResponse](t, s, testkit.Root, "GeneratePolicies", obj{"rights": []obj{{"kind": "key", "arn": arn}}}).Policy
	texts := []string{policy, strings.Replace(policy, arn, "a", 1), strings.Replace(policy, arn, "*", 1)}
	for i, result := range mustAccess[wire.RecognizePoliciesResponse](t, s, testkit.Root, "RecognizePolicies", obj{"policies": texts}).Results {
		if isGenerated := i == 0; result.Generated != isGenerated || (len(result.Rights) > 0) != isGenerated {
			t.Errorf("%s: got %+v", texts[i], result)
		}
	}
}

func TestRightsOperationsAreRecordedWithCounts(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, c := range []struct {
		op       string
		in, want obj
	}{
		{"GeneratePolicies", obj{"rights": []obj{{"kind": "key", "arn": keysOfRights + "a"}}}, obj{"rights": 1, "team": false}},
		{"RecognizePolicies", obj{"policies": []string{"{}", "{}"}}, obj{"policies": 2}},
	} {
		record := s.Record(t, callAccess(t, s, testkit.Root, c.op, c.in))
		if record["eventName"] != c.op || record["readOnly"] != true || jsonText(record["requestParameters"]) != jsonText(c.want) {
			t.Errorf("%s has the record %v", c.op, record)
		}
	}
}

func TestTrustPoliciesAreGeneratedAndRecognized(t *testing.T) {
	t.Parallel()
	s := start(t)
	app, team := parsedJSON(t, storedText(t, "policies")), parsedJSON(t, storedText(t, "teams"))
	recognize := func(text string) wire.RecognizedPolicy {
		return mustAccess[wire.RecognizePoliciesResponse](t, s, testkit.Root, "RecognizePolicies", obj{"policies": []string{text}}).Results[0]
	}
	for _, c := range []struct {
		member      string
		given, want any
	}{
		{"trust", app["trust"], app["trustPolicy"]}, {"team", team["signOn"], team["trustPolicy"]}, {"team", obj{}, team["closedTrustPolicy"]},
	} {
		out := mustAccess[wire.GeneratePoliciesResponse](t, s, testkit.Root, "GeneratePolicies", obj{c.member: c.given})
		isTeam := c.member == "team"
		if !reflect.DeepEqual(parsedJSON(t, out.TrustPolicy), c.want) || strings.Contains(out.Policy, "kms:ListKeys") != isTeam {
			t.Errorf("%v: got %+v", c.given, out)
		}
		if got := recognize(out.TrustPolicy); !got.Generated || (got.Team != nil) != isTeam || (got.Trust != nil) == isTeam || got.AdmitsUnverified {
			t.Errorf("%v is recognized as %+v", c.given, got)
		}
	}
	if got := recognize(strings.ReplaceAll(jsonText(app["trustPolicy"].(obj)), testkit.Account, "444455556666")); got.Generated {
		t.Errorf("another account's provider is recognized as %+v", got)
	}
	byGroups := jsonText(team["trustPolicy"].(obj))
	if got := recognize(strings.Replace(byGroups, ":"+team["signOn"].(obj)["claim"].(string)+`"`, `:Email"`, 1)); !got.AdmitsUnverified {
		t.Errorf("addresses without email_verified are recognized as %+v", got)
	}
	if got := recognize(jsonText(team["emailTrustPolicy"].(obj))); !got.Generated || got.AdmitsUnverified {
		t.Errorf("verified addresses are recognized as %+v", got)
	}
}

func TestTeamTrustAcceptsTheIssuersOfSignOn(t *testing.T) {
	t.Parallel()
	s := start(t)
	for issuer, accepted := range map[string]bool{
		"https://id.test/realms/r+d@eu": true,
		"https://id.test/*":             false,
		"https://id.test/${a}":          false,
		"http://id.test":                false,
		"https://":                      false,
	} {
		team := obj{"issuer": issuer, "audiences": []string{"kms"}, "claim": "groups", "groups": []string{"a"}}
		if a := callAccess(t, s, testkit.Root, "GeneratePolicies", obj{"team": team}); (a.Refusal == nil) != accepted {
			t.Errorf("%s: got %v", issuer, a.Refusal)
		}
	}
}

func TestLargeGeneratedPoliciesWarnAndThenFail(t *testing.T) {
	t.Parallel()
	s := start(t)
	var list []obj
	warned := false
	for i := range 200 {
		list = append(list, obj{"kind": "key", "arn": fmt.Sprint(keysOfRights, i)})
		a := callAccess(t, s, testkit.Root, "GeneratePolicies", obj{"rights": append(list, obj{"kind": "read-secrets", "arn": secretsOfRights + "a/*"})})
		if a.Refusal != nil {
			if !warned || !strings.Contains(a.Refusal.Message, "IAM allows 6144") {
				t.Errorf("got %v, and warned is %t", a.Refusal, warned)
			}
			return
		}
		warned = a.Body["warnings"] != nil
		if policy := a.Body["policy"].(string); len(policy) > 6144 || strings.Contains(policy, "GetResourcePolicy") == warned {
			t.Fatalf("got %v", a.Body)
		}
	}
	t.Error("no policy was too large")
}

func TestRightsOperationsRefuseBadInput(t *testing.T) {
	t.Parallel()
	s := start(t)
	const marker = "quoted"
	right := func(kind, arn string) obj { return obj{"rights": []obj{{"kind": kind, "arn": arn}}} }
	trust := func(issuer, subject string) obj { return obj{"issuer": issuer, "audience": "kms", "subject": subject} }
	team := func(groups ...string) obj {
		return obj{"team": obj{"issuer": "https://id.test", "audiences": []string{"kms"}, "claim": "groups", "groups": groups}}
	}
	var manyGroups []string
	for i := range 300 {
		manyGroups = append(manyGroups, fmt.Sprint(marker, i))
	}
	for op, requests := range map[string][]obj{
		"GeneratePolicies": {
			right(marker, keysOfRights+"a"), right("key", keysOfRights+"*"), right("key", keysOfRights+"aws/*"), right("key", keysOfRights+"alias/*"),
			right("create-keys", keysOfRights+marker), right("read-secrets", secretsOfRights+marker+"*"), right("read-secrets", keysOfRights+"a/*"),
			right("write-secrets", secretsOfRights+"${aws:username}/*"), right("write-secrets", secretsOfRights+"*/*"),
			right("parameter-path", parametersOfRights+"a/*"), right("read-parameters", parametersOfRights+"*"),
			{"rights": slices.Repeat([]obj{{"kind": "key", "arn": keysOfRights + "a"}}, 201)},
			{"trust": trust("http://id.test", marker)}, {"trust": trust("https://id.test", marker+"*")}, {"trust": trust("https://id.test", "")},
			{"trust": trust("https://id.test", marker), "team": obj{}},
			team("${" + marker + "}"), team(""), team(manyGroups...), {"team": obj{"groups": []string{marker}}},
			{"team": obj{"requiredClaims": []string{marker + "=a"}}}, {"team": obj{"requiredClaims": []string{"amr=*"}}},
		},
		"RecognizePolicies": {
			{}, {"policies": []string{}}, {"policies": slices.Repeat([]string{marker}, 101)}, {"policies": []string{marker + strings.Repeat(" ", 8192)}},
		},
	} {
		for _, in := range requests {
			if a := callAccess(t, s, testkit.Root, op, in); a.Refusal == nil || strings.Contains(a.Refusal.Message, marker) {
				t.Errorf("%.200s: got %v", jsonText(in), a.Refusal)
			}
		}
	}
}

func TestRightsOperationsWorkAtVersion14(t *testing.T) {
	t.Parallel()
	s := testkit.StartInVersion(t, 14)
	out := mustAccess[wire.GeneratePoliciesResponse](t, s, testkit.Root, "GeneratePolicies", obj{})
	found := mustAccess[wire.RecognizePoliciesResponse](t, s, testkit.Root, "RecognizePolicies", obj{"policies": []string{out.Policy}})
	if !found.Results[0].Generated || len(found.Results[0].Rights) > 0 {
		t.Errorf("the policy without rights is recognized as %+v", found)
	}
}
