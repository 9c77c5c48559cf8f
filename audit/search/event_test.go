package search_test

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit/search"
)

// decrypt is a record as AWS KMS's documentation shows one ("Logging AWS KMS API calls with AWS
// CloudTrail"), with the members that the log adds.
const decrypt = `{"eventVersion":"1.11","userIdentity":{"type":"IAMUser","principalId":"AIDAEXAMPLE","arn":"arn:aws:iam::111122223333:user/Alice",` +
	`"accountId":"111122223333","accessKeyId":"AKIAEXAMPLE","userName":"Alice","sessionContext":{"sessionIssuer":{"type":"Role","arn":"role-arn"},"attributes":{}}},"eventTime":"2026-12-01T10:20:30Z","eventSource":"kms.amazonaws.com",` +
	`"eventName":"Decrypt","awsRegion":"us-west-2","sourceIPAddress":"192.0.2.0","userAgent":"a \"quoted\" agent\\","errorCode":"AccessDenied",` +
	`"errorMessage":"no","requestParameters":{"encryptionContext":{"a}":"]\"}"},"keyId":"1234"},"responseElements":null,"requestID":"r-1","eventID":"e-1",` +
	`"readOnly":true,"resources":[{"accountId":"111122223333","type":"AWS::KMS::Key","ARN":"arn:aws:kms:us-west-2:111122223333:key/1234"}],` +
	`"eventType":"AwsApiCall","managementEvent":true,"recipientAccountId":"111122223333","sharedEventID":"s-1","eventCategory":"Management",` +
	`"kmsdNode":"node-2","kmsd":{"seq":4711,"prev":"00"}}`

// texts turns an event into what tests compare.
func texts(e *search.Event) map[string]any {
	out := map[string]any{
		"seq": e.Seq, "time": e.Time, "id": string(e.ID), "shared": string(e.SharedID), "name": string(e.Name), "source": string(e.Source),
		"region": string(e.Region), "ip": string(e.IP), "type": string(e.Type), "readOnly": e.ReadOnly, "account": string(e.Account), "error": string(e.ErrorCode),
		"node": string(e.Node), "parameters": string(e.Parameters), "response": string(e.Response),
	}
	c := e.Caller
	for name, b := range map[string][]byte{"type": c.Type, "id": c.ID, "arn": c.ARN, "account": c.Account, "key": c.AccessKeyID, "name": c.UserName, "by": c.InvokedBy, "uid": c.UID, "role": c.RoleARN} {
		out["caller."+name] = string(b)
	}
	resources := [][3]string{}
	for _, r := range e.Resources {
		resources = append(resources, [3]string{string(r.Account), string(r.Type), string(r.ARN)})
	}
	out["resources"] = resources
	return out
}

func TestParse(t *testing.T) {
	t.Parallel()
	var e search.Event
	for range 2 { // the second time into used memory
		if err := e.Parse([]byte(decrypt)); err != nil {
			t.Fatal(err)
		}
	}
	want := map[string]any{
		"seq": uint64(4711), "time": time.Date(2026, 12, 1, 10, 20, 30, 0, time.UTC).Unix(), "id": "e-1", "shared": "s-1", "name": "Decrypt",
		"source": "kms.amazonaws.com", "region": "us-west-2", "ip": "192.0.2.0", "type": "AwsApiCall", "readOnly": true, "account": "111122223333", "error": "AccessDenied", "node": "node-2",
		"parameters": `{"encryptionContext":{"a}":"]\"}"},"keyId":"1234"}`, "response": "null",
		"caller.type": "IAMUser", "caller.id": "AIDAEXAMPLE", "caller.arn": "arn:aws:iam::111122223333:user/Alice", "caller.account": "111122223333",
		"caller.key": "AKIAEXAMPLE", "caller.name": "Alice", "caller.by": "", "caller.uid": "", "caller.role": "role-arn",
		"resources": [][3]string{{"111122223333", "AWS::KMS::Key", "arn:aws:kms:us-west-2:111122223333:key/1234"}},
	}
	if diff := cmp.Diff(want, texts(&e)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	for size := range len(decrypt) {
		if e.Parse([]byte(decrypt[:size])) == nil {
			t.Fatalf("the first %d bytes of a record count as one", size)
		}
	}
}

func TestRecord(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		`{"a":{},"kmsdNode":"n\"1","kmsd":{"seq":1,"prev":"00"}}`:          `{"a":{}}`,
		`{"a":{"b":"","kmsdNode":"x"},"kmsd":{"seq":1,"prev":"00"}}`:       `{"a":{"b":"","kmsdNode":"x"}}`,
		`{"a":{"b":"","kmsd":{"seq":2}},"c":1,"kmsd":{"seq":1,"prev":""}}`: `{"a":{"b":"","kmsd":{"seq":2}},"c":1}`,
	} {
		if got := string(search.Record([]byte(line))); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

// FuzzParse compares the parser with encoding/json.
func FuzzParse(f *testing.F) {
	f.Add([]byte(decrypt))
	f.Add([]byte(`{"kmsdPerson":{"accountId":"1","userId":"u","arn":"a","issuer":"i","subject":"s","email":"e"}}`))
	f.Add([]byte(` { "userIdentity" : [ ] , "eventName" : "a\u00e9\ud83d\ude00\ud800" , "resources" : [ 1 , { } , { "ARN" : null } ] , "event\u0049D" : "x" } `))
	f.Add([]byte(`{"eventName":"a","eventName":"b","eventID":"a","eventID":1,"resources":[{"ARN":"a"}],"resources":{},"userIdentity":{"arn":"x"},"userIdentity":{}}`))
	f.Add([]byte("{\"eventName\":\"\xff\",\"kmsd\":{\"seq\":1e3},\"eventTime\":\"2026-12-01T10:20:30+01:00\",\"kmsd\":{\"seq\":18446744073709551615}}"))
	f.Fuzz(func(t *testing.T, line []byte) {
		var e search.Event
		err := e.Parse(line)
		var want map[string]json.RawMessage
		if !json.Valid(line) || bytes.TrimSpace(line)[0] != '{' {
			return // any answer, but no panic
		}
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if err := json.Unmarshal(line, &want); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(slowly(want), texts(&e)); diff != "" {
			t.Errorf("%q: -encoding/json +Parse:\n%s", line, diff)
		}
	})
}

// slowly reads an event with encoding/json.
func slowly(members map[string]json.RawMessage) map[string]any {
	object := func(raw json.RawMessage) (out map[string]json.RawMessage) {
		_ = json.Unmarshal(raw, &out)
		return out
	}
	text := func(raw json.RawMessage) (out string) {
		_ = json.Unmarshal(raw, &out)
		return out
	}
	caller := object(members["userIdentity"])
	var seq uint64
	_ = json.Unmarshal(object(members["kmsd"])["seq"], &seq)
	when, err := time.Parse(time.RFC3339, text(members["eventTime"]))
	if err != nil {
		when = time.Unix(0, 0)
	}
	resources, list := [][3]string{}, []json.RawMessage{}
	_ = json.Unmarshal(members["resources"], &list)
	for _, raw := range list {
		r := object(raw)
		resources = append(resources, [3]string{text(r["accountId"]), text(r["type"]), text(r["ARN"])})
	}
	return map[string]any{
		"seq": seq, "time": when.Unix(), "id": text(members["eventID"]), "shared": text(members["sharedEventID"]), "name": text(members["eventName"]),
		"source": text(members["eventSource"]), "region": text(members["awsRegion"]), "ip": text(members["sourceIPAddress"]), "type": text(members["eventType"]),
		"readOnly": string(members["readOnly"]) == "true", "account": text(members["recipientAccountId"]), "error": text(members["errorCode"]),
		"node": text(members["kmsdNode"]), "parameters": string(members["requestParameters"]), "response": string(members["responseElements"]),
		"caller.type": text(caller["type"]), "caller.id": text(caller["principalId"]), "caller.arn": text(caller["arn"]), "caller.account": text(caller["accountId"]),
		"caller.key": text(caller["accessKeyId"]), "caller.name": text(caller["userName"]), "caller.by": text(caller["invokedBy"]), "caller.uid": text(caller["uid"]),
		"caller.role": text(object(object(caller["sessionContext"])["sessionIssuer"])["arn"]),
		"resources":   resources,
	}
}

// at is a time as records have it.
func at(seconds int64) string { return time.Unix(seconds, 0).UTC().Format("2006-01-02T15:04:05Z") }
