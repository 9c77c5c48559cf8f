package commandtest

import (
	"encoding/json"
	"maps"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const tenantAccount = "444455556666"

// A busyKey is the key shop, with the secret db, the parameter /shop/token, and holders who reach it by every route.
type busyKey struct {
	*appSite
	// holders has a client for each name. The tenant is the root user of another account.
	holders    map[string]*kmsclient.Client
	alias      string // the ARN of alias/shop
	ciphertext []byte
}

// allowStatement returns a statement, with an optional condition: its operator, key and value.
func allowStatement(actions, resource string, condition ...string) appInput {
	statement := appInput{"Effect": "Allow", "Action": strings.Fields(actions), "Resource": resource}
	if len(condition) > 0 {
		statement["Condition"] = appInput{condition[0]: appInput{condition[1]: condition[2]}}
	}
	return statement
}

func policyOf(statements ...appInput) string {
	text, _ := json.Marshal(appInput{"Version": "2012-10-17", "Statement": statements})
	return string(text)
}

// policyOnlyForRoot returns a key policy under which IAM policies give no access.
func (s *appSite) policyOnlyForRoot() string {
	statement := allowStatement("kms:*", "*", "StringEquals", "aws:PrincipalArn", awstypes.RootARN(s.account))
	statement["Principal"] = appInput{"AWS": s.account}
	return policyOf(statement)
}

func (s *appSite) clientWith(id, secret string) *kmsclient.Client {
	defer func(env map[string]string) { s.env = env }(maps.Clone(s.env))
	s.useKey(id, secret)
	return s.api()
}

func (k *busyKey) addUser(name string, statements ...appInput) {
	var out struct {
		AccessKey struct{ AccessKeyId, SecretAccessKey string }
	}
	k.do("iam:CreateUser", appInput{"UserName": name}, nil)
	k.do("iam:CreateAccessKey", appInput{"UserName": name}, &out)
	if len(statements) > 0 {
		k.do("iam:PutUserPolicy", appInput{"UserName": name, "PolicyName": "p", "PolicyDocument": policyOf(statements...)}, nil)
	}
	k.holders[name] = k.clientWith(out.AccessKey.AccessKeyId, out.AccessKey.SecretAccessKey)
}

func (k *busyKey) addApp(name, rights string) {
	k.as(k.line(0, "", "app create "+name+" "+rights), func() { k.holders[name] = k.api() })
}

func (k *busyKey) addTenant() {
	tenant := k.ask("account", "create", "--account="+tenantAccount, "--json").out
	k.holders["tenant"] = k.clientWith(firstValue(tenant, "accessKeyId"), firstValue(tenant, "secretAccessKey"))
}

func newBusyKey(s *appSite) *busyKey {
	k := &busyKey{appSite: s, holders: map[string]*kmsclient.Client{}, alias: s.key[:strings.Index(s.key, "key/")] + "alias/shop"}
	s.newSecret("db", "alias/shop")
	s.putParameter("/shop/token", "alias/shop")
	s.newSecret("unrelated", s.newKey("unrelated", appInput{}))
	var encrypted struct{ CiphertextBlob []byte }
	s.do("kms:Encrypt", appInput{"KeyId": s.key, "Plaintext": []byte("x")}, &encrypted)
	k.ciphertext = encrypted.CiphertextBlob

	k.addApp("shared", "--no-rights")
	k.addApp("direct", "--key shop")
	k.addApp("secretapp", "--secret db")
	k.addApp("bystander", "--secret unrelated")
	via := func(service, action string) appInput {
		return allowStatement(action, s.key, "StringEquals", "kms:ViaService", service+"."+testRegion+".amazonaws.com")
	}
	k.addUser("reader", allowStatement("secretsmanager:GetSecretValue", "*"), via("secretsmanager", "kms:Decrypt"))
	k.addUser("relayed", allowStatement("secretsmanager:GetSecretValue", "*"), allowStatement("kms:Decrypt", s.key, "Bool", "aws:ViaAWSService", "true"))
	k.addUser("writer", allowStatement("secretsmanager:PutSecretValue", "*"), via("secretsmanager", "kms:GenerateDataKey"))
	k.addUser("pathreader", allowStatement("ssm:GetParametersByPath", "arn:aws:ssm:*:*:parameter/shop"), via("ssm", "kms:Decrypt"))
	k.addUser("pathwriter", allowStatement("ssm:PutParameter", "*"), via("ssm", "kms:Encrypt"))
	k.addUser("byalias", allowStatement("kms:Decrypt kms:Encrypt", "*", "ForAnyValue:StringEquals", "kms:ResourceAliases", "alias/shop"))
	k.addUser("grantee")
	s.do("kms:CreateGrant", appInput{
		"KeyId": s.key, "GranteePrincipal": "arn:aws:iam::" + s.account + ":user/grantee", "Operations": []string{"Encrypt", "Decrypt"},
	}, nil)

	k.addTenant()
	s.line(0, "", "key share shop --app shared --account "+tenantAccount)
	own := appInput{"Name": "db", "SecretString": "v", "KmsKeyId": k.alias, "ClientRequestToken": kmsclient.NewToken()}
	mustWork(s.t, k.holders["tenant"].Call(s.t.Context(), "secretsmanager:CreateSecret", own, nil))
	s.line(0, "", "key alias shop old")
	return k
}

// A holderCall is one of the calls that every holder tries.
type holderCall struct{ holder, call string }

// workingCalls first stores new versions where it can, because some failures begin only with them.
func (k *busyKey) workingCalls() map[holderCall]bool {
	putSecret := func() appInput {
		return appInput{"SecretId": "db", "SecretString": "v", "ClientRequestToken": kmsclient.NewToken()}
	}
	putParameter := appInput{"Name": "/shop/token", "Value": "v", "Type": "SecureString", "Overwrite": true}
	var listed struct{ Parameters []struct{ KeyId string } }
	k.do("ssm:DescribeParameters", nil, &listed)
	putParameter["KeyId"] = listed.Parameters[0].KeyId // as kmsd parameter put does
	_ = k.root.Call(k.t.Context(), "secretsmanager:PutSecretValue", putSecret(), nil)
	_ = k.root.Call(k.t.Context(), "ssm:PutParameter", putParameter, nil)

	working := map[holderCall]bool{}
	for holder, client := range k.holders {
		time.Sleep(time.Second) // the request quotas
		try := func(call, action string, in appInput) {
			working[holderCall{holder, call}] = client.Call(k.t.Context(), action, in, nil) == nil
		}
		try("encrypt by alias", "kms:Encrypt", appInput{"KeyId": k.alias, "Plaintext": []byte("x")})
		try("encrypt by ARN", "kms:Encrypt", appInput{"KeyId": k.key, "Plaintext": []byte("x")})
		try("decrypt", "kms:Decrypt", appInput{"CiphertextBlob": k.ciphertext})
		try("decrypt by alias", "kms:Decrypt", appInput{"KeyId": k.alias, "CiphertextBlob": k.ciphertext})
		try("read secret", "secretsmanager:GetSecretValue", appInput{"SecretId": "db"})
		try("write secret", "secretsmanager:PutSecretValue", putSecret())
		try("read parameter", "ssm:GetParametersByPath", appInput{"Path": "/shop", "WithDecryption": true})
		try("write parameter", "ssm:PutParameter", putParameter)
		try("read unrelated", "secretsmanager:GetSecretValue", appInput{"SecretId": "unrelated"})
	}
	return working
}

// namedIn returns the holders in the rows whose labels have one of some prefixes.
func (k *busyKey) namedIn(table string, labels ...string) map[string]bool {
	named := map[string]bool{}
	selected := false
	for line := range strings.Lines(table) {
		if !strings.HasPrefix(line, " ") {
			selected = false
			for _, label := range labels {
				selected = selected || strings.HasPrefix(line, label)
			}
		}
		for holder := range k.holders {
			isTenant := holder == "tenant" && strings.Contains(line, tenantAccount)
			if selected && (isTenant || strings.Contains(strings.TrimSpace(line)+" ", "/"+holder+" ")) {
				named[holder] = true
			}
		}
	}
	return named
}
