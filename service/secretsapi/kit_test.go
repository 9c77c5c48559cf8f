package secretsapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

type obj = testkit.JSON

var root, other = testkit.Root, testkit.Other

const (
	arnPrefix = "arn:aws:secretsmanager:us-east-1:111122223333:secret:"
	west      = "eu-west-1"
)

// An outcome is a call's error code and the beginning of its message. The zero value is success.
type outcome struct{ code, message string }

var (
	success        = outcome{}
	denied         = outcome{"AccessDeniedException", "User: "}
	kmsDenied      = outcome{"AccessDeniedException", "Access to KMS is not allowed"}
	noSecret       = outcome{"ResourceNotFoundException", "Secrets Manager can't find the specified secret."}
	marked         = outcome{"InvalidRequestException", "You can't perform this operation on the secret because it was marked for deletion."}
	badParameter   = outcome{"InvalidParameterException", ""}
	badRequest     = outcome{"InvalidRequestException", ""}
	invalid        = outcome{"ValidationException", ""}
	limitExceeded  = outcome{"LimitExceededException", ""}
	cannotDecrypt  = outcome{"DecryptionFailure", "Secrets Manager can't decrypt the secret value: "}
	cannotEncrypt  = outcome{"EncryptionFailure", "Secrets Manager can't encrypt the secret value: "}
	badKey         = outcome{"InvalidParameterException", "The operation failed because of an invalid KMS key."}
	badToken       = outcome{"InvalidNextTokenException", ""}
	notOnAReplica  = outcome{"InvalidParameterException", "Operation not permitted on a replica secret."}
	noStagedValue  = outcome{"ResourceNotFoundException", "Secrets Manager can't find the specified secret value for staging label: "}
	noSuchVersion  = outcome{"ResourceNotFoundException", "Secrets Manager can't find the specified secret value for VersionId: "}
	tokenInUse     = outcome{"ResourceExistsException", "You can't use ClientRequestToken "}
	needsOwnKMSKey = outcome{"InvalidRequestException", "You can't access a secret from a different AWS account"}
)

// kit makes calls to Secrets Manager in a test.
type kit struct {
	*testkit.Solo
	t testing.TB
}

func start(t testing.TB) *kit { return &kit{testkit.Start(t), t} }

func (k *kit) call(who testkit.Caller, op string, body obj) testkit.Answer {
	k.t.Helper()
	a := k.Raw(k.t, who, "secretsmanager", op, toJSON(body))
	if a.Err != nil {
		k.t.Fatalf("%s: %v", op, a.Err)
	}
	if len(a.Raw) > 0 {
		if err := json.Unmarshal(a.Raw, &a.Body); err != nil {
			k.t.Fatalf("%s answered %q: %v", op, a.Raw, err)
		}
	}
	return a
}

// want makes a call and checks its outcome.
func (k *kit) want(want outcome, who testkit.Caller, op string, body obj) testkit.Answer {
	k.t.Helper()
	a, got := k.call(who, op, body), success
	if a.Refusal != nil {
		got = outcome{a.Refusal.Code, a.Refusal.Message}
	}
	if got.code != want.code || !strings.HasPrefix(got.message, want.message) {
		k.t.Errorf("%s %.300s:\n got %q\nwant %q", op, toJSON(body), got, want)
	}
	return a
}

// ssm is like want, for Parameter Store. It checks only the error code, and returns the response.
func (k *kit) ssm(want outcome, who testkit.Caller, op string, body obj) (out obj) {
	k.t.Helper()
	a, code := k.Raw(k.t, who, "ssm", op, toJSON(body)), ""
	if a.Refusal != nil {
		code = a.Refusal.Code
	} else if err := json.Unmarshal(a.Raw, &out); err != nil {
		k.t.Fatalf("%s answered %q: %v", op, a.Raw, a.Err)
	}
	if code != want.code {
		k.t.Errorf("%s %.300s: got %v, want %q", op, toJSON(body), a.Refusal, want.code)
	}
	return out
}

// must makes a call that succeeds, as the root user.
func (k *kit) must(op string, body obj) obj {
	k.t.Helper()
	a := k.call(root, op, body)
	if a.Refusal != nil {
		k.t.Fatalf("%s %.300s: %v", op, toJSON(body), a.Refusal)
	}
	return a.Body
}

// create makes a secret whose version 1 has the value "value 1", and returns its ARN.
func (k *kit) create(name string, more ...obj) string {
	k.t.Helper()
	body := obj{"Name": name, "SecretString": "value 1", "ClientRequestToken": v(1)}
	return k.must("CreateSecret", merged(body, more))["ARN"].(string)
}

// put adds the version n with the value "value n".
func (k *kit) put(name string, n int, stages ...string) obj {
	k.t.Helper()
	return k.must("PutSecretValue", version(name, n, stages...))
}

func version(name string, n int, stages ...string) obj {
	return obj{"SecretId": name, "SecretString": fmt.Sprint("value ", n), "ClientRequestToken": v(n), "VersionStages": stages}
}

// reads checks the value that a caller gets.
func (k *kit) reads(who testkit.Caller, body obj, want string) {
	k.t.Helper()
	k.same(k.want(success, who, "GetSecretValue", body).Body["SecretString"], want)
}

func (k *kit) describe(name string) obj {
	k.t.Helper()
	return k.must("DescribeSecret", id(name))
}

// hasStages checks the staging labels of the versions, by their numbers.
func (k *kit) hasStages(name string, want map[int]string) {
	k.t.Helper()
	stages := map[string][]string{}
	for n, labels := range want {
		stages[v(n)] = strings.Fields(labels)
	}
	k.same(k.describe(name)["VersionIdsToStages"], stages)
}

// same compares two values by their JSON.
func (k *kit) same(got, want any) {
	k.t.Helper()
	var g, w any
	if json.Unmarshal([]byte(toJSON(got)), &g) != nil || json.Unmarshal([]byte(toJSON(want)), &w) != nil {
		k.t.Fatalf("cannot compare %v and %v", got, want)
	}
	if diff := cmp.Diff(g, w); diff != "" {
		k.t.Errorf("-got +want:\n%s", diff)
	}
}

// user creates a user of the root user's account with a policy of these statements.
func (k *kit) user(name string, statements ...obj) testkit.Caller {
	who, _ := k.NewUser(k.t, testkit.Account, name, policy(statements...))
	return who
}

// seconds returns the kit's time as responses have it.
func (k *kit) seconds() float64 { return float64(k.Now().UnixMilli()) / 1000 }

// v returns the ID of version n.
func v(n int) string { return fmt.Sprintf("EXAMPLE-version-%016d", n) }

func id(name string, more ...obj) obj { return merged(obj{"SecretId": name}, more) }

func merged(body obj, more []obj) obj {
	body = maps.Clone(body)
	for _, members := range more {
		maps.Copy(body, members)
	}
	return body
}

func tags(pairs ...string) obj {
	var list []obj
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, obj{"Key": pairs[i], "Value": pairs[i+1]})
	}
	return obj{"Tags": list}
}

func allow(action string, more ...obj) obj {
	return merged(obj{"Effect": "Allow", "Action": action, "Resource": "*"}, more)
}

func deny(action string, more ...obj) obj {
	return merged(obj{"Effect": "Deny", "Action": action, "Resource": "*"}, more)
}

func when(operator, key string, value any) obj {
	return obj{"Condition": obj{operator: obj{key: value}}}
}

func to(principal string) obj { return obj{"Principal": obj{"AWS": principal}} }

func policy(statements ...obj) string {
	return toJSON(obj{"Version": "2012-10-17", "Statement": statements})
}

func toJSON(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(b)
}

// column returns one member of each object in a list.
func column(list any, member string) []any {
	out := []any{}
	items, _ := list.([]any)
	for _, item := range items {
		out = append(out, item.(obj)[member])
	}
	return out
}
