package kmsclient

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// answerByHost answers as the request's host name says.
func answerByHost(r *http.Request) (*http.Response, error) {
	if r.URL.Host == "down" {
		return nil, io.EOF
	}
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	w := httptest.NewRecorder()
	switch r.URL.Host {
	case "cut", "cut.amazonaws.com":
		return nil, io.EOF
	case "busy":
		failWith(503, "ServiceUnavailableException", "")(w, r)
	case "refusing":
		failWith(400, "AlreadyExistsException", "")(w, r)
	case "ahead":
		failWith(400, "InvalidSignatureException", "Signature expired: …")(w, r)
	case "behind":
		failWith(403, "SignatureDoesNotMatch", "Signature not yet current: …")(w, r)
	case "slow":
		time.Sleep(5 * time.Second)
		w.Header().Set("x-amzn-RequestId", "1")
	}
	return w.Result(), nil
}

func TestOutcomeOfWrites(t *testing.T) {
	const done Outcome = -1
	for hosts, want := range map[string]struct {
		Outcome
		attempts int
	}{
		"slow slow": {done, 1}, "cut slow": {done, 2}, "down refusing": {Refused, 2}, "cut refusing": {Unknown, 2},
		"down busy": {Failed, 8}, "cut": {Unknown, 4}, "website": {Unknown, 4}, "ahead behind slow": {done, 3}, "ahead": {Failed, 4},
		"cut.amazonaws.com": {Unknown, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var ids []string
			cfg := aws.Config{Region: "r", Credentials: credentials.NewStaticCredentialsProvider("a", "b", "")}
			cfg.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
				ids = append(ids, r.Header.Get("Amz-Sdk-Invocation-Id"))
				return answerByHost(r)
			})
			c, err := New(t.Context(), Options{
				Endpoints: strings.Fields(strings.ReplaceAll(" "+hosts, " ", " http://")), NoAWS: true,
				LoadConfig: func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) { return cfg, nil },
			})
			if err != nil {
				t.Fatal(err)
			}
			got := done
			if err = c.Call(t.Context(), "kms:CreateKey", nil, nil); err != nil {
				got = OutcomeOf(err)
			}
			if got != want.Outcome || len(ids) != want.attempts || len(slices.Compact(ids)) != 1 {
				t.Errorf("%s: got %v (%v) after the invocations %q, want %v", hosts, got, err, ids, want)
			}
		})
	}
}

// With only a variable for KMS, the SDK would send the token to AWS's STS.
func TestRoleSessionsStayAtTheEndpoint(t *testing.T) {
	useEnvironment(t, "[profile pod]\nrole_arn = arn:aws:iam::111122223333:role/r\nweb_identity_token_file = "+writeFile(t, []byte("token"))+
		"\nendpoint_url = "+serve(t, failWith(400, "AccessDenied", "")))
	t.Setenv("AWS_ENDPOINT_URL_KMS", serve(t, echoSigner))
	wantSigner(t, newClient(t, Options{Profile: "pod", NoAWS: true}), testKey, "ASIASESSION in eu-west-3")
}

// The hosts are those of AWS's General Reference. Nothing is sent.
func TestDefaultEndpointsOfValues(t *testing.T) {
	for _, tt := range []struct {
		action, region string
		noAWS          bool
		want           string
	}{
		{"secretsmanager:ListSecrets", "eu-west-1", false, "https://secretsmanager.eu-west-1.amazonaws.com/"},
		{"ssm:DescribeParameters", "cn-north-1", false, "https://ssm.cn-north-1.amazonaws.com.cn/"},
		{"ssm:DescribeParameters", "eusc-de-east-1", false, "https://ssm.eusc-de-east-1.amazonaws.eu/"},
		{"kms:ListKeys", "eu-west-1", false, "https://kms.eu-west-1.amazonaws.com/"},
		{"kms:ListKeys", "eu-west-1", true, ""},
		{"ssm:DescribeParameters", "s3", false, ""},
		{"ssm:DescribeParameters", "eu-west-1", true, ""},
	} {
		var got string
		cfg := aws.Config{Region: tt.region, Credentials: credentials.NewStaticCredentialsProvider("a", "b", "")}
		cfg.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			got, r.URL.Host = r.URL.String(), "refusing"
			return answerByHost(r)
		})
		c, err := New(t.Context(), Options{
			NoAWS: tt.noAWS, Getenv: func(string) string { return "" },
			LoadConfig: func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) { return cfg, nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Call(t.Context(), tt.action, nil, nil); got != tt.want {
			t.Errorf("%+v: called %q: %v", tt, got, err)
		}
	}
}
