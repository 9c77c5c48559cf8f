package adminapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// local are the operations that need no credentials on the admin socket, public
// those that need none anywhere.
var (
	local  = []string{"GetStatus", "ProbeCluster", "ListMembers", "LeaveCluster", "RemoveMember", "CreateJoinToken", "SetBackupRecipients", "SetRecoveryRecipient", "CloseAccount", "PreviewAccountPurge", "PurgeAccount", "DeleteAccountKeys", "ResetRootCredential", "GetBackup", "ConfirmBackup", "GetUsage", "ListAccessFindings", "StageBackup", "RestoreBackup", "ResumeDue", "PreviewTimeRepair", "RepairTime", "RotateAuthority", "RotateKMIPAuthority", "RotateRootKey", "ChangeSeal", "StartStaleReads", "StopStaleReads", "Unfence"}
	public = []string{"GetAuthority", "GetKMIPAuthority"}
	// aboutAccess are the operations under /v1/access and /v1/rights, which any account may call, with the actions
	// that their descriptors name.
	aboutAccess = map[string][]string{
		"CheckAccess": nil, "ExplainAccess": {"kmsd:ExplainAccess"}, "ExplainAccessAllowed": {"kmsd:ExplainAccess"},
		"ExplainDenial": {"cloudtrail:LookupEvents"}, "CheckKeyPolicy": {"kms:PutKeyPolicy"},
		"ReplayKeyPolicy": {"cloudtrail:LookupEvents", "kms:GetKeyPolicy"}, "GeneratePolicies": nil, "RecognizePolicies": nil,
	}
	// ofAccounts are the operations that each account authorizes with its own policies, on its own
	// resources.
	ofAccounts = []string{"AgreeToResetKeyPolicy", "AgreeToRestoreKey", "CreateKeyStore", "DeleteKeyStore", "GetAccountUsage", "ListKeyStores", "RotateKeyStore", "SetKeyStore",
		"CreateKMIPClient", "ListKMIPClients", "RenewKMIPClient", "RevokeKMIPClient"}
)

// actionOf returns the permission that an operation needs.
func actionOf(op string) string {
	if op == "ConfirmBackup" {
		return "kmsd:GetBackup"
	}
	return "kmsd:" + op
}

func TestRows(t *testing.T) {
	t.Parallel()
	ops := guardedOperations()
	var got []string
	for _, r := range ops {
		if actions, ok := aboutAccess[r.Name]; ok {
			if r.Write || r.Public || r.Local || r.CrossAccount || r.Operator != "" || !slices.Equal(r.Actions(), actions) {
				t.Errorf("got the row %+v", r)
			}
			continue
		}
		got = append(got, r.Name)
		actions := []string{actionOf(r.Name)}
		if slices.Contains(public, r.Name) {
			actions = nil
		}
		write := slices.Contains([]string{"AgreeToResetKeyPolicy", "ResetKeyPolicy", "RevokeSessions", "RotateManagedKeys", "AgreeToRestoreKey", "CreateAccount", "CloseAccount", "CreateJoinToken", "CreateKeyStore", "DeleteKeyStore", "ResetRootCredential", "RestoreBackup", "RestoreKey", "ResumeDue", "RevokeJoinToken", "RotateAuthority", "RotateKeyStore", "RotateRootKey", "SetBackupRecipients", "SetConfig", "SetKeyStore", "SetRecoveryRecipient", "StageBackup",
			"CreateKMIPClient", "RenewKMIPClient", "RevokeKMIPClient", "RotateKMIPAuthority", "RepairTime", "PurgeAccount", "DeleteAccountKeys"}, r.Name)
		if r.Service != "kmsd" || r.Open || r.Once != slices.Contains([]string{"AgreeToResetKeyPolicy", "ResetKeyPolicy", "RevokeSessions", "RotateManagedKeys", "CreateAccount", "CreateKeyStore", "RotateKeyStore", "CreateKMIPClient", "RenewKMIPClient", "RevokeKMIPClient"}, r.Name) || r.CrossAccount || r.Write != write || r.Public != (actions == nil) ||
			r.Local != slices.Contains(local, r.Name) || !slices.Equal(r.Actions(), actions) {
			t.Errorf("got the row %+v", r)
		}
	}
	slices.Sort(got)
	for _, name := range got {
		bodyOf(t, name) // no row without the tests that go through bodies
	}
	wantSame(t, got, []string{"AgreeToResetKeyPolicy", "AgreeToRestoreKey", "ChangeSeal", "CloseAccount", "ConfirmBackup", "CreateAccount", "CreateJoinToken", "CreateKMIPClient", "CreateKeyStore", "DeleteAccountKeys", "DeleteKeyStore", "Explain", "ExplainAllowed", "GetAccountUsage", "GetAuthority", "GetBackup", "GetConfig", "GetKMIPAuthority", "GetStatus", "GetTraffic", "GetUsage", "LeaveCluster", "ListAccessFindings", "ListAccounts", "ListJoinTokens", "ListKMIPClients", "ListKeyStores", "ListMembers", "PreviewAccountPurge", "PreviewTimeRepair", "ProbeCluster", "PurgeAccount", "RemoveMember", "RenewKMIPClient", "RepairTime", "ResetKeyPolicy", "ResetRootCredential", "RestoreBackup", "RestoreKey", "ResumeDue", "RevokeJoinToken", "RevokeKMIPClient", "RevokeSessions", "RotateAuthority", "RotateKMIPAuthority", "RotateKeyStore", "RotateManagedKeys", "RotateRootKey", "SearchAudit", "SetBackupRecipients", "SetConfig", "SetKeyStore", "SetRecoveryRecipient", "StageBackup", "StartStaleReads", "StopStaleReads", "Unfence"})
}

// start returns a Solo whose cluster has a CA.
func start(t *testing.T) *testkit.Solo {
	t.Helper()
	s := testkit.Start(t)
	s.Apply(t, fsm.SetAuthority{Authority: fsm.Authority{
		Current: fsm.AuthorityKey{Cert: []byte("cluster"), SealedKey: []byte("sealed")},
		Trusted: [][]byte{[]byte("cluster")},
		API:     fsm.AuthorityKey{Cert: []byte("api"), SealedKey: []byte("sealed")},
	}})
	s.Apply(t, fsm.SetKMIPAuthority{Authority: fsm.KMIPAuthority{
		Current: fsm.AuthorityKey{Cert: []byte("kmip"), SealedKey: []byte("sealed")},
		Next:    &fsm.AuthorityKey{Cert: []byte("next"), SealedKey: []byte("sealed")},
	}})
	return s
}

// bodyOf returns a good request for an operation.
func bodyOf(t *testing.T, op string) string {
	t.Helper()
	i := slices.IndexFunc(bodies, func(b struct{ op, body string }) bool { return b.op == op })
	if i < 0 {
		t.Fatalf("bodies has no request for %s", op)
	}
	return bodies[i].body
}

// The root user of the operator account may call everything. Callers from other accounts may call
// only the public operations, whatever their policies say.
func TestAccounts(t *testing.T) {
	t.Parallel()
	const their = "arn:aws:iam::444455556666:"
	for _, op := range guardedOperations() {
		if _, ok := aboutAccess[op.Name]; ok {
			continue // their own tests cover who may call them
		}
		t.Run(op.Name, func(t *testing.T) {
			t.Parallel()
			body := bodyOf(t, op.Name)
			if a := start(t).Admin(t, testkit.Root, op.Name, body); op.Name == "ChangeSeal" { // it changes the machine's files, so no remote operator may call it
				wantRefusal(t, a, "AccessDeniedException", "A node's seal can be changed only through its admin socket, without credentials.")
			} else if op.Name == "Unfence" || strings.HasSuffix(op.Name, "StaleReads") {
				wantRefusal(t, a, "AccessDeniedException", op.Name+" can be called only through a node's admin socket, without credentials.")
			} else {
				wantAllowed(t, a, op.Name)
			}

			if slices.Contains(ofAccounts, op.Name) {
				return
			}
			s := start(t)
			user, _ := s.NewUser(t, testkit.OtherAccount, "user", everything)
			admin, id := s.NewUser(t, testkit.OtherAccount, "admin")
			s.Change(t, id, func(i *fsm.Identity) { i.Attached = []string{"arn:aws:iam::aws:policy/AdministratorAccess"} })
			// Coming from the operator account helps no session.
			operator, _ := s.NewUser(t, testkit.Account, "operator", everything)
			s.SetTrust(t, s.NewIdentity(t, fsm.KindRole, testkit.OtherAccount, "App", everything).ID, trustsAll)
			const session = "arn:aws:sts::444455556666:assumed-role/App/ci"
			wantOutside(t, s, testkit.Other, their+"root", op.Name, body)
			wantOutside(t, s, user, their+"user/user", op.Name, body)
			wantOutside(t, s, admin, their+"user/admin", op.Name, body)
			wantOutside(t, s, assume(t, s, user, their+"role/App"), session, op.Name, body)
			wantOutside(t, s, assume(t, s, operator, their+"role/App"), session, op.Name, body)
		})
	}
}

// wantAllowed checks that a call with a body of bodies got as far as it can.
func wantAllowed(t *testing.T, a testkit.Answer, op string) {
	t.Helper()
	switch op {
	case "PreviewAccountPurge", "PurgeAccount", "DeleteAccountKeys":
		wantRefusal(t, a, "ConflictException", "The account 444455556666 is not closed.")
	case "StageBackup":
		wantRefusal(t, a, "ConflictException", foreignBackup)
	case "RestoreKey":
		wantRefusal(t, a, "ValidationException", unsealed)
	case "RestoreBackup":
		wantRefusal(t, a, "ConflictException", "The backup has not arrived as a whole. Begin the restore anew.")
	case "CreateKeyStore", "AgreeToResetKeyPolicy", "ResetKeyPolicy":
		wantRefusal(t, a, "NotFoundException", "The account 111122223333 has no key '"+noKey+"'.")
	case "SetKeyStore", "RotateKeyStore", "DeleteKeyStore":
		wantRefusal(t, a, "NotFoundException", "The key store archive does not exist.")
	case "CreateKMIPClient":
		wantRefusal(t, a, "NotFoundException", "The account 111122223333 has no role 'app'.")
	case "RenewKMIPClient", "RevokeKMIPClient":
		wantRefusal(t, a, "NotFoundException", "The KMIP client db does not exist.")
	case "SearchAudit":
		wantRefusal(t, a, "UnsupportedOperationException", "Audit log search is not available on this node.")
	case "GetAccountUsage", "GetTraffic":
		wantRefusal(t, a, "UnsupportedOperationException", "The operation is not available on this node.")
	case "RevokeJoinToken":
		wantRefusal(t, a, "NotFoundException", "The join token abcdefgh234567ij does not exist.")
	default:
		wantOK(t, a)
	}
}

const (
	// everything is a policy that allows every action on every resource.
	everything = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`
	// trustsAll is a trust policy that lets everybody assume the role.
	trustsAll = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":"*","Action":"sts:AssumeRole"}}`
)

// wantOutside checks that a caller may not do a call that is not public, that nothing was
// done and that the refusal is recorded.
func wantOutside(t *testing.T, s *testkit.Solo, who testkit.Caller, arn, op, body string) {
	t.Helper()
	before := s.Machine.Digest()
	a := s.Admin(t, who, op, body)
	if slices.Contains(public, op) {
		wantOK(t, a)
		return
	}
	wantRefusal(t, a, "AccessDeniedException", "User: "+arn+" is not authorized to perform: "+actionOf(op)+
		" on resource: "+cluster+" because no identity-based policy allows the "+actionOf(op)+" action")
	if done := s.Member.Done(); len(done) != 0 || s.Machine.Digest() != before {
		t.Errorf("the refused call did something: %q", done)
	}
	record := s.Record(t, a)
	if record["errorCode"] != "AccessDenied" || record["recipientAccountId"] != testkit.OtherAccount {
		t.Errorf("recorded as %v", record)
	}
}

// A caller on the admin socket may call the local operations, and must sign all others.
func TestLocalOperator(t *testing.T) {
	t.Parallel()
	for _, call := range bodies {
		t.Run(call.op, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			before := s.Machine.Digest()
			a := s.Local(t, uid, call.op, call.body)
			if slices.Contains(local, call.op) || slices.Contains(public, call.op) {
				wantAllowed(t, a, call.op)
				return
			}
			wantRefusal(t, a, "MissingAuthenticationTokenException", "Missing Authentication Token")
			if done := s.Member.Done(); len(done) != 0 || s.Machine.Digest() != before {
				t.Errorf("the refused call did something: %q", done)
			}
			wantSame(t, s.Record(t, a)["userIdentity"], parse(t, `{"type":"LocalOperator","uid":"1000"}`))
		})
	}
}

// A caller on the admin socket has no access to the AWS services.
func TestLocalOperatorElsewhere(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := s.NewKey(t)
	for _, call := range []struct{ service, op, body string }{
		{"kms", "DescribeKey", `{"KeyId":"` + key + `"}`},
		{"kms", "Encrypt", `{"KeyId":"` + testkit.ARN(key) + `","Plaintext":"AA=="}`},
		{"kms", "DisableKey", `{"KeyId":"` + key + `"}`},
		{"kms", "CreateKey", `{}`},
		{"kms", "ListKeys", `{}`},
		{"sts", "GetCallerIdentity", ``},
	} {
		a := s.In(s.Service.OpenLocal(t.Context()), awstypes.LocalOperator(0), testkit.Root, call.service, call.op, call.body)
		wantRefusal(t, a, "MissingAuthenticationTokenException", "Missing Authentication Token")
	}
}

// An anonymous call can reach the public operations, and leaves no audit record.
func TestNobody(t *testing.T) {
	t.Parallel()
	for _, call := range bodies {
		s := start(t)
		a := s.AdminAnonymous(t, call.op, call.body)
		if slices.Contains(public, call.op) {
			wantOK(t, a)
			if n := len(s.RecordsOf(t, a.RequestID)); n != 0 {
				t.Errorf("%s left %d records", call.op, n)
			}
			continue
		}
		if a.Refusal == nil {
			t.Errorf("%s by nobody: got %v, %v", call.op, a.Body, a.Err)
		}
	}
}
