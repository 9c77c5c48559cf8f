package archives

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/test/kit/testsign"
)

// An Exchange is a request and its answer.
type Exchange struct {
	By Credential
	// Service is iam, kmsd for the admin API, or one of targetPrefixes.
	Service, Region string
	// Operation is in the body already for IAM. For the admin API it is a method and a path,
	// such as "GET /v1/sso".
	Operation, Body string
	Status          int
	// Answer is without the request's id.
	Answer string
	// Passing reports that the response may change over time.
	Passing bool `json:",omitempty"`
}

// requestID is the part of IAM's answers that no two have in common.
var requestID = regexp.MustCompile(`<RequestId>[^<]*</RequestId>`)

// Ask sends the request to an endpoint, signed at a time, and returns the answer.
func (x *Exchange) Ask(ctx context.Context, client *http.Client, endpoint string, now time.Time) (status int, answer string, err error) {
	method, path, contentType := http.MethodPost, "/", "application/x-www-form-urlencoded; charset=utf-8"
	if x.Service == "kmsd" {
		method, path, _ = strings.Cut(x.Operation, " ")
		contentType = "application/json"
	}
	req, err := http.NewRequestWithContext(ctx, method, endpoint+path, strings.NewReader(x.Body))
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("Content-Type", contentType)
	if prefix := targetPrefixes[x.Service]; prefix != "" {
		req.Header.Set("Content-Type", "application/x-amz-json-1.1")
		req.Header.Set("X-Amz-Target", prefix+"."+x.Operation)
	}
	by := aws.Credentials{AccessKeyID: x.By.AccessKeyID, SecretAccessKey: x.By.SecretAccessKey, SessionToken: x.By.SessionToken}
	if err := testsign.Sign(req, x.Body, by, x.Service, x.Region, now); err != nil {
		return 0, "", err
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, requestID.ReplaceAllString(string(text), ""), err
}

func (x *Exchange) String() string { return fmt.Sprintf("%s %s %s", x.Region, x.Operation, x.Body) }

// targetPrefixes are the services that speak JSON.
var targetPrefixes = map[string]string{"kms": "TrentService", "secretsmanager": "secretsmanager", "ssm": "AmazonSSM", "cloudtrail": "CloudTrail_20131101"}
