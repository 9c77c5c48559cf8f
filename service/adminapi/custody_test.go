package adminapi_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

var custodyCalls = strings.Fields("CreateJoinToken SetBackupRecipients SetRecoveryRecipient ResetRootCredential LeaveCluster RemoveMember CloseAccount DeleteAccountKeys")

func startWithSocketCustody(t *testing.T) *testkit.Solo {
	t.Helper()
	s := start(t)
	s.Service = s.NewServiceWith(func(c *service.Config) { c.SocketCustody = true })
	return s
}

func atSocket(who testkit.Caller) testkit.Caller {
	who.AtSocket = true
	return who
}

// With socket custody, not even the root user can make the custody calls over the network. All others work as before.
func TestSocketCustodyRefusesOnlyCustodyCalls(t *testing.T) {
	t.Parallel()
	for _, call := range bodies {
		t.Run(call.op, func(t *testing.T) {
			t.Parallel()
			s := startWithSocketCustody(t)
			before := s.Machine.Digest()
			who := testkit.Root
			who.Source.IP = "admin.sock" // what the audit log shows for the socket proves nothing
			a := s.Admin(t, who, call.op, call.body)
			refused := a.Refusal != nil && strings.HasSuffix(a.Refusal.Message, " only at a node's admin socket.")
			if refused != slices.Contains(custodyCalls, call.op) {
				t.Fatalf("got %v, %v", a.Body, a.Refusal)
			}
			if !refused {
				return
			}
			if done := s.Member.Done(); len(done) != 0 || s.Machine.Digest() != before {
				t.Errorf("the refused call did something: %q", done)
			}
			record := s.Record(t, a)
			wantSame(t, record["errorCode"], "AccessDenied")
			wantSame(t, record["userIdentity"].(obj)["accessKeyId"], testkit.AccessKey)
		})
	}
}

// At the socket, a custody call needs no signature. One that has a signature is authorized and recorded as its signer's.
func TestCustodyCallsAtTheSocket(t *testing.T) {
	t.Parallel()
	for _, op := range custodyCalls {
		t.Run(op, func(t *testing.T) {
			t.Parallel()
			body := bodyOf(t, op)
			prepared := func() *testkit.Solo {
				s := startWithSocketCustody(t)
				if op == "DeleteAccountKeys" {
					body = `{"accountId":"777788889999"}`
					wantOK(t, s.Admin(t, testkit.Root, "CreateAccount", body))
					wantOK(t, s.Local(t, uid, "CloseAccount", body))
				}
				return s
			}
			s := prepared()
			before := s.Machine.Digest()
			denied := s.Admin(t, atSocket(testkit.Other), op, body)
			if denied.Refusal == nil || !strings.Contains(denied.Refusal.Message, "is not authorized") || s.Machine.Digest() != before {
				t.Errorf("another account got %v, %v", denied.Body, denied.Refusal)
			}

			signed := s.Admin(t, atSocket(testkit.Root), op, body)
			wantOK(t, signed)
			wantSame(t, s.Record(t, signed)["userIdentity"].(obj)["accessKeyId"], testkit.AccessKey)

			s = prepared()
			unsigned := s.Local(t, uid, op, body)
			wantOK(t, unsigned)
			record := s.Record(t, unsigned)
			wantSame(t, record["userIdentity"], parse(t, `{"type":"LocalOperator","uid":"1000"}`))
			wantSame(t, record["recipientAccountId"], testkit.Account)
		})
	}
}

func TestTokenListNamesTheLocalCreator(t *testing.T) {
	t.Parallel()
	s := start(t)
	wantOK(t, s.Local(t, uid, "CreateJoinToken", `{}`))
	tokens := s.Admin(t, testkit.Root, "ListJoinTokens", `{}`).Body["tokens"].([]any)
	wantSame(t, tokens[0].(obj)["createdBy"], "uid 1000 at an admin socket")
}

// An operator who pastes an identity in place of its public key must not publish it in the audit log.
func TestPastedIdentityIsNotRecorded(t *testing.T) {
	t.Parallel()
	secret := strings.Repeat("Q", 58)
	for op, body := range map[string]string{
		"SetBackupRecipients":  `{"recipients":["AGE-SECRET-KEY-1` + secret + `"]}`,
		"SetRecoveryRecipient": `{"recipient":"AGE-SECRET-KEY-1` + secret + `"}`,
	} {
		s := start(t)
		recorded := fmt.Sprint(s.Record(t, s.Admin(t, testkit.Root, op, body))["requestParameters"])
		if strings.Contains(recorded, secret) || !strings.Contains(recorded, "AGE-SECRET-KEY-") {
			t.Errorf("%s was recorded with %s", op, recorded)
		}
	}
}

// The ID is all that RestoreBackup needs once the parts are staged, so the audit log must not reveal it.
func TestStagedRestoreCannotBeTakenFromTheAuditLog(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, op := range []string{"StageBackup", "RestoreBackup"} {
		recorded := s.Record(t, s.Admin(t, testkit.Root, op, bodyOf(t, op)))["requestParameters"].(obj)["restore"]
		wantSame(t, recorded, testkit.OtherMemberID[:8])
	}
}

// Whoever creates an account gets what policies and grants already allow its ID.
func TestAccountThatIsAlreadyNamedNeedsTheSocket(t *testing.T) {
	t.Parallel()
	const named, create = "777700001111", `{"accountId":"777700001111"}`
	policy := `{"Statement":{"Effect":"Allow","Principal":{"AWS":["` + testkit.OtherAccount + `","` + named + `"]},"Action":"%s"%s}}`
	for name, allow := range map[string]func(*testing.T, *testkit.Solo) testkit.Answer{
		"key policy": func(t *testing.T, s *testkit.Solo) testkit.Answer {
			return s.Call(t, testkit.Other, "CreateKey", obj{"Policy": fmt.Sprintf(policy, "kms:*", `,"Resource":"*"`)})
		},
		"grant": func(t *testing.T, s *testkit.Solo) testkit.Answer {
			key := s.Call(t, testkit.Other, "CreateKey", `{}`).Body["KeyMetadata"].(obj)["KeyId"]
			return s.Call(t, testkit.Other, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": awstypes.RootARN(named), "Operations": []string{"Decrypt"}})
		},
		"trust policy": func(t *testing.T, s *testkit.Solo) testkit.Answer {
			form := url.Values{"RoleName": {"r"}, "AssumeRolePolicyDocument": {fmt.Sprintf(policy, "sts:AssumeRole", "")}}
			return s.Raw(t, testkit.Other, "iam", "CreateRole", form.Encode())
		},
		"secret policy": func(t *testing.T, s *testkit.Solo) testkit.Answer {
			wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", `{"Name":"s"}`))
			body := fmt.Sprintf(`{"SecretId":"s","ResourcePolicy":%q}`, fmt.Sprintf(policy, "secretsmanager:GetSecretValue", `,"Resource":"*"`))
			return s.Raw(t, testkit.Other, "secretsmanager", "PutResourcePolicy", body)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startWithSocketCustody(t)
			wantOK(t, allow(t, s))
			refused := s.Admin(t, testkit.Root, "CreateAccount", create)
			wantRefusal(t, refused, "AccessDeniedException", "This cluster creates an account that a policy or grant already names only at a node's admin socket.")
			wantSame(t, s.Record(t, refused)["errorCode"], "AccessDenied")
			if a := s.Admin(t, testkit.Other, "CreateAccount", create); a.Refusal == nil || !strings.Contains(a.Refusal.Message, "is not authorized") {
				t.Errorf("a tenant learns which IDs are named: %v", a.Refusal)
			}
			wantOK(t, s.Admin(t, testkit.Root, "CreateAccount", `{"accountId":"777700002222"}`))
			wantOK(t, s.Admin(t, atSocket(testkit.Root), "CreateAccount", create))
		})
	}
}
