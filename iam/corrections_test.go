package iam_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// conditional is an identity policy with one statement about everything, under a condition.
func conditional(effect, condition string) string {
	return `{"Version":"2012-10-17","Statement":{"Effect":"` + effect + `","Action":"*","Resource":"*","Condition":` + condition + `}}`
}

// ofKind turns the result of conditional into a policy of any kind.
func ofKind(text string, kind iam.Kind) string {
	switch kind {
	case iam.KeyPolicy:
		return strings.Replace(text, `"Action"`, `"Principal":{"AWS":"`+accountA+`"},"Action"`, 1)
	case iam.TrustPolicy:
		return strings.Replace(text, `"Action":"*","Resource":"*"`, `"Principal":{"AWS":"`+accountA+`"},"Action":"sts:AssumeRole"`, 1)
	}
	return text
}

// speaks reports whether a statement of an identity policy applies to the request.
func speaks(t *testing.T, p *iam.Policy, action string, ctx fixed) bool {
	allows, denies := p.Effects(ctx.request(action), user(t))
	return allows || denies
}

const (
	aliceARN = "arn:aws:iam::111111111111:user/alice"
	anyUser  = `"arn:aws:iam::*:user/*"`
	anyRole  = `"arn:aws:iam::*:role/*"`
)

// corrections are conditions on which builds up to 6085827 differed from AWS. sent are the request's
// values, separated by blanks. allow and deny are the results in such statements. before is the earlier
// result in both, which kms:PutKeyPolicy keeps if it is stricter or a new policy cannot have the condition.
var corrections = []struct {
	operator, key, values, sent string
	allow, deny, before         bool
}{
	// A multivalued key without a set operator.
	{"StringEquals", "aws:TagKeys", `"a"`, "a", false, true, true},
	{"StringNotEquals", "aws:TagKeys", `"a"`, "b", false, true, true},
	{"StringLikeIfExists", "aws:TagKeys", `"*"`, "a", false, true, true},
	{"StringEqualsIfExists", "aws:TagKeys", `"a"`, "", true, true, true},
	{"ForAllValues:StringEquals", "aws:TagKeys", `"a"`, "a", true, true, true},
	{"Null", "aws:TagKeys", `false`, "a", true, true, true},
	{"StringEquals", "kms:GrantOperations", `"Encrypt"`, "Encrypt", true, true, true},
	{"StringEquals", "kms:GrantOperations", `"Encrypt"`, "Encrypt Decrypt", false, true, true},
	{"StringNotEquals", "idp.example:groups", `"banned"`, "staff banned", false, true, true},
	// A multivalued key as a variable.
	{"StringEquals", "aws:k", `"${kms:EncryptionContextKeys}"`, "one", false, true, true},
	{"StringNotEquals", "aws:k", `"${kms:EncryptionContextKeys}"`, "one", true, true, false},
	{"ForAnyValue:StringEquals", "aws:TagKeys", `"${aws:TagKeys}"`, "a", false, true, true},
	// A value of the policy that is no ARN.
	{"ArnLike", "aws:k", `"alice"`, aliceARN, false, true, false},
	{"ArnNotLike", "aws:k", `"alice"`, aliceARN, false, true, true},
	{"ArnEquals", "aws:k", `"arm:aws:iam::111111111111:user/alice"`, aliceARN, false, true, false},
	{"ArnLike", "aws:k", `"arn:aws:iam::*"`, "", false, true, false},
	{"ArnNotLikeIfExists", "aws:k", `"alice"`, "", false, true, true},
	{"ArnLike", "aws:k", `[` + anyUser + `,"alice"]`, aliceARN, true, true, true},
	{"ArnLike", "aws:k", `["alice",` + anyUser + `]`, aliceARN, false, true, true},
	{"ArnLike", "aws:k", `[` + anyRole + `,"alice"]`, aliceARN, false, true, false},
	{"ArnNotLike", "aws:k", `[` + anyUser + `,"alice"]`, aliceARN, false, false, false},
	{"ArnNotLike", "aws:k", `["alice",` + anyUser + `]`, aliceARN, false, true, false},
	{"ArnLike", "aws:k", `"*"`, aliceARN, true, true, false},
	{"ArnNotLike", "aws:k", `"*"`, aliceARN, false, true, true},
	{"ArnEquals", "aws:k", `"${aws:PrincipalArn}"`, aliceARN, true, true, false},
	{"ArnNotEquals", "aws:k", `"${aws:username}"`, aliceARN, false, true, true},
	// A value of the request that has the wrong type.
	{"NotIpAddress", "aws:k", `"192.0.2.0/24"`, "junk", false, true, true},
	{"IpAddress", "aws:k", `"192.0.2.0/24"`, "junk", false, false, false},
	{"ForAllValues:NotIpAddress", "aws:k", `"192.0.2.0/24"`, "198.51.100.1 junk", false, true, true},
	{"NotIpAddress", "aws:k", `"2001:db8::/32"`, "2001:db8::1%eth0", false, true, true},
	{"IpAddress", "aws:k", `"192.0.2.0/24"`, "192.000.2.1", true, true, false},
	{"NotIpAddress", "aws:k", `"192.0.2.0/24"`, "192.000.2.1", false, true, true},
	{"ArnNotLike", "aws:k", anyUser, "junk", false, true, true},
	{"ArnNotLike", "aws:k", anyUser, "a:b:c:d:e:f", false, true, true},
	{"ArnLike", "aws:k", `"*"`, "junk", false, false, false},
	{"NumericNotEquals", "aws:k", `1`, "junk", false, true, true},
	{"DateNotEqualsIfExists", "aws:k", `"2026"`, "junk", false, true, true},
	{"Bool", "aws:k", `false`, "yes", false, true, false},
	{"Bool", "aws:k", `true`, "yes", false, false, false},
	{"Bool", "aws:k", `false`, "falſe", false, true, true},
	// Case, and characters beyond U+FFFF.
	{"StringEqualsIgnoreCase", "aws:k", `"sales"`, "ſales", false, true, true},
	{"StringNotEqualsIgnoreCase", "aws:k", `"sales"`, "ſales", false, true, false},
	{"StringEqualsIgnoreCase", "aws:k", `"Σ"`, "ς", false, true, true},
	{"StringEqualsIgnoreCase", "aws:k", `"Σé"`, "σÉ", true, true, true},
	{"StringEqualsIgnoreCase", "aws:k", `"admin"`, "admİn", false, true, false},
	{"StringLike", "aws:k", `"?"`, "\U00010400", false, true, true},
	{"StringLike", "aws:k", `"??"`, "\U00010400", true, true, false},
	{"StringLike", "aws:k", "\"*a??\U00010428*\"", "ba\U00010400\U00010428b", true, true, false},
	{"ArnLike", "aws:k", `"arn:aws:s3:::?"`, "arn:aws:s3:::\U00010400", false, true, true},
	// Precision.
	{"NumericEquals", "aws:k", `9007199254740993`, "9007199254740992", false, true, true},
	{"NumericLessThan", "aws:k", `9007199254740993`, "9007199254740992", true, true, false},
	{"NumericLessThanEquals", "aws:k", `90`, "90.000000000000000001", false, true, true},
	{"NumericGreaterThan", "aws:k", `90`, "1e99999999999999999999", true, true, false},
	{"BinaryEquals", "aws:k", `"YQ=="`, "YR==", false, true, true},
	{"IpAddress", "aws:k", `"::192.0.2.0/120"`, "::192.0.2.1", false, true, true},
	{"IpAddress", "aws:k", `"2001:db8::5/64"`, "2001:db8::5", false, true, true},
	{"NotIpAddress", "aws:k", `"2001:db8::5/64"`, "2001:db8::5", false, true, false},
	{"DateEquals", "aws:k", `"2026-11-30T12:00:00Z"`, "2026-11-30T12:00:00.0001Z", true, true, false},
	{"DateGreaterThan", "aws:k", `"2026-11-30T12:00:00Z"`, "2026-11-30T12:00:00.0001Z", false, true, true},
	{"DateEquals", "aws:k", `"1796040000.001"`, "2026-11-30T12:00:00.001Z", true, true, false},
	{"DateGreaterThan", "aws:k", `"2026"`, "0." + strings.Repeat("0", 9999) + "1e100000000", true, true, false},
	// A key that is too long.
	{"StringEquals", overlongKey, `"a"`, "a", false, true, true},
	{"Null", overlongKey, `false`, "", false, true, false},
	{"StringNotEquals", "aws:k", `"${` + overlongKey + `}"`, "a", false, true, true},
}

func TestCorrectedConditions(t *testing.T) {
	t.Parallel()
	for _, tt := range corrections {
		ctx := fixed{"aws:principalarn": {aliceARN}, "aws:username": {"alice"}, "kms:encryptioncontextkeys": {"one"}}
		ctx[strings.ToLower(tt.key)] = strings.Fields(tt.sent)
		for effect, want := range map[string]bool{"Allow": tt.allow, "Deny": tt.deny} {
			text := conditional(effect, fmt.Sprintf(`{%q:{%q:%s}}`, tt.operator, tt.key, tt.values))
			check := func(kind iam.Kind, action string, want bool) {
				if got := speaks(t, parse(t, text, kind), action, ctx); got != want {
					t.Errorf("%s, kind %d, sent %q: got %t, want %t: %s", action, kind, tt.sent, got, want, text)
				}
			}
			check(iam.IdentityPolicy, "kms:Decrypt", want)
			put := tt.before
			if _, err := iam.ParseNew(text, iam.IdentityPolicy); err == nil && want == (effect == "Deny") {
				put = want
			}
			check(iam.IdentityPolicy, "kms:PutKeyPolicy", put)
			check(iam.SessionPolicy, "kms:PutKeyPolicy", want)
		}
	}
}

// The rules for variables and for ? are those of resources, too.
func TestCorrectedResources(t *testing.T) {
	t.Parallel()
	const resource = "arn:aws:s3:::\U00010400"
	for _, tt := range []struct {
		element     string
		allow, deny bool
	}{
		{`"Resource":"arn:aws:s3:::?"`, false, true},
		{`"Resource":"arn:aws:s3:::??"`, true, true},
		{`"Resource":"arn:aws:s3:::${aws:TagKeys}"`, false, true},
		{`"NotResource":"arn:aws:s3:::${aws:TagKeys}"`, true, true},
		{`"NotResource":"arn:aws:s3:::${` + overlongKey + `}"`, false, true},
	} {
		policy := parse(t, `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*",`+tt.element+
			`},{"Effect":"Deny","Action":"*",`+tt.element+`}]}`, iam.IdentityPolicy)
		r := &iam.Request{Action: "s3:GetObject", Resource: resource, Context: fixed{"aws:tagkeys": {"\U00010400"}}}
		if allow, deny := policy.Effects(r, user(t)); allow != tt.allow || deny != tt.deny {
			t.Errorf("%s: got Allow %t and Deny %t", tt.element, allow, deny)
		}
	}
}

// In a hopeful evaluation, an unknown value favors the caller only if some real value would.
func TestHopeDoesNotRepairConditions(t *testing.T) {
	t.Parallel()
	r := fixed{"aws:k": iam.Unknowable, "aws:tagkeys": iam.Unknowable}.request("kms:Decrypt")
	r.Optimistic = true
	for _, tt := range []struct {
		effect, condition string
		applies           bool
	}{
		{"Allow", `{"ArnNotLike":{"aws:k":"alice"}}`, false},
		{"Allow", `{"ArnLike":{"aws:k":[` + anyUser + `,"alice"]}}`, true},
		{"Deny", `{"ArnLike":{"aws:k":"alice"}}`, true},
		{"Deny", `{"ArnNotLike":{"aws:k":[` + anyUser + `,"alice"]}}`, false},
		{"Allow", `{"StringEquals":{"aws:TagKeys":"a"}}`, false},
		{"Allow", `{"StringEqualsIfExists":{"aws:TagKeys":"a"}}`, true},
	} {
		allows, denies := parse(t, conditional(tt.effect, tt.condition), iam.IdentityPolicy).Effects(r, user(t))
		if (allows || denies) != tt.applies {
			t.Errorf("%s %s: want %t", tt.effect, tt.condition, tt.applies)
		}
	}
}

func TestConditionsOfNewPolicies(t *testing.T) {
	t.Parallel()
	const (
		good      = iota
		inSession // only a session policy may have it
		stored    // only a stored policy may have it
		never     // AWS takes some of these, but kmsd never has
	)
	longest := "aws:" + strings.Repeat("é", 252)
	for condition, class := range map[string]int{
		`{"ArnLike":{"aws:k":["*","*:*:*:*:*:*","arn:aws:s3:::b","${aws:PrincipalArn}/*","arn:${aws:x}"]}}`: good,
		`{"StringEquals":{"` + longest + `":"${` + longest + `}"}}`:                                         good,

		`{"ArnLike":{"aws:k":"alice"}}`:                               inSession,
		`{"ArnEquals":{"aws:k":""}}`:                                  inSession,
		`{"ArnEquals":{"aws:k":"user/${aws:username}"}}`:              inSession,
		`{"ArnEquals":{"aws:k":" ` + aliceARN + `"}}`:                 inSession,
		`{"ForAnyValue:ArnNotLikeIfExists":{"aws:k":["*","arn:a*"]}}`: inSession,

		`{"Null":{"` + longest + `x":true}}`:               stored,
		`{"StringEquals":{"aws:k":"${` + longest + `x}"}}`: stored,

		`{"Bool":{"aws:k":"yes"}}`:                   never,
		`{"Null":{"aws:k":"yes"}}`:                   never,
		`{"NumericEquals":{"aws:k":"NaN"}}`:          never,
		`{"DateEquals":{"aws:k":"2026-13-45"}}`:      never,
		`{"IpAddress":{"aws:k":"junk"}}`:             never,
		`{"IpAddress":{"aws:k":"192.000.002.0/24"}}`: never,
	} {
		for _, kind := range []iam.Kind{iam.KeyPolicy, iam.IdentityPolicy, iam.TrustPolicy, iam.SessionPolicy} {
			text := strings.Replace(ofKind(conditional("Deny", condition), kind), `"Action":"*"`, `"Action":"kms:Decrypt"`, 1)
			_, err := iam.ParseNew(text, kind)
			refusal, _ := awstypes.AsError(err)
			if want := class == good || class == inSession && kind == iam.SessionPolicy; want != (err == nil) ||
				!want && refusal.Code != awstypes.CodeMalformedPolicy {
				t.Errorf("ParseNew, kind %d: got %v: %s", kind, err, condition)
			}
			if _, err := iam.Parse(text, kind); (err == nil) != (class != never) {
				t.Errorf("Parse, kind %d: got %v: %s", kind, err, condition)
			}
		}
	}
}

func TestConditionFindings(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ effect, condition, code string }{
		{"Allow", `{"StringEqualsIgnoreCase":{"kms:EncryptionContext:team":["sales","Café"]}}`, ""},
		{"Allow", `{"NotIpAddress":{"aws:SourceIp":["192.0.2.7/24","2001:db8::/32"]}}`, ""},
		{"Deny", `{"Bool":{"aws:SecureTransport":false},"NumericGreaterThan":{"kms:RotationPeriodInDays":90}}`, ""},
		{"Allow", `{"ArnNotLike":{"aws:PrincipalArn":` + anyRole + `},"DateLessThan":{"aws:CurrentTime":"2030"}}`, ""},
		{"Allow", `{"ForAllValues:StringEquals":{"aws:TagKeys":"a"},"StringLike":{"aws:RequestTag/a":"b*"}}`, ""},
		{"Deny", `{"StringEquals":{"aws:TagKeys":"a"},"NotIpAddress":{"aws:SourceIp":"192.0.2.7"}}`, ""},
		{"Allow", `{"StringNotEquals":{"idp.example:sub":"a"}}`, ""},
		{"Deny", `{"ArnLike":{"aws:PrincipalArn":"alice"}}`, "malformed-arn"},
		{"Allow", `{"Null":{"` + overlongKey + `":true}}`, "long-condition-key"},
		{"Allow", `{"StringEquals":{"aws:TagKeys":"a"}}`, "missing-set-operator"},
		{"Allow", `{"StringEquals":{"kms:GrantOperations":"Encrypt"}}`, "missing-set-operator"},
		{"Allow", `{"StringEquals":{"aws:username":"${aws:TagKeys}"}}`, "multivalued-variable"},
		{"Deny", `{"ArnLike":{"aws:PrincipalArn":"*"}}`, "arn-pattern"},
		{"Allow", `{"IpAddress":{"aws:SourceIp":"2001:db8::5/64"}}`, "irregular-network"},
		{"Allow", `{"NumericEquals":{"aws:EpochTime":9007199254740993}}`, "precision"},
		{"Allow", `{"StringEqualsIgnoreCase":{"aws:PrincipalTag/street":"οδος"}}`, "case-folding"},
		{"Allow", `{"StringLike":{"kms:EncryptionContext:a":"?"}}`, "single-character-wildcard"},
		{"Allow", `{"StringLike":{"kms:EncryptionContext:a":"db-??????"}}`, "single-character-wildcard"},
		{"Allow", `{"StringLike":{"kms:EncryptionContext:SecretARN":"*:d?-??????"}}`, "single-character-wildcard"},
		{"Allow", `{"StringLike":{"kms:EncryptionContext:SecretARN":"*:db-??????"}}`, ""},
		{"Allow", `{"ArnNotLike":{"kms:EncryptionContext:a":` + anyRole + `}}`, "untyped-value"},
		{"Deny", `{"Bool":{"aws:RequestTag/reviewed":false}}`, "untyped-value"},
		{"Allow", `{"StringNotEquals":{"idp.example:groups":"banned"}}`, "negated-claim"},
	} {
		for _, kind := range []iam.Kind{iam.KeyPolicy, iam.IdentityPolicy, iam.TrustPolicy} {
			text := ofKind(strings.Replace(conditional(tt.effect, tt.condition), `"Effect"`, `"Sid":"S","Effect"`, 1), kind)
			var codes []string
			for _, f := range iam.ConditionFindings(text, kind) {
				if codes = append(codes, f.Code); f.Statement != 1 || f.Sid != "S" || f.Detail == "" {
					t.Errorf("%s: got %+v", text, f)
				}
			}
			if !slices.Equal(codes, strings.Fields(tt.code)) {
				t.Errorf("%s: got %q, want %q", text, codes, tt.code)
			}
		}
	}
}

func TestFindingsOfFederatedCallerKeys(t *testing.T) {
	t.Parallel()
	const provider = `"Federated":"arn:aws:iam::111111111111:saml-provider/corp"`
	for principal, want := range map[string]int{provider: 2, `"AWS":"111111111111"`: 0} {
		found := iam.ConditionFindings(`{"Version":"2012-10-17","Statement":[
			{"Effect":"Allow","Principal":{`+principal+`},"Action":"sts:*","Condition":{"Null":{"aws:userid":"true"}}},
			{"Effect":"Deny","Principal":{"AWS":"*"},"Action":"sts:*","Condition":{"StringEquals":{"aws:PrincipalType":"User"}}}]}`, iam.TrustPolicy)
		if len(found) != want || want > 0 && found[0].Code != "federated-caller-key" {
			t.Errorf("%s: got %+v", principal, found)
		}
	}
}
