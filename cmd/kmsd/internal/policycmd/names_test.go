package policycmd

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/apis/policynames"
)

// warningsOf checks an identity policy with the given elements, and returns its warnings without
// their positions.
func warningsOf(t *testing.T, elements string) string {
	t.Helper()
	var out strings.Builder
	c := policyCheckCmd{Kind: "identity", File: testtext.WriteFile(t, `{"Version":"2012-10-17","Statement":{"Effect":"Deny",`+elements+`}}`)}
	if err := c.Run(t.Context(), cli.NewStreams(cli.Process{Stdout: &out, Stderr: t.Output()})); err != nil {
		t.Errorf("%s: %v", elements, err)
	}
	_, warnings, _ := strings.Cut(out.String(), "\n")
	return strings.TrimSpace(warningPlace.ReplaceAllString(warnings, ""))
}

var warningPlace = regexp.MustCompile(`Warning: .*, column \d+: `)

func TestPolicyCheckWarnsOfKeysThatKeyPoliciesLack(t *testing.T) {
	t.Parallel()
	const text = `{"Statement":{"Condition":{"StringEquals":{"AWS:resourcetag/a":"b","kms:ResourceAliases":"c","aws:username":"${aws:ResourceTag/d}"}}}}`
	ofSecret := strings.Replace(text, `"Condition"`, `"Action":"secretsmanager:*","Condition"`, 1)
	if got := (&policyCheckCmd{Kind: "auto"}).nameWarnings(ofSecret, iam.KeyPolicy); got != nil {
		t.Errorf("a secret's policy: got %q", got)
	}
	for kind, want := range map[iam.Kind]int{iam.KeyPolicy: 3, iam.IdentityPolicy: 0, iam.ResourcePolicy: 0} {
		if got := new(policyCheckCmd).nameWarnings(text, kind); len(got) != want {
			t.Errorf("kind %d: got %q", kind, got)
		}
	}
}

func TestPolicyCheckWarnsOfUnknownActions(t *testing.T) {
	t.Parallel()
	for action, want := range map[string]string{
		"kms:Decrpt":       "there is no action kms:Decrpt. Did you mean kms:Decrypt?",
		"kms:ReEncrypt":    "there is no action kms:ReEncrypt. Did you mean kms:ReEncryptFrom or kms:ReEncryptTo or kms:Encrypt?",
		"kms:Frobnicate":   "there is no action kms:Frobnicate.",
		"ksm:Decrypt":      "there is no action ksm:Decrypt. Did you mean kms:Decrypt?",
		"kmsd:Decrypt":     "there is no action kmsd:Decrypt. Did you mean kms:Decrypt?",
		"kmsd:GetStatsu":   "there is no action kmsd:GetStatsu. Did you mean kmsd:GetStatus?",
		"iam:PasssRole":    "there is no action iam:PasssRole. Did you mean iam:PassRole?",
		"kms:Descibe*":     "kms:Descibe* matches no action. Did you mean kms:Describe*?",
		"kms:*Frobnicate?": "kms:*Frobnicate? matches no action.",
	} {
		if got := warningsOf(t, `"Resource":"*","NotAction":["kms:Sign","`+action+`"]`); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	const exist = `"*","kms:*","kmsd:*","KMS:decrypt","kms:ReEncrypt*","kms:De?rypt","kms:*Alias","kms:ReEncryptFrom","kms:SynchronizeMultiRegionKey",
		"kmsd:GetStatus","iam:PassRole","iam:CreateServiceLinkedRole","iam:*MFADevice","sts:TagSession","sts:GetCallerIdentity","sts:SetContext",
		"cloudtrail:LookupEvents","cloudtrail:StopLogging","s3:GetObject","fms:TagResource","ram:TagResource","ec2:Describe*"`
	if got := warningsOf(t, `"Resource":"*","Action":[`+exist+`]`); got != "" {
		t.Errorf("actions that exist: %s", got)
	}
}

func TestPolicyCheckWarnsOfUnknownConditionKeys(t *testing.T) {
	t.Parallel()
	check := func(keys ...string) string {
		return warningsOf(t, `"Action":"*","Resource":"*","Condition":{"Null":{"`+strings.Join(keys, `":"true","`)+`":"true"}}`)
	}
	for key, suggestions := range map[string]string{
		"kms:ViaServce": "kms:ViaService", "aws:ViaService": "kms:ViaService", "asw:SourceIp": "aws:SourceIp",
		"aws:PrincipalTags/team": "aws:PrincipalTag/team", "kms:EncryptionContxt:app": "kms:EncryptionContext:app",
		"kms:EncryptionContext/app": "kms:EncryptionContext:app", "sts:ExternalIds": "sts:ExternalId",
	} {
		if got, want := check(key), "there is no condition key "+key+". Did you mean "+suggestions+"?"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := check("KMS:viaservice", "kms:EncryptionContext:aws:s3:arn", "aws:ResourceTag/a:b", "aws:PrincipalAccount", "aws:SourceIp",
		"kms:RecipientAttestation:PCR8", "iam:PolicyARN", "SAML:aud", "s3:prefix", "ec2:ResourceTag/a", "gitlab.com:sub"); got != "" {
		t.Errorf("keys that exist: %s", got)
	}
	got := warningsOf(t, `"Action":"*","Resource":["arn:aws:iam::*:user/${aws:usernme}","arn:aws:iam::*:user/${aws:PrincipalTag/a, 'b'}${*}"]`)
	if want := "there is no condition key aws:usernme. Did you mean aws:username?"; got != want {
		t.Errorf("a variable: got %q, want %q", got, want)
	}
}

func TestPolicyCheckPlacesAndBoundsWarnings(t *testing.T) {
	t.Parallel()
	file := testtext.WriteFile(t, `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"123456789012"},"Resource":"*",`+
		"\r\n\"Action\": [\"kms:Sign\", \"kms:Frobnicate\"],\r\n\"Condition\": {\"Null\": {\"aws:Frobnicate\": true}}}]}")
	want := file + " is a valid key policy\nWarning: " + file + ", line 2, column 24: there is no action kms:Frobnicate.\n" +
		"Warning: " + file + ", line 3, column 24: there is no condition key aws:Frobnicate.\n"
	var out strings.Builder
	c := policyCheckCmd{Kind: "auto", File: file}
	if err := c.Run(t.Context(), cli.NewStreams(cli.Process{Stdout: &out, Stderr: t.Output()})); err != nil || out.String() != want {
		t.Errorf("got %s, %v, want %s", &out, err, want)
	}
	got := warningsOf(t, `"Resource":"*","Action":[`+strings.Repeat(`"kms:x",`, 200)+`"kms:*"]`)
	if strings.Count(got, "\n") != 100 || !strings.HasSuffix(got, "more names are unknown") {
		t.Errorf("got %s", got)
	}
}

// serverNames returns the actions and condition keys that the server's source spells out. It skips
// files whose names have one of the prefixes.
func serverNames(t *testing.T, skip ...string) (names []string) {
	t.Helper()
	// These functions switch on a key without its service, and the table has such keys.
	services := map[string]string{"global": "aws:", "serviceKey": "aws:", "ofKey": "kms:", "conditionKeys": "saml:"}
	whole := regexp.MustCompile(`^(aws|kms|iam|sts|saml|secretsmanager|ssm):\w[\w/-]*:?$|^kmsd:[a-z]+$`)
	for _, pattern := range []string{"service/*.go", "service/*api/*.go", "iam/saml/*.go"} {
		files, _ := filepath.Glob("../../../../" + pattern)
		if len(files) == 0 {
			t.Fatalf("no file matches %s", pattern)
		}
		for _, path := range files {
			skipped := slices.ContainsFunc(skip, func(prefix string) bool { return strings.HasPrefix(filepath.Base(path), prefix) })
			if skipped || strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			service := ""
			add := func(service string, list ...ast.Expr) {
				for _, e := range list {
					if literal, ok := e.(*ast.BasicLit); ok {
						if text, _ := strconv.Unquote(literal.Value); whole.MatchString(service + text) {
							names = append(names, service+text)
						}
					}
				}
			}
			ast.Inspect(file, func(node ast.Node) bool {
				switch node := node.(type) {
				case *ast.FuncDecl:
					service = services[node.Name.Name]
					if node.Name.Name == "values" && filepath.Base(path) == "saml.go" {
						service = "saml:"
					}
				case *ast.ValueSpec:
					service = services[node.Names[0].Name]
				case *ast.CaseClause:
					add(service, node.List...)
				case *ast.KeyValueExpr:
					add(service, node.Key)
				case *ast.BasicLit:
					add("", node)
				}
				return true
			})
		}
	}
	return names
}

// No name that the server checks or sets is reported as a typo.
func TestPolicyCheckKnowsTheNamesOfTheServer(t *testing.T) {
	t.Parallel()
	actions, keys := policynames.Actions(operationActions()), policynames.ConditionKeys()
	names := serverNames(t)
	for _, name := range names {
		isKey := name == strings.ToLower(name) || strings.HasSuffix(name, ":") // the server has keys in lower case
		if isKey && keys.Unknown(name) || !isKey && actions.Unknown(name) && keys.Unknown(name) {
			t.Errorf("package policynames lacks %s", name)
		}
	}
	for _, want := range []string{"aws:sourceip", "aws:sourcearn", "kms:requestalias", "sts:externalid", "saml:mail", "iam:PassRole"} {
		if !strings.Contains(strings.Join(names, " "), want) {
			t.Errorf("%s was not found in the source", want)
		}
	}
}

// Each known condition key is either set by the server or reported as never set.
func TestNeverSetAgreesWithTheServer(t *testing.T) {
	t.Parallel()
	spelled := serverNames(t, "explain_") // explanations name keys, but set none
	// The server matches these in pieces, which serverNames does not find.
	inPieces := regexp.MustCompile(`:resourcetag/$|^aws:(principaltag/|federatedprovider)$|` +
		`^kms:(calleraccount|viaservice|encryptioncontext(:|keys)|recipientattestation:.*)$`)
	for _, key := range policynames.ConditionKeys().Names() {
		lower := strings.ToLower(key)
		isSet := slices.Contains(spelled, lower) || inPieces.MatchString(lower)
		if policynames.NeverSet(key) == isSet {
			t.Errorf("%s: set by the server and NeverSet are both %t", key, isSet)
		}
	}
}

func TestPolicyCheckWarnsOfKeysThatAreNeverSet(t *testing.T) {
	t.Parallel()
	for _, key := range []string{
		"aws:SourceVpce", "AWS:principalorgid", "aws:MultiFactorAuthAge", "sts:RequestContext/a", "ec2:SourceInstanceARN",
		"aws:OriginIdentity/Subject", "aws:TransactionContext/IdentityProvider/a", "aws:WorkloadAttestation/aws/a",
		"aws:IdentityCenterInstanceArn", "aws:IdentityStoreArn", "sts:IdentityTokenScope",
	} {
		for _, use := range []string{`"Resource":"*","Condition":{"StringNotEquals":{"KEY":"a"}}`, `"Resource":"arn:aws:iam::*:user/${KEY}"`} {
			got := warningsOf(t, `"Action":"*",`+strings.Replace(use, "KEY", key, 1))
			if !strings.HasPrefix(got, "kmsd never sets "+key+". ") || strings.Contains(got, "\n") {
				t.Errorf("%s in %s: got %q", key, use, got)
			}
		}
	}
}

func TestManagedPoliciesUseNoKeyThatIsNeverSet(t *testing.T) {
	t.Parallel()
	for _, policy := range iam.AWSManagedPolicies() {
		for _, m := range iam.Mentions(policy.Text) {
			if policynames.NeverSet(m.Name) {
				t.Errorf("%s uses %s", policy.Name, m.Name)
			}
		}
	}
}
