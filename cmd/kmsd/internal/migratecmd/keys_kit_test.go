package migratecmd_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	// atAWS stands for the second cluster wherever the rig takes a Region.
	atAWS     = "aws"
	forth     = "aws --from-profile aws --yes "
	back      = "aws --from-profile kmsd --profile aws --yes "
	iamPrefix = "arn:aws:iam::" + testkit.Account + ":"
)

// withAWS adds a second cluster with the target's account and Region. Commands then run without --key.
func withAWS(t *testing.T, test func(*rig)) {
	withRig(t, func(r *rig) {
		r.aws = testcluster.Start(r.T, testcluster.Options{Size: 1})
		endpoint := r.serve(r.dispatch)
		nodes := map[string]http.Handler{endpoint: r.proxyTo(r.aws), r.endpoint: r.node}
		r.node = http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			nodes["http://"+request.Host].ServeHTTP(w, request)
		})
		r.intercept(r.node.ServeHTTP)
		var text []byte
		for name, url := range map[string]string{"aws": endpoint, "kmsd": r.endpoint, "source": r.endpoint} {
			const profile = "[profile %s]\nendpoint_url = %s\nregion = %s\naws_access_key_id = %s\naws_secret_access_key = %s\n"
			text = fmt.Appendf(text, profile, name, url, targetRegion, testkit.AccessKey, testkit.RootSecret)
		}
		r.check(os.WriteFile(r.profiles, text, 0o600))
		test(r)
	})
}

// newKey returns the ARN of a new key.
func (r *rig) newKey(region string, in obj, aliases ...string) string {
	r.Helper()
	arn := r.call(region, "kms:CreateKey", in)["KeyMetadata"].(obj)["Arn"].(string)
	for _, name := range aliases {
		r.call(region, "kms:CreateAlias", obj{"AliasName": "alias/" + name, "TargetKeyId": arn})
	}
	return arn
}

func keyTags(keysAndValues ...string) (tags []obj) {
	for pair := range slices.Chunk(keysAndValues, 2) {
		tags = append(tags, obj{"TagKey": pair[0], "TagValue": pair[1]})
	}
	return tags
}

func pairedWith(arn string) obj { return obj{"Tags": keyTags("kmsd:source-key", arn)} }

// pairsOf returns the target's keys whose tags name a source key.
func (r *rig) pairsOf(source string) (pairs []string) {
	for _, arn := range column(r.call(targetRegion, "kms:ListKeys", obj{})["Keys"], "KeyArn") {
		if slices.Contains(column(r.call(targetRegion, "kms:ListResourceTags", obj{"KeyId": arn})["Tags"], "TagValue"), source) {
			pairs = append(pairs, arn)
		}
	}
	return pairs
}

func (r *rig) pairOf(source string) string {
	r.Helper()
	pairs := r.pairsOf(source)
	if len(pairs) != 1 {
		r.Fatalf("%s has the pairs %v, want one", source, pairs)
	}
	return pairs[0]
}

func (r *rig) aliasesOf(region, arn string) string {
	names := column(r.call(region, "kms:ListAliases", obj{"KeyId": arn})["Aliases"], "AliasName")
	return strings.Join(slices.Sorted(slices.Values(names)), " ")
}

// putUnder stores password<n> under a key.
func (r *rig) putUnder(region, name, key string, n int) {
	r.Helper()
	value := fmt.Sprint("password", n)
	if isParameter(name) {
		r.call(region, "ssm:PutParameter", obj{"Name": name, "Value": value, "Type": "SecureString", "KeyId": key, "Overwrite": true})
	} else if r.call(region, "secretsmanager:UpdateSecret", obj{"SecretId": name, "SecretString": value, "KmsKeyId": key}) == nil {
		r.call(region, "secretsmanager:CreateSecret", obj{"Name": name, "SecretString": value, "KmsKeyId": key})
	}
}

func (r *rig) moveAlias(region, name, arn string) {
	time.Sleep(time.Second)
	r.call(region, "kms:UpdateAlias", obj{"AliasName": "alias/" + name, "TargetKeyId": arn})
}

func (r *rig) equal(what string, got, want any) {
	r.Helper()
	if !reflect.DeepEqual(got, want) {
		r.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// keyPolicy returns the default policy with further statements.
func keyPolicy(statements ...string) string {
	const root = `{"Sid": "Mine", "Effect": "Allow", "Principal": {"AWS": ["` + iamPrefix + `root"]}, "Action": ["kms:*"], "Resource": "*"}`
	return `{"Version": "2012-10-17", "Id": "mine", "Statement": [` + strings.Join(append(statements, root), ",\n") + `]}`
}

// denyIf returns a statement that denies Decrypt if a condition key has a value.
func denyIf(key, value string) string {
	return fmt.Sprintf(`{"Effect": "Deny", "Principal": "*", "Action": "kms:Decrypt", "Resource": "*", "Condition": {"StringLike": {%q: %q}}}`, key, value)
}

var denyGuests = keyPolicy(denyIf("aws:username", "guest*"))

// deny refuses the calls of an operation whose request contains a text.
func (r *rig) deny(name, text string) {
	r.intercept(func(w http.ResponseWriter, request *http.Request) {
		if operation(request) == name && strings.Contains(bodyOf(request), text) {
			refuse(w, http.StatusBadRequest, denied)
			return
		}
		r.node.ServeHTTP(w, request)
	})
}

// replaceInResponses replaces a text in the responses to an operation.
func (r *rig) replaceInResponses(name, old, replacement string) {
	r.intercept(func(w http.ResponseWriter, request *http.Request) {
		if operation(request) != name {
			r.node.ServeHTTP(w, request)
			return
		}
		response := httptest.NewRecorder()
		r.node.ServeHTTP(response, request)
		w.Header().Set("X-Amzn-Requestid", "1")
		w.WriteHeader(response.Code)
		io.WriteString(w, regexp.MustCompile(old).ReplaceAllString(response.Body.String(), replacement))
	})
}

// pretendPartition puts the source's ARNs into another partition. Requests must be sent as they were signed, so
// the source is called directly.
func (r *rig) pretendPartition(partition string) {
	r.intercept(func(w http.ResponseWriter, request *http.Request) {
		if "http://"+request.Host == r.endpoint {
			r.node.ServeHTTP(w, request)
			return
		}
		var in obj
		r.check(json.Unmarshal([]byte(strings.ReplaceAll(bodyOf(request), partition, "aws")), &in))
		service := map[string]string{"ListSecrets": "secretsmanager", "DescribeParameters": "ssm"}[operation(request)]
		out, err := json.Marshal(r.call(atAWS, cmp.Or(service, "kms")+":"+operation(request), in))
		r.check(err)
		w.Header().Set("X-Amzn-Requestid", "1")
		io.WriteString(w, strings.ReplaceAll(string(out), "arn:aws:", "arn:"+partition+":"))
	})
}

// afterThePlan runs change once, when the command lists the keys again in order to write.
func (r *rig) afterThePlan(change func()) {
	var listings atomic.Int32
	r.intercept(func(w http.ResponseWriter, request *http.Request) {
		if operation(request) == "ListKeys" && listings.Add(1) == 3 {
			change()
		}
		r.node.ServeHTTP(w, request)
	})
}

// An iamCall is a command that makes one call of IAM, whose protocol the rig's call does not speak.
type iamCall struct {
	target.KmsdOnly
	operation string
	in        obj
}

func (c *iamCall) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	return client.Call(ctx, "iam:"+c.operation, c.in, nil)
}

func (r *rig) callIAM(profile, operation string, in obj) {
	r.Helper()
	if code, out := r.runCommand(&iamCall{operation: operation, in: in}, "--profile "+profile); code != 0 {
		r.Fatal(out)
	}
}
