package audit_test

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// shared is a call by a role's session on keys of two other accounts.
func shared() *audit.Record {
	r := newRecord("ReEncrypt")
	r.Principal = awstypes.Principal{
		Type: awstypes.PrincipalAssumedRole, Account: "111111111111", UniqueID: "AROAEXAMPLE:s", ARN: "arn:aws:sts::111111111111:assumed-role/App/s",
		AccessKeyID: "ASIAEXAMPLE", RoleID: "AROAEXAMPLE", RoleARN: "arn:aws:iam::111111111111:role/App", Session: &awstypes.Session{Issued: 1714564800000},
	}
	r.RequestParameters.String("destinationKeyId", otherARN)
	r.Resources = []audit.Resource{{Account: "222222222222", ARN: keyARN}, {Account: "333333333333", ARN: otherARN}}
	r.SharedEventID = "0b6c5f9e-0000-4000-8000-000000000003"
	r.Copies = []audit.Copy{{EventID: "e158beb4-0000-4000-8000-000000000004", Account: "222222222222"}, {EventID: "e158beb4-0000-4000-8000-000000000005", Account: "333333333333"}}
	return r
}

// written returns the lines that a log stores for a record.
func written(r *audit.Record) (lines []string) {
	text, ends := r.AppendLines(nil, nil, "")
	start := 0
	for _, end := range ends {
		lines, start = append(lines, string(text[start:end])), end
	}
	return lines
}

// The caller's record shows the caller, and the owners' copies show only its account and principal
// ID. Everything else is the same, except for the event ID and the recipient.
func TestCopies(t *testing.T) {
	t.Parallel()
	const (
		caller = `"type":"AssumedRole","principalId":"AROAEXAMPLE:s","arn":"arn:aws:sts::111111111111:assumed-role/App/s","accountId":"111111111111","accessKeyId":"ASIAEXAMPLE",
			"sessionContext":{"sessionIssuer":{"type":"Role","principalId":"AROAEXAMPLE","arn":"arn:aws:iam::111111111111:role/App","accountId":"111111111111","userName":"App"},
			"webIdFederationData":{},"attributes":{"creationDate":"2024-05-01T12:00:00Z","mfaAuthenticated":"false"}}`
		foreigner = `"type":"AWSAccount","principalId":"AROAEXAMPLE:s","accountId":"111111111111"`
	)
	var want []string
	for _, row := range [][3]string{{caller, "1", "111111111111"}, {foreigner, "4", "222222222222"}, {foreigner, "5", "333333333333"}} {
		want = append(want, oneLine(`{"eventVersion":"1.11","userIdentity":{`+row[0]+`},"eventTime":"2024-05-01T12:00:00Z","eventSource":"kms.amazonaws.com",
			"eventName":"ReEncrypt","awsRegion":"us-east-1","sourceIPAddress":"192.0.2.7","userAgent":"aws-sdk-go-v2/1.26.1",
			"requestParameters":{"destinationKeyId":"arn:aws:kms:us-east-1:111111111111:key/0987dcba-09fe-87dc-65ba-ab0987654321"},"responseElements":null,
			"requestID":"4e5d4b1c-0000-4000-8000-000000000002","eventID":"e158beb4-0000-4000-8000-00000000000`+row[1]+`","readOnly":true,"resources":[
			{"accountId":"222222222222","type":"AWS::KMS::Key","ARN":"arn:aws:kms:us-east-1:111111111111:key/1234abcd-12ab-34cd-56ef-1234567890ab"},
			{"accountId":"333333333333","type":"AWS::KMS::Key","ARN":"arn:aws:kms:us-east-1:111111111111:key/0987dcba-09fe-87dc-65ba-ab0987654321"}],
			"eventType":"AwsApiCall","managementEvent":true,"recipientAccountId":"`+row[2]+`","sharedEventID":"0b6c5f9e-0000-4000-8000-000000000003","eventCategory":"Management",
			"tlsDetails":{"tlsVersion":"TLSv1.3","cipherSuite":"TLS_AES_128_GCM_SHA256","clientProvidedHostHeader":"kms.us-east-1.amazonaws.com"}}`))
	}
	if diff := cmp.Diff(want, written(shared())); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	// A new leader writes the same lines.
	if diff := cmp.Diff(want, written(trip(t, shared()))); diff != "" {
		t.Errorf("after a trip, -want +got:\n%s", diff)
	}
	for account, event := range map[string]string{"111111111111": "1", "222222222222": "4", "333333333333": "5", "444444444444": "1"} {
		if got := shared().EventIn(account); got != "e158beb4-0000-4000-8000-00000000000"+event {
			t.Errorf("event in %s: %s", account, got)
		}
	}
}

// Key owners see calls that fail after authorization, but not denied calls.
func TestCopiesOfFailures(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]int{awstypes.CodeAccessDenied: 1, awstypes.CodeDisabled: 3, awstypes.CodeInvalidCiphertext: 3, awstypes.CodeDryRun: 3} {
		r := trip(t, shared())
		r.Err = &awstypes.Error{Code: code}
		lines := written(r)
		if len(lines) != want {
			t.Errorf("%s: %d records, want %d", code, len(lines), want)
		}
		for _, line := range lines {
			var rec map[string]any
			if err := json.Unmarshal([]byte(line), &rec); err != nil {
				t.Fatal(err)
			}
			if _, linked := rec["sharedEventID"]; linked != (want == 3) {
				t.Errorf("%s: got %v", code, rec)
			}
		}
	}
}
