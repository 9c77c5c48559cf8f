package servicetest_test

import (
	"context"
	"errors"
	"testing"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/fakeproxy"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// The values are those of AWS KMS: "kms:ViaService", and AWS IAM: "Forward access sessions".
func TestSubcallConditions(t *testing.T) {
	t.Parallel()
	s := newSealer(t, testkit.Start(t))
	blob, _ := s.seal(testkit.Root, s.keyAllowing())
	const denied = awstypes.CodeAccessDenied
	for i, tt := range []struct{ condition, direct, open, relayed string }{
		{`{"StringEquals":{"kms:ViaService":"ssm.us-east-1.amazonaws.com"}}`, denied, "", ""},
		{`{"StringEquals":{"kms:ViaService":"secretsmanager.us-east-1.amazonaws.com"}}`, denied, denied, denied},
		{`{"Null":{"kms:ViaService":"true"}}`, "", denied, denied},
		{`{"Bool":{"aws:ViaAWSService":"true"}}`, denied, "", ""},
		{`{"Bool":{"aws:PrincipalIsAWSService":"false"}}`, "", "", ""},
		{`{"StringEquals":{"aws:CalledViaFirst":"secretsmanager.amazonaws.com"}}`, denied, denied, ""},
		{`{"StringEquals":{"aws:CalledViaLast":"ssm.amazonaws.com"}}`, denied, "", ""},
		{`{"ForAnyValue:StringEquals":{"aws:CalledVia":"secretsmanager.amazonaws.com"}}`, denied, denied, ""},
		{`{"StringLike":{"kms:EncryptionContext:PARAMETER_ARN":"*:parameter/p"}}`, "", "", ""},
		{`{"StringLike":{"kms:EncryptionContext:PARAMETER_ARN":"*:parameter/q"}}`, denied, denied, denied},
		{`{"IpAddress":{"aws:SourceIp":"192.0.2.0/24"}}`, "", "", ""},
	} {
		t.Log(tt.condition)
		who := s.user("user"+string(rune('a'+i)), kmsIf(tt.condition))
		wantCode(t, s.decrypt(who, blob), tt.direct)
		s.wantOpen(who, blob, tt.open)
		wantCode(t, s.call(who, "secretsmanager", "Relay", sealRequest{Blob: blob}), tt.relayed)
	}
}

func TestSubcallsFollowTheKeyAndTheSession(t *testing.T) {
	t.Parallel()
	s := newSealer(t, testkit.Start(t))
	key := s.keyAllowing()
	blob, _ := s.seal(testkit.Root, key)
	s.wantOpen(s.user("without-kms"), blob, awstypes.CodeAccessDenied)

	who, id := s.NewUser(t, testkit.Account, "bounded", widgetPolicy(`{"Effect":"Allow","Action":"*","Resource":"*"}`))
	s.wantOpen(who, blob, "")
	boundary := s.NewManagedPolicy(t, testkit.Account, "no-kms", widgetPolicy(`{"Effect":"Allow","Action":"ssm:*","Resource":"*"}`))
	s.Change(t, id, func(i *fsm.Identity) { i.Boundary = boundary })
	s.wantOpen(who, blob, awstypes.CodeAccessDenied)

	s.Must(t, "DisableKey", testkit.JSON{"KeyId": key})
	var awaited uint64
	s.ReadBarrier = func(index uint64) error { awaited = index; return nil }
	s.wantOpen(testkit.Root, blob, awstypes.CodeDisabled)
	if awaited != s.Machine.Index() {
		t.Errorf("the read barrier waited for index %d, but the key changed at %d", awaited, s.Machine.Index())
	}
}

func TestWriteIsDecidedAgainIfItsKeyChanges(t *testing.T) {
	t.Parallel()
	s := newSealer(t, testkit.Start(t))
	key := s.NewKey(t)
	s.Fault = func(fsm.Command) error {
		s.Fault = nil
		s.Must(t, "DisableKey", testkit.JSON{"KeyId": key})
		return nil
	}
	wantCode(t, s.call(testkit.Root, "ssm", "Seal", sealRequest{Key: key}), awstypes.CodeDisabled)
	if events := s.recorded("Encrypt"); len(events) != 1 || events[0]["errorCode"] != awstypes.CodeDisabled {
		t.Errorf("want only the record of the last attempt, got %v", events)
	}
}

func TestSubcallRecords(t *testing.T) {
	t.Parallel()
	s := newSealer(t, testkit.Start(t))
	shared := s.MustAs(t, testkit.Other, "CreateKey", testkit.JSON{"Policy": widgetPolicy(
		`{"Effect":"Allow","Principal":{"AWS":["` + testkit.Account + `","` + testkit.OtherAccount + `"]},"Action":"kms:*","Resource":"*"}`)})
	key := shared["KeyMetadata"].(testkit.JSON)["Arn"].(string)
	blob, _ := s.seal(testkit.Root, key)
	s.wantOpen(testkit.Root, blob, "")
	s.wantOpen(s.user("without-kms"), blob, awstypes.CodeAccessDenied)

	events := s.recorded("Decrypt")
	if len(events) != 3 {
		t.Fatalf("want the caller's record, the owner's copy and the denial, got %v", events)
	}
	for i, want := range [][3]any{{"Root", testkit.Account, nil}, {"AWSAccount", testkit.OtherAccount, nil}, {"IAMUser", testkit.Account, "AccessDenied"}} {
		e, identity := events[i], events[i]["userIdentity"].(testkit.JSON)
		wantSame(t, [3]any{identity["type"], e["recipientAccountId"], e["errorCode"]}, want)
		wantSame(t, []any{identity["invokedBy"], e["sourceIPAddress"], e["userAgent"], e["eventSource"], e["tlsDetails"]},
			[]any{"ssm.amazonaws.com", "ssm.amazonaws.com", "ssm.amazonaws.com", "kms.amazonaws.com", nil})
		wantSame(t, e["requestParameters"].(testkit.JSON)["encryptionContext"], testkit.JSON{"PARAMETER_ARN": sealContext["PARAMETER_ARN"]})
	}
	use := s.MustAs(t, testkit.Other, "GetKeyLastUsage", testkit.JSON{"KeyId": key})["KeyLastUsage"].(testkit.JSON)
	if id := use["CloudTrailEventId"]; id != events[1]["eventID"] && id != s.recorded("Encrypt")[1]["eventID"] {
		t.Errorf("the key's last use is %v, which is not in its owner's trail", use)
	}
}

func TestSubcallRecordsOfAWriteSurviveTheLeader(t *testing.T) {
	t.Parallel()
	s := newSealer(t, testkit.Start(t))
	key := s.NewKey(t)
	s.Prune(t)
	s.AuditLog.Fault = func(*audit.Record) error { return errors.New("the disk has failed") }
	if a := s.call(testkit.Root, "ssm", "Seal", sealRequest{Key: key}); a.Err == nil && a.Refusal == nil {
		t.Fatal("a write succeeded without its record")
	}
	s.AuditLog.Fault = nil
	pending := s.Machine.View().PendingAudit(0, 10)
	if len(pending) != 1 {
		t.Fatalf("%d records are pending", len(pending))
	}
	if err := s.AuditLog.Append(t.Context(), must[*audit.Record](t)(audit.DecodeRecord(pending[0].Record))); err != nil {
		t.Fatal(err)
	}
	events := s.recorded("Encrypt")
	if len(events) != 1 || events[0]["userIdentity"].(testkit.JSON)["arn"] != awstypes.RootARN(testkit.Account) || events[0]["userAgent"] != "ssm.amazonaws.com" {
		t.Errorf("got %v", events)
	}
}

func TestResentWriteCallsKMSOnce(t *testing.T) {
	t.Parallel()
	s := newSealer(t, testkit.Start(t))
	key := s.NewKey(t)
	s.Apply(t, fsm.SetConfig{Throttle: fsm.NewThrottle([]fsm.Rate{{Quota: "symmetric", Milli: 2000}})})
	s.Fault = func(fsm.Command) error { s.Fault = nil; return awstypes.ErrNotLeader }
	blob, _ := s.seal(testkit.Root, key)
	if events := s.recorded("Encrypt"); len(events) != 1 {
		t.Errorf("got %d records", len(events))
	}
	s.wantOpen(testkit.Root, blob, "") // the second of two requests a second
	s.wantOpen(testkit.Root, blob, awstypes.CodeThrottling)
}

func TestFirstUseByABuiltInService(t *testing.T) {
	t.Parallel()
	s := newSealer(t, testkit.Start(t))
	who := s.user("without-kms")
	regions := []string{"eu-west-1", "eu-west-2", "eu-west-3", "us-west-1", "us-west-2", "us-east-2", "ca-central-1", "sa-east-1", "ap-south-1"}
	wantCode(t, s.call(who, "ssm", "Seal", sealRequest{Regions: regions, Ignore: true}), "")
	if made, used := s.Events(t, "CreateKey"), s.recorded("Encrypt"); len(made) != 10 || len(used) != 10 || used[0]["awsRegion"] != "eu-west-1" {
		t.Errorf("%d keys were created and %d used, want 10 each", len(made), len(used))
	}
	blob, key := s.seal(who, "")
	s.wantOpen(who, blob, "")
	wantCode(t, s.decrypt(testkit.Root, blob), awstypes.CodeAccessDenied)
	s.wantOpen(testkit.Other, blob, awstypes.CodeAccessDenied)
	described := s.Must(t, "DescribeKey", testkit.JSON{"KeyId": "alias/aws/ssm"})["KeyMetadata"].(testkit.JSON)
	wantSame(t, []any{described["Arn"], described["KeyManager"]}, []any{key, "AWS"})
	wantCode(t, s.call(who, "ssm", "Seal", sealRequest{Key: "alias/aws/secretsmanager"}), awstypes.CodeNotFound)
	wantCode(t, s.call(testkit.Other.In("eu-north-1"), "ssm", "Seal", sealRequest{}), awstypes.CodeAccessDenied)
}

func TestWritesAreRefusedBelowTheFloor(t *testing.T) {
	t.Parallel()
	s := testkit.StartInVersion(t, fsm.FloorVersion-1)
	before := s.Machine.Index()
	wantCode(t, s.Call(t, testkit.Root, "CreateKey", "{}"), awstypes.CodeServiceUnavailable)
	wantCode(t, s.Call(t, testkit.Root, "DescribeKey", obj{"KeyId": "alias/aws/ssm"}), awstypes.CodeServiceUnavailable)
	sender := testkit.Start(t) // forwards the write, as f8cddcc2 does
	sender.Service = sender.NewServiceWith(func(c *service.Config) { c.Cluster = forwarder{sender, s} })
	wantCode(t, sender.Call(t, testkit.Root, "CreateKey", "{}"), awstypes.CodeServiceUnavailable)
	if s.Machine.Index() != before {
		t.Error("a command was applied")
	}
	s.Must(t, "ListKeys", "{}")
	wantCode(t, s.Local(t, 0, "RemoveMember", `{"memberId":"`+testkit.OtherMemberID+`"}`), "")
	s.Apply(t, fsm.VersionBump{Version: fsm.FloorVersion})
	s.NewKey(t)
	sender.NewKey(t)
	s.Must(t, "DescribeKey", obj{"KeyId": "alias/aws/ssm"})
}

// A forwarder is a node whose leader is another Solo.
type forwarder struct {
	*testkit.Solo
	leader *testkit.Solo
}

func (f forwarder) Forward(ctx context.Context, call []byte, _ func() bool) ([]byte, error) {
	return f.leader.Forward(ctx, call, nil)
}

func TestSubcallsWithAnExternalKey(t *testing.T) {
	t.Parallel()
	s, proxy := newSealer(t, testkit.Start(t)), fakeproxy.Start(t)
	s.Apply(t, fakeproxy.SetRoutes(proxy.Route()))
	store := s.Must(t, "CreateCustomKeyStore", testkit.JSON{
		"CustomKeyStoreName": "store", "CustomKeyStoreType": "EXTERNAL_KEY_STORE", "XksProxyConnectivity": "PUBLIC_ENDPOINT",
		"XksProxyUriEndpoint": "https://" + proxy.Route().Name, "XksProxyUriPath": "/kms/xks/v1",
		"XksProxyAuthenticationCredential": testkit.JSON{"AccessKeyId": fakeproxy.KeyID, "RawSecretAccessKey": fakeproxy.Secret},
	})
	s.Must(t, "ConnectCustomKeyStore", store)
	made := s.Must(t, "CreateKey", testkit.JSON{"CustomKeyStoreId": store["CustomKeyStoreId"], "Origin": "EXTERNAL_KEY_STORE", "XksKeyId": "k"})
	blob, _ := s.seal(testkit.Root, made["KeyMetadata"].(testkit.JSON)["Arn"].(string))
	s.wantOpen(testkit.Root, blob, "")
	wantCode(t, s.decrypt(testkit.Root, blob), "")
	blob[0] = 1 // the version of ordinary ciphertexts
	wantCode(t, s.decrypt(testkit.Root, blob), awstypes.CodeInvalidState)
}
