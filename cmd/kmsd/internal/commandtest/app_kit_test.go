package commandtest

import (
	"crypto/ecdsa"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

type appInput = kmsclient.Input

// An appSite is a node with the key "shop", for the tests of kmsd app.
type appSite struct {
	*servedNode
	root         *kmsclient.Client
	key, account string
	issuerKey    *ecdsa.PrivateKey // of appIssuers
}

func withAppSite(t *testing.T, test func(*testing.T, *appSite)) { withAppSiteAnd(t, nil, test) }

// withNetworkCustody is withAppSite for a test that makes custody calls at the endpoint.
func withNetworkCustody(t *testing.T, test func(*testing.T, *appSite)) {
	withAppSiteAnd(t, []string{networkCustody}, test)
}

func withAppSiteAnd(t *testing.T, settings []string, test func(*testing.T, *appSite)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		issuerKey, flags := offlineIssuers(t)
		s := &appSite{servedNode: newServedNode(t, append(flags, settings...)...), issuerKey: issuerKey}
		s.root = s.api()
		s.key = s.newKey("shop", appInput{})
		s.account = strings.Split(s.key, ":")[4]
		test(t, s)
	})
}

func (s *appSite) do(action string, in appInput, out any) {
	s.t.Helper()
	if err := s.root.Call(s.t.Context(), action, in, out); err != nil {
		s.t.Fatal(action, err)
	}
}

func (s *appSite) newKey(name string, in appInput) string {
	s.t.Helper()
	time.Sleep(time.Second / 4) // the request quota
	var out struct{ KeyMetadata struct{ Arn string } }
	s.do("kms:CreateKey", in, &out)
	s.do("kms:CreateAlias", appInput{"AliasName": "alias/" + name, "TargetKeyId": out.KeyMetadata.Arn}, nil)
	return out.KeyMetadata.Arn
}

func (s *appSite) newSecret(name, key string) {
	s.t.Helper()
	s.do("secretsmanager:CreateSecret", appInput{"Name": name, "SecretString": "v", "KmsKeyId": key, "ClientRequestToken": strings.Repeat("1", 32)}, nil)
}

func (s *appSite) putParameter(name, key string) {
	s.t.Helper()
	s.do("ssm:PutParameter", appInput{"Name": name, "Value": "v", "Type": "SecureString", "KeyId": key, "Overwrite": true}, nil)
}

func (s *appSite) app(code int, line string, texts ...string) result {
	s.t.Helper()
	return s.kmsd(code, "app "+line, texts...)
}

// kmsd runs a command, and checks its exit code and that it printed each text.
func (s *appSite) kmsd(code int, line string, texts ...string) result {
	s.t.Helper()
	got := s.run(strings.Fields(line)...)
	if got.code != code {
		s.t.Fatalf("%.200s: got %+v, want exit code %d", line, got, code)
	}
	for _, text := range texts {
		if !strings.Contains(got.out+got.err, text) {
			s.t.Errorf("%s: got %+v, want %q", line, got, text)
		}
	}
	return got
}

// exportsOf returns the variables that a command printed.
func (s *appSite) exportsOf(r result) map[string]string {
	env := map[string]string{}
	for line := range strings.Lines(r.out) {
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		env[name] = strings.Trim(value, "'\n")
	}
	return env
}

// as runs f with only the variables that a command printed.
func (s *appSite) as(r result, f func()) {
	defer func(env map[string]string) { s.env = env }(s.env)
	s.env = s.exportsOf(r)
	f()
}

// works reports whether the printed variables can use the key.
func (s *appSite) works(r result) (ok bool) {
	if r.out != "" {
		s.as(r, func() { ok = s.api().Call(s.t.Context(), "kms:DescribeKey", appInput{"KeyId": s.key}, nil) == nil })
	}
	return ok
}

func (s *appSite) wantNoIdentities() {
	s.t.Helper()
	var out struct {
		Users    []string `xml:"Users>member>Arn"`
		Roles    []string `xml:"Roles>member>Arn"`
		Policies []string `xml:"Policies>member>Arn"`
	}
	s.do("iam:ListUsers", appInput{}, &out)
	s.do("iam:ListRoles", appInput{}, &out)
	s.do("iam:ListPolicies", appInput{"Scope": "Local"}, &out)
	if len(out.Users)+len(out.Roles)+len(out.Policies) > 0 {
		s.t.Errorf("IAM has %v", out)
	}
}

func (s *appSite) allowing(action string) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":%q,"Resource":"*"}}`, action)
}

// asUserDenied runs f as a new user who may do everything but a JSON list of actions.
func (s *appSite) asUserDenied(actions string, f func()) {
	var out struct {
		AccessKey struct{ AccessKeyId, SecretAccessKey string }
	}
	name := kmsclient.NewToken()
	policy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","NotAction":` + actions + `,"Resource":"*"}}`
	s.do("iam:CreateUser", appInput{"UserName": name}, nil)
	s.do("iam:PutUserPolicy", appInput{"UserName": name, "PolicyName": "most", "PolicyDocument": policy}, nil)
	s.do("iam:CreateAccessKey", appInput{"UserName": name}, &out)
	defer func(env map[string]string) { s.env = env }(maps.Clone(s.env))
	s.useKey(out.AccessKey.AccessKeyId, out.AccessKey.SecretAccessKey)
	f()
}
