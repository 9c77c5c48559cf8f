package commandtest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testsign"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// The example's account, key and user.
	docAccount = "123456789012"
	docKey     = "6f1d2c3b-5a49-4e87-9b0a-1c2d3e4f5a6b"
	docUser    = "AIDAQ3EXAMPLE7EXAMPLE"
	carol      = `{"Version":"2012-10-17","Statement":[{"Sid":"Orders","Effect":"Allow","Action":["kms:Decrypt","kms:DescribeKey"],"Resource":"*","Condition":{"StringEquals":{"kms:EncryptionContext:app":"orders"}}}]}`
)

// iam makes a call of IAM with the root credential, and returns the answer.
func (n *testNode) iam(op string, params ...string) string {
	n.t.Helper()
	form := url.Values{"Action": {op}, "Version": {"2010-05-08"}}
	for i := 0; i < len(params); i += 2 {
		form.Set(params[i], params[i+1])
	}
	body := form.Encode()
	r, err := http.NewRequestWithContext(n.t.Context(), http.MethodPost, "https://"+n.api+"/", strings.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	key := aws.Credentials{AccessKeyID: n.created.AccessKeyID, SecretAccessKey: n.created.SecretAccessKey}
	if err := testsign.Sign(r, body, key, "iam", "us-east-1", time.Now()); err != nil {
		n.t.Fatal(err)
	}
	res, err := n.https(n.created.CAFile).Do(r)
	if err != nil {
		n.t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		n.t.Fatalf("%s: %s %s %v", op, res.Status, text, err)
	}
	return string(text)
}

// examples are the commands of a text's console blocks, each with what it prints.
func examples(t *testing.T, text string) (all [][2]string) {
	t.Helper()
	for _, block := range regexp.MustCompile("(?s)```console\n\\$ kmsd (.*?)\n(.*?)```").FindAllStringSubmatch(text, -1) {
		all = append(all, [2]string{block[1], block[2]})
	}
	if len(all) != 3 {
		t.Errorf("there are %d examples", len(all))
	}
	return all
}

// withCarol runs a test on a node with the examples' user and key. actual replaces the examples' IDs by the node's.
func withCarol(t *testing.T, test func(t *testing.T, n *testNode, key string, actual *strings.Replacer)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		made, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{})
		if err != nil {
			t.Fatal(err)
		}
		id := regexp.MustCompile(`AIDA[A-Z2-7]{17}`).FindString(n.iam("CreateUser", "UserName", "carol"))
		if _, err := n.kms().CreateAlias(t.Context(), &awskms.CreateAliasInput{AliasName: aws.String("alias/orders"), TargetKeyId: made.KeyMetadata.KeyId}); err != nil {
			t.Fatal(err)
		}
		n.env["AWS_REGION"] = testRegion
		n.iam("PutUserPolicy", "UserName", "carol", "PolicyName", "orders", "PolicyDocument", carol)
		ids := []string{docAccount, n.created.Account, docKey, *made.KeyMetadata.KeyId, docUser, id, "us-east-1", testRegion}
		test(t, n, *made.KeyMetadata.Arn, strings.NewReplacer(ids...))
	})
}

// TestExplainInAPipe checks the output that scripts depend on.
func TestExplainInAPipe(t *testing.T) {
	withCarol(t, func(t *testing.T, n *testNode, key string, actual *strings.Replacer) {
		text, err := os.ReadFile("testdata/explain-piped.txt")
		mustWork(t, err)
		for _, e := range examples(t, string(text)) {
			got := n.ask(strings.Fields(actual.Replace(e[0]))...)
			otherErrors := regexp.MustCompile(valuesNotListed).ReplaceAllString(got.err, "")
			if want := actual.Replace(e[1]); got.code != cli.ExitOK || otherErrors != "" || collapseSpaces(got.out) != collapseSpaces(want) {
				t.Errorf("%s: got %+v\n%s\nwant\n%s", e[0], got, got.out, want)
			}
		}
		n.checkExplainOptions(key)
	})
}

// valuesNotListed matches the note that follows a list of those who may decrypt.
const valuesNotListed = `\nNot listed: .* through secrets or parameters.\n.*kmsd key show .*\n.*GetSecretValue SECRET\n`

// collapseSpaces collapses runs of spaces, because column widths depend on the IDs.
func collapseSpaces(text string) string { return regexp.MustCompile(` +`).ReplaceAllString(text, " ") }

// checkExplainOptions checks the command's other features: JSON output, multivalued keys and exit codes.
func (n *testNode) checkExplainOptions(key string) {
	n.t.Helper()
	user := "arn:aws:iam::" + n.created.Account + ":user/carol"
	got := n.ask("explain", user, "kms:Decrypt", key, "--context", "kms:EncryptionContext:app=orders", "--context", "KMS:encryptioncontext:APP=orders", "--json")
	var out admin.ExplainResponse
	dec := json.NewDecoder(bytes.NewReader([]byte(got.out)))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&out); err != nil || got.code != cli.ExitOK || !out.Allowed || out.Statement == nil || out.Statement.Sid != "Orders" || len(out.Policies) != 2 {
		n.t.Errorf("--json: got %+v, %v", got, err)
	}
	n.want(cli.ExitOK, `(?s)Decision +allowed, implicitly, as an account's root user\n.*Resource +\*\n`, "", "explain", n.created.Account, "kms:ListKeys")
	n.want(cli.ExitOK, `(?s)Decision +allowed, without any permission\n.*`, "", "explain", user, "sts:GetCallerIdentity")
	n.want(cli.ExitRefused, "", "kmsd: NotFoundException: The principal "+user+"2 does not exist\\.\n", "explain", user+"2", "kms:Decrypt", key)
	n.want(cli.ExitRefused, "", "kmsd: ValidationException: .*Did you mean kms:Decrypt.*\n", "explain", user, "Decrpt", key)
	n.want(cli.ExitUsage, "", "kmsd: --context must look like aws:SourceIp=10\\.0\\.0\\.1\n"+exampleLines, "explain", user, "kms:Decrypt", key, "--context", "aws:SourceIp")
	n.want(cli.ExitUsage, "", `kmsd: expected "<action>"\n`+exampleLines, "explain", user)
	n.want(cli.ExitUsage, "", `kmsd: expected "<principal> <action>"\n`+exampleLines, "explain")
	n.want(cli.ExitUsage, "", `kmsd: expected "<action>"\n`+exampleLines, "explain", "--who")
	n.want(cli.ExitUsage, "", "kmsd: --who takes an action and a resource, and no principal\n"+exampleLines, "explain", "--who", "carol", "kms:Decrypt", key)
	n.want(cli.ExitOK, `PRINCIPAL +MAY +BY\n[^\n]*:root +always +[^\n]*\n`, "", "explain", "--who", "kms:ListKeys")
}
