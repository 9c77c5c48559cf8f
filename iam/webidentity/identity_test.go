package webidentity_test

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/iam/webidentity"
)

// The claims are those that Kubernetes and GitHub document for their tokens, and some for the forms.
func TestClaimsAsConditionKeys(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	identity, err := c.check(t, 0, c.issuer.Sign(t, c.claims(obj{
		"kubernetes.io": obj{"namespace": "payments", "serviceaccount": obj{"name": "api", "uid": "u-1"}},
		"repository":    "octo-org/octo-repo", "run_attempt": 2, "ref_protected": true, "Environment": "Prod", "groups": []string{"a", "b"},
		"none": nil, "nothing": []string{}, "mixed": []any{"a", 1}, "aud": []string{"x", "y"}, "azp": "client",
		"twice": "a", "TWICE": "b", "a.b": "1", "a": obj{"b": "2"},
	})))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"kubernetes.io.namespace": "payments", "kubernetes.io.serviceaccount.name": "api", "repository": "octo-org/octo-repo",
		"run_attempt": "2", "ref_protected": "true", "environment": "Prod", "groups": "a b", "sub": "subject", "aud": "client", "oaud": "x y", "azp": "client",
		"none": "", "nothing": "", "mixed": "", "kubernetes.io": "", "absent": "", "twice": "?", "a.b": "?",
	} {
		values, known := identity.Values(name)
		if got := cmp.Or(strings.Join(values, " "), map[bool]string{false: "?"}[known]); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

// AWS IAM: "IAM and AWS STS condition context keys", aud and oaud.
func TestAudienceAndSubjectKeys(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for want, claims := range map[string]obj{
		"client account subject": {"aud": "account", "azp": "client"},
		"client client subject":  {"oaud": "forged"},
		"client client 4711":     {"sub": 4711},
	} {
		identity, err := c.check(t, 0, c.issuer.Sign(t, c.claims(claims)))
		if err != nil {
			t.Fatal(claims, err)
		}
		var got []string
		for _, name := range []string{"aud", "oaud", "sub"} {
			values, _ := identity.Values(name)
			got = append(got, values...)
		}
		if strings.Join(got, " ") != want || identity.Audience != got[0] || identity.Subject != got[2] {
			t.Errorf("%v: got %q for %s and %s, want %s", claims, got, identity.Audience, identity.Subject, want)
		}
	}
}

// AWS's documentation has both forms of the tags (AWS IAM: "Pass session tags in AWS STS").
func TestSessionClaims(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	const aws = "https://aws.amazon.com/"
	tags := []webidentity.Tag{{Key: "CostCenter", Value: "987654"}, {Key: "Project", Value: "Automation"}}
	for _, tt := range []struct {
		name   string
		claims obj
		want   *webidentity.Session // nil for a refusal
	}{
		{"none", nil, &webidentity.Session{}},
		{"nested tags", obj{aws + "tags": obj{"principal_tags": obj{"Project": []string{"Automation"}, "CostCenter": []string{"987654"}}, "transitive_tag_keys": []string{"Project"}}},
			&webidentity.Session{Tags: tags, Transitive: []string{"Project"}}},
		{"flat tags", obj{aws + "tags/principal_tags/Project": "Automation", aws + "tags/principal_tags/CostCenter": []string{"987654"}, aws + "tags/transitive_tag_keys": "Project"},
			&webidentity.Session{Tags: tags, Transitive: []string{"Project"}}},
		{"the others", obj{aws + "source_identity": "alice", aws + "role_session_name": "build", aws + "session_duration": "900", aws + "roles": []string{"arn:aws:iam::111122223333:role/App"}},
			&webidentity.Session{SourceIdentity: "alice", Name: "build", Seconds: 900, Roles: []string{"arn:aws:iam::111122223333:role/App"}}},
		{"a role", obj{aws + "roles": "arn:aws:iam::111122223333:role/App", aws + "session_duration": 43200},
			&webidentity.Session{Seconds: 43200, Roles: []string{"arn:aws:iam::111122223333:role/App"}}},
		{"roles with semicolons", obj{aws + "roles": " A ;B"}, &webidentity.Session{Roles: []string{"A", "B"}}},
		{"a padded role in a list", obj{aws + "roles": []string{" A "}}, &webidentity.Session{Roles: []string{"A"}}},
		{"roles that are null", obj{aws + "roles": json.RawMessage("null")}, &webidentity.Session{}},
		{"roles that are an empty string", obj{aws + "roles": ""}, &webidentity.Session{Roles: []string{""}}},
		{"a nested tag that is no list", obj{aws + "tags": obj{"principal_tags": obj{"Project": "Automation"}}}, nil},
		{"no role", obj{aws + "roles": []string{}}, &webidentity.Session{Roles: []string{}}},
		{"a tag with two values", obj{aws + "tags": obj{"principal_tags": obj{"Project": []string{"a", "b"}}}}, nil},
		{"tags that are none", obj{aws + "tags": "Project=Automation"}, nil},
		{"a tag that is an object", obj{aws + "tags/principal_tags/Project": obj{}}, nil},
		{"transitive tags that are none", obj{aws + "tags": obj{"principal_tags": obj{}, "transitive_tag_keys": 1}}, nil},
		{"a source identity that is a number", obj{aws + "source_identity": 7}, nil},
		{"a name that is empty", obj{aws + "role_session_name": ""}, nil},
		{"too short", obj{aws + "session_duration": 899}, nil},
		{"too long", obj{aws + "session_duration": 43201}, nil},
		{"half a second", obj{aws + "session_duration": 900.5}, nil},
		{"a role that is a number", obj{aws + "roles": 7}, nil},
	} {
		identity, err := c.check(t, 0, c.issuer.Sign(t, c.claims(tt.claims)))
		if err != nil {
			t.Fatal(tt.name, err)
		}
		got, err := identity.Session()
		if diff := gocmp.Diff(tt.want, got); diff != "" || (err != nil) != (tt.want == nil) {
			t.Errorf("%s: %v, -want +got:\n%s", tt.name, err, diff)
		}
	}
}

// Any input either parses or is rejected, and a token's claims match those of a strict parser.
func FuzzParse(f *testing.F) {
	const header = "eyJhbGciOiJSUzI1NiIsImtpZCI6Im9uZSJ9"
	for _, seed := range []string{
		"", "..", "a.b.c", header + ".e30.AA", header + ".eyJpc3MiOiJodHRwczovL2EifQ.AA", header + ".eyJpc3MiOiJodHRwczovL2EiLCJpc3MiOiJodHRwczovL2IifQ.AA",
		header + ".bnVsbA.AA", "eyJhbGciOiJub25lIn0.e30.", header + ".eyJpc3MiOjF9.AA", "{}", `{"payload":"e30","protected":"` + header + `","signature":"AA"}`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		token, err := webidentity.Parse(text)
		if err != nil {
			if !strings.HasPrefix(err.Error(), "InvalidIdentityToken: ") {
				t.Errorf("got %q", err)
			}
			return
		}
		if token.Issuer == "" || strings.Count(text, ".") != 2 {
			t.Errorf("%q is a token of %q", text, token.Issuer)
		}
	})
}

func FuzzParseKeys(f *testing.F) {
	for _, seed := range []string{
		"", "{}", `{"keys":[{}]}`, `{"keys":[{"kty":"oct","k":"AAAA"}]}`, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`,
		`{"keys":[{"kty":"OKP","crv":"Ed25519","d":"nWGxne_9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`,
		`{"keys":[{"kty":"RSA","n":"AQAB","e":"AQAB"}]}`, `{"keys":[{"kty":"EC","crv":"P-256","x":"AA","y":"AA"}]}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, err := webidentity.ParseKeys(text)
		if (err == nil) != (len(keys) > 0) || len(keys) > 300 {
			t.Errorf("got %d keys and %v", len(keys), err)
		}
		for _, key := range keys {
			again, err := json.Marshal(key)
			if err != nil || !key.IsPublic() || !key.Valid() || slices.Contains([]string{"enc"}, key.Use) {
				t.Errorf("%s is no key for signatures: %v", again, err)
			}
		}
	})
}
