package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/apis"
)

// TestServicesThatAreNotServed sends the requests of other services' clients that AWS_ENDPOINT_URL
// redirects here, and parses the responses as those clients do.
func TestServicesThatAreNotServed(t *testing.T) {
	t.Parallel()
	f := newFakeService(t)
	served := apis.NewCatalog(apis.KMS, apis.IAM, apis.STS, apis.CloudTrail, apis.Kmsd)
	addr := listen(t, newServerFor(t, served, f))
	text := func(service string) string {
		return "kmsd does not serve " + service + ", only kms, iam, sts and cloudtrail. AWS_ENDPOINT_URL applies to all services. To send only these four to kmsd, set " +
			"AWS_ENDPOINT_URL_KMS, AWS_ENDPOINT_URL_IAM, AWS_ENDPOINT_URL_STS and AWS_ENDPOINT_URL_CLOUDTRAIL instead."
	}
	const code = "<Code>UnknownOperationException</Code><Message>"
	form := map[string]string{"Content-Type": "application/x-www-form-urlencoded; charset=utf-8"}
	for _, c := range []struct {
		service, method, path string
		header                map[string]string
		body, want            string
	}{
		{"s3", "GET", "/", nil, "", "<Error>" + code + text("s3") + "</Message></Error>"},
		{"s3", "PUT", "/bucket/key", nil, "content", "<Error>" + code + text("s3") + "</Message></Error>"},
		{"ec2", "POST", "/", form, "Action=DescribeInstances&Version=2016-11-15", "<Response><Errors><Error>" + code + text("ec2") + "</Message></Error></Errors></Response>"},
		{"sns", "POST", "/", form, "Action=ListTopics&Version=2010-03-31", "<ErrorResponse><Error>" + code + text("sns") + "</Message></Error></ErrorResponse>"},
		{"dynamodb", "POST", "/", map[string]string{"X-Amz-Target": "DynamoDB_20120810.ListTables", "Content-Type": "application/x-amz-json-1.0"}, "{}",
			`{"__type":"UnknownOperationException","message":"` + text("dynamodb") + `"}`},
		{"lambda", "GET", "/2015-03-31/functions/", nil, "", `{"__type":"UnknownOperationException","message":"` + text("lambda") + `"}`},
		{"<b>", "GET", "/", nil, "", `{"__type":"UnknownOperationException","message":"` + text("<b>") + `"}`},
	} {
		got := send(t, addr, raw(t, signedRequest(t, c.service, c.method, "http://"+addr+c.path, c.header, c.body, now)))
		if got.status != "HTTP/1.1 400 Bad Request" || strings.ReplaceAll(got.body, `\u003c`, "<") != c.want || got.header["x-amzn-ErrorType"] != "UnknownOperationException" {
			t.Errorf("%s: got %s %s\nwant %s", c.service, got.status, got.body, c.want)
		}
	}
	// An unknown KMS operation gets the usual error.
	got := send(t, addr, raw(t, signedRequest(t, "kms", http.MethodPost, "http://"+addr+"/", kmsHeader("Nothing"), "{}", now)))
	if got.body != unknownOperation {
		t.Errorf("an operation that KMS does not have: got %s", got.body)
	}
	checkUntouched(t, f)
}
