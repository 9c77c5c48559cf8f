package adminapi_test

import (
	"context"
	"errors"
	"testing"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestAnswers(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, c := range []struct{ op, body, want string }{
		{"GetStatus", ``, `{"clusterId":"6c2f4d0e-57a5-4c0b-9d1e-1a2b3c4d5e6f","nodeId":"0b9c1f0e-1111-4a4a-8b8b-000000000001","operatorAccount":"111122223333","release":"test",
			"clusterVersion":1,"supportedClusterVersion":2,"ready":true,"role":"leader","leaderId":"0b9c1f0e-1111-4a4a-8b8b-000000000001","term":3,"appliedIndex":70,
			"stableIndex":69,"starts":2,"seal":"memory","diskFreeBytes":1073741824,"diskSizeBytes":2147483648,"wallOffsetMilliseconds":-3}`},
		{"ListMembers", ``, `{"members":[
			{"memberId":"0b9c1f0e-1111-4a4a-8b8b-000000000001","address":"node1.example:9401","role":"leader","healthy":true,"version":1},
			{"memberId":"0b9c1f0e-2222-4a4a-8b8b-000000000002","address":"node2.example:9401","apiAddress":"node2.example:9400","role":"voter",
			"healthy":true,"lastContactMilliseconds":240,"lagEntries":1,"version":1}],"quorum":{"voters":2,"healthyVoters":2,"neededVoters":2,"failureTolerance":0}}`},
		{"GetAuthority", ``, `{"certificate":"-----BEGIN CERTIFICATE-----\nYXBp\n-----END CERTIFICATE-----\n"}`},
		{"RemoveMember", `{"memberId":"` + testkit.OtherMemberID + `"}`, `{}`},
		{"RemoveMember", `{"memberId":"` + testkit.OtherMemberID + `","force":true}`, `{}`},
		{"LeaveCluster", `{"memberId":"` + testkit.MemberID + `","force":false}`, `{}`},
		{"LeaveCluster", `{"force":true}`, `{}`},
	} {
		a := s.Admin(t, testkit.Root, c.op, c.body)
		wantOK(t, a)
		wantSame(t, any(a.Body), parse(t, c.want))
	}
	wantSame(t, s.Member.Done(), []string{
		"Status", "Members", "RemovePeer 0b9c1f0e-2222-4a4a-8b8b-000000000002", "RemovePeer 0b9c1f0e-2222-4a4a-8b8b-000000000002 by force",
		"Status", "Leave", "Leave by force",
	})
}

func TestNoCA(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	wantRefusal(t, s.AdminAnonymous(t, "GetAuthority", ``), "NotFoundException", "This cluster has no certificate authority.")
	s.Down = awstypes.ErrUnavailable
	wantRefusal(t, s.AdminAnonymous(t, "GetAuthority", ``), "ServiceUnavailableException", nothingDone)
}

const (
	nothingDone = "The service cannot serve the request now. Nothing was done."
	nobodyKnows = "The outcome of this request is unknown."
	internal    = "The request was rejected because an internal exception occurred. The request can be retried."
)

// The node's error reaches the client and the audit record.
func TestNodeFails(t *testing.T) {
	t.Parallel()
	quorum := &awstypes.Error{Code: awstypes.CodeQuorum, Message: "The rest could not form a quorum."}
	for _, c := range []struct {
		err           error
		code, message string
	}{
		{quorum, "QuorumAtRiskException", "The rest could not form a quorum."},
		{awstypes.ErrUnavailable, "ServiceUnavailableException", nothingDone},
		{awstypes.ErrNotLeader, "ServiceUnavailableException", nothingDone},
		{awstypes.ErrOutcomeUnknown, "KMSInternalException", nobodyKnows},
		{context.DeadlineExceeded, "KMSInternalException", nobodyKnows},
		{errors.New("broken"), "KMSInternalException", internal},
	} {
		s := start(t)
		s.Member.Fault = func(context.Context, string) error { return c.err }
		for _, op := range []string{"LeaveCluster", "RemoveMember"} {
			body := map[string]string{"LeaveCluster": `{}`, "RemoveMember": `{"memberId":"` + testkit.OtherMemberID + `"}`}[op]
			a := s.Admin(t, testkit.Root, op, body)
			wantRefusal(t, a, c.code, c.message)
			rec := s.Record(t, a)
			if rec["errorCode"] != c.code || rec["errorMessage"] != c.message || rec["responseElements"] != nil {
				t.Errorf("%s: recorded %v", op, rec)
			}
		}
	}
}

// A node finishes leaving even if the client disconnects, within a time limit.
func TestLeaveOutlivesItsClient(t *testing.T) {
	t.Parallel()
	s := start(t)
	ctx, hangUp := context.WithCancel(t.Context())
	s.Member.Fault = func(inner context.Context, _ string) error {
		hangUp()
		if _, bounded := inner.Deadline(); !bounded {
			t.Error("the work has no deadline")
		}
		return inner.Err()
	}
	wantOK(t, s.LocalIn(ctx, t, uid, "LeaveCluster", `{}`))
	if n := s.CountInAuditLog(t, `"eventName":"LeaveCluster"`); n != 1 {
		t.Errorf("%d records", n)
	}
}

// Nothing is done while the audit log is failing. An action that was done but not recorded has an
// unknown outcome.
func TestActsAndTheAuditLog(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.AuditLog.HealthErr = store.ErrUnhealthy
	wantRefusal(t, s.Local(t, uid, "LeaveCluster", `{}`), "ServiceUnavailableException", nothingDone)
	wantSame(t, len(s.Member.Done()), 0)

	s.AuditLog.HealthErr = nil
	s.AuditLog.Fault = func(*audit.Record) error { return store.ErrUnhealthy }
	if a := s.Local(t, uid, "LeaveCluster", `{}`); !errors.Is(a.Err, awstypes.ErrOutcomeUnknown) {
		t.Errorf("done and not recorded: got %v, %v", a.Refusal, a.Err)
	}
	s.Member.Fault = func(context.Context, string) error { return &awstypes.Error{Code: awstypes.CodeQuorum} }
	if a := s.Local(t, uid, "LeaveCluster", `{}`); !errors.Is(a.Err, awstypes.ErrUnavailable) {
		t.Errorf("refused and not recorded: got %v, %v", a.Refusal, a.Err)
	}
}

// A node that cannot write audit records reports its status only on its admin socket.
func TestDiagnosisWithoutARecord(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.AuditLog.Fault = func(*audit.Record) error { return store.ErrUnhealthy }
	for _, op := range []string{"GetStatus", "ListMembers"} {
		wantOK(t, s.Local(t, uid, op, ``))
		if a := s.Admin(t, testkit.Root, op, ``); !errors.Is(a.Err, awstypes.ErrUnavailable) || a.Raw != nil {
			t.Errorf("%s, signed and not recorded: got %v, %s", op, a.Err, a.Raw)
		}
	}
}

// A blocked read barrier stops an action before it runs, not afterward.
func TestActsAndTheReadBarrier(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.ReadBarrier = func(uint64) error { return awstypes.ErrUnavailable }
	wantRefusal(t, s.Admin(t, testkit.Root, "LeaveCluster", `{}`), "ServiceUnavailableException", nothingDone)
	wantSame(t, len(s.Member.Done()), 0)
	s.ReadBarrier = nil
	s.Member.Fault = func(context.Context, string) error {
		s.ReadBarrier = func(uint64) error { return awstypes.ErrUnavailable }
		return nil
	}
	wantOK(t, s.Admin(t, testkit.Root, "LeaveCluster", `{}`))
}

// A node that cannot prove that its state is current still reports its status and can leave. Calls
// that need the leader must wait.
func TestWithoutState(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.Down = awstypes.ErrUnavailable
	for _, op := range []string{"GetStatus", "ListMembers", "LeaveCluster"} {
		a := s.Local(t, uid, op, `{}`)
		wantOK(t, a)
		if op != "LeaveCluster" {
			continue // it leaves no record
		}
		rec := s.Record(t, a)
		wantSame(t, rec["userIdentity"], parse(t, `{"type":"LocalOperator","uid":"1000"}`))
		if _, ok := rec["recipientAccountId"]; ok {
			t.Errorf("%s was recorded for an account that is not known", op)
		}
	}
	wantRefusal(t, s.Local(t, uid, "ResetRootCredential", `{"accountId":"111122223333"}`), "ServiceUnavailableException", nothingDone)
	wantRefusal(t, s.Local(t, uid, "RemoveMember", `{"memberId":"`+testkit.OtherMemberID+`"}`), "ServiceUnavailableException", nothingDone)
	if a := s.Admin(t, testkit.Root, "GetStatus", ``); !errors.Is(a.Err, awstypes.ErrUnavailable) {
		t.Errorf("signed: got %v, %v", a.Body, a.Err)
	}
}
