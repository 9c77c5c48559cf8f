package integration_test

import (
	"crypto/rand"
	"encoding/xml"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/aws/smithy-go"
)

// This file calls IAM without its SDK, which takes 20 seconds of CPU time to compile.

type iamInput map[string]string

// An iamResponse has the members that the tests read, from the responses of all operations.
type iamResponse struct {
	status int

	UserARN     string `xml:"CreateUserResult>User>Arn"`
	RoleARN     string `xml:"CreateRoleResult>Role>Arn"`
	AccessKeyID string `xml:"CreateAccessKeyResult>AccessKey>AccessKeyId"`
	Secret      string `xml:"CreateAccessKeyResult>AccessKey>SecretAccessKey"`
	Error       struct{ Code, Message string }
}

// callIAM calls a node as the root user. Like an SDK, it retries with one invocation ID until the
// response is definite.
func (c *cluster) callIAM(t *testing.T, node int, action string, in iamInput) (out iamResponse, err error) {
	t.Helper()
	invocation := rand.Text()
	poll(t, pollInterval, action, func() bool {
		out, err = c.attemptIAM(t, node, action, in, invocation)
		return out.status != 0 && out.status < http.StatusInternalServerError
	})
	return out, err
}

// attemptIAM sends one request. A refusal is returned as a smithy.APIError. invocation may be empty.
func (c *cluster) attemptIAM(t *testing.T, node int, action string, in iamInput, invocation string) (out iamResponse, err error) {
	t.Helper()
	form := url.Values{"Action": {action}, "Version": {"2010-05-08"}}
	for name, value := range in {
		form.Set(name, value)
	}
	body := form.Encode()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.nodes[node].endpoint+"/", strings.NewReader(body))
	must(t, "making a request", req, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if invocation != "" {
		req.Header.Set("Amz-Sdk-Invocation-Id", invocation)
	}
	err = sign(req, body, credential{c.accessKey, c.secretKey}, "iam", "us-east-1")
	must(t, "signing a request", req, err)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return out, err
	}
	defer resp.Body.Close()
	out.status = resp.StatusCode
	if err := xml.NewDecoder(resp.Body).Decode(&out); err != nil {
		return out, err
	}
	if out.status != http.StatusOK {
		return out, &smithy.GenericAPIError{Code: out.Error.Code, Message: out.Error.Message}
	}
	return out, nil
}
