package testkit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/wire/xks"
)

// JSON is a decoded object.
type JSON = map[string]any

// Caller signs calls: a root user in a Region. Invocation is the ID that the SDKs give
// a call and its retries.
type Caller struct {
	AccessKey, Region, Invocation, Attempt string
	// AttemptNumber is the SDK's count of the call's attempts.
	AttemptNumber uint32
	// Token is the session token of temporary credentials.
	Token awstypes.SessionToken
	// ExternalKey is the key ID in the path of an XKS request.
	ExternalKey string
	// Source is where the calls come from: the variable Source if it is the zero value.
	Source awstypes.Source
	// AtSocket is set if they arrive at the admin socket.
	AtSocket bool
}

// Root is the root user of Account, Other that of OtherAccount.
var (
	Root  = Caller{AccessKey: AccessKey, Region: Region}
	Other = Caller{AccessKey: OtherKey, Region: Region}
)

// As returns the caller with an SDK invocation ID.
func (c Caller) As(invocation string) Caller {
	c.Invocation = invocation
	return c
}

// In returns the caller in another Region.
func (c Caller) In(region string) Caller {
	c.Region = region
	return c
}

// Answer is the result of a call.
type Answer struct {
	RequestID string
	Raw       []byte // the undecoded body of a successful response
	Body      JSON   // nil for an empty body
	Refusal   *awstypes.Error
	// Err is an error that is not an API response: one of package awstypes's sentinel errors.
	Err error
}

// Source is where the calls of a Solo come from.
var Source = awstypes.Source{
	IP: "192.0.2.7", UserAgent: "test/1", Host: "kms.us-east-1.amazonaws.com",
	TLSVersion: "TLSv1.3", TLSCipher: "TLS_AES_128_GCM_SHA256",
}

// Call runs one KMS call. The body is text, or a value whose JSON is the body.
func (s *Solo) Call(t testing.TB, who Caller, op string, body any) Answer {
	t.Helper()
	text, ok := body.(string)
	if !ok {
		b, err := json.Marshal(body)
		check(t, err)
		text = string(b)
	}
	a := s.Raw(t, who, "kms", op, text)
	if a.Err == nil && a.Refusal == nil && len(a.Raw) > 0 {
		if err := json.Unmarshal(a.Raw, &a.Body); err != nil {
			t.Fatalf("%s answered %q: %v", op, a.Raw, err)
		}
	}
	return a
}

// Admin runs one call of the admin API.
func (s *Solo) Admin(t testing.TB, who Caller, op, body string) Answer {
	t.Helper()
	a := s.Raw(t, who, "kmsd", op, body)
	a.decode(t)
	return a
}

// Local runs one call of the admin API as the admin socket's caller does.
func (s *Solo) Local(t testing.TB, uid uint32, op, body string) Answer {
	t.Helper()
	return s.LocalIn(context.Background(), t, uid, op, body)
}

// LocalIn is Local with a context.
func (s *Solo) LocalIn(ctx context.Context, t testing.TB, uid uint32, op, body string) Answer {
	t.Helper()
	a := s.with(ctx, s.Service.OpenLocal(ctx), awstypes.LocalOperator(uid), Caller{Region: Region, AtSocket: true}, "kmsd", op, body)
	a.decode(t)
	return a
}

// AdminAnonymous runs one call of the admin API without a caller.
func (s *Solo) AdminAnonymous(t testing.TB, op, body string) Answer {
	t.Helper()
	a := s.In(s.Service.OpenLocal(context.Background()), awstypes.Principal{}, Root, "kmsd", op, body)
	a.decode(t)
	return a
}

func (a *Answer) decode(t testing.TB) {
	t.Helper()
	if a.Err == nil && a.Refusal == nil {
		check(t, json.Unmarshal(a.Raw, &a.Body))
	}
}

// Raw runs one call of any service with any body.
func (s *Solo) Raw(t testing.TB, who Caller, serviceName, op, body string) Answer {
	t.Helper()
	session, err := s.Service.Open(context.Background())
	if err != nil {
		return Answer{Err: err}
	}
	_, principal, ok := session.Secret(who.AccessKey, who.Token)
	if !ok {
		_, principal, ok = session.Ended()
	}
	if !ok {
		t.Fatalf("access key %s is not active", who.AccessKey)
	}
	return s.In(session, principal, who, serviceName, op, body)
}

// In runs one call in a session that was opened before.
func (s *Solo) In(session *service.Scope, principal awstypes.Principal, who Caller, serviceName, op, body string) Answer {
	return s.with(context.Background(), session, principal, who, serviceName, op, body)
}

func (s *Solo) with(ctx context.Context, session *service.Scope, principal awstypes.Principal, who Caller, serviceName, op, body string) Answer {
	a, source := Answer{RequestID: service.NewUUID()}, who.Source
	if source == (awstypes.Source{}) {
		source = Source
	}
	raw, err := session.Do(ctx, &service.Call{
		Service: serviceName, Operation: op, Body: []byte(body), Region: who.Region, Principal: principal, SessionToken: who.Token,
		Source: source, RequestID: a.RequestID, InvocationID: who.Invocation, AttemptID: who.Attempt,
		AttemptNumber: who.AttemptNumber, ExternalKey: who.ExternalKey, AtSocket: who.AtSocket,
	})
	if err == nil {
		a.Raw = raw
		return a
	}
	if refusal, ok := errors.AsType[*awstypes.Error](err); ok {
		a.Refusal = refusal
	} else {
		a.Err = err
	}
	if serviceName != xks.ServiceName { // which has operations of the same names
		recordErrorCode(op, &a)
	}
	return a
}

// Do runs one KMS call and returns the answer's object, nil for an empty body, or
// the refusal. An error that is not an API response fails the test.
func (s *Solo) Do(t testing.TB, who Caller, op string, body any) (JSON, *awstypes.Error) {
	t.Helper()
	a := s.Call(t, who, op, body)
	if a.Err != nil {
		t.Fatalf("%s: %v", op, a.Err)
	}
	return a.Body, a.Refusal
}

// Must is Do by Account's root user for a call that has to succeed.
func (s *Solo) Must(t testing.TB, op string, body any) JSON {
	t.Helper()
	return s.MustAs(t, Root, op, body)
}

// MustAs is Do for a call that has to succeed.
func (s *Solo) MustAs(t testing.TB, who Caller, op string, body any) JSON {
	t.Helper()
	out, refusal := s.Do(t, who, op, body)
	if refusal != nil {
		t.Fatalf("%s %v: %v", op, body, refusal)
	}
	return out
}

// NewKey creates a key of Account and returns its id.
func (s *Solo) NewKey(t testing.TB) string {
	t.Helper()
	return s.NewKeyOf(t, Root)
}

// NewKeyOf creates a key of the caller's and returns its id.
func (s *Solo) NewKeyOf(t testing.TB, who Caller) string {
	t.Helper()
	return s.MustAs(t, who, "CreateKey", JSON{})["KeyMetadata"].(JSON)["KeyId"].(string)
}

// NewAlias gives a key of Account a name and returns it.
func (s *Solo) NewAlias(t testing.TB, name, keyID string) string {
	t.Helper()
	s.Must(t, "CreateAlias", JSON{"AliasName": name, "TargetKeyId": keyID})
	return name
}

// NewBlob encrypts a short text and returns the ciphertext in base64.
func (s *Solo) NewBlob(t testing.TB, keyID string) string {
	t.Helper()
	return s.Must(t, "Encrypt", JSON{"KeyId": keyID, "Plaintext": "aGVsbG8="})["CiphertextBlob"].(string)
}

// ARN is the ARN of a key of Account in Region.
func ARN(keyID string) string { return "arn:aws:kms:" + Region + ":" + Account + ":key/" + keyID }

// OtherARN is the ARN of a key of OtherAccount in Region.
func OtherARN(keyID string) string {
	return "arn:aws:kms:" + Region + ":" + OtherAccount + ":key/" + keyID
}

// AliasARN is the ARN of an alias of Account in Region.
func AliasARN(name string) string { return "arn:aws:kms:" + Region + ":" + Account + ":" + name }

// readAuditLog returns the complete lines of the audit log in a directory. The last line may still
// be being written.
func readAuditLog(t testing.TB, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	check(t, err)
	var out strings.Builder
	for _, f := range files {
		b, err := os.ReadFile(f)
		check(t, err)
		out.Write(b[:bytes.LastIndexByte(b, '\n')+1])
	}
	return out.String()
}

// CountInAuditLog counts how often the audit log holds a text.
func (s *Solo) CountInAuditLog(t testing.TB, text string) int {
	t.Helper()
	return strings.Count(readAuditLog(t, s.AuditDir), text)
}

// Records returns the audit records written so far.
func (s *Solo) Records(t testing.TB) []JSON {
	t.Helper()
	return s.recordsWith(t, "")
}

// recordsWith returns the audit records that contain a text. It decodes only those.
func (s *Solo) recordsWith(t testing.TB, text string) (out []JSON) {
	t.Helper()
	for line := range strings.Lines(readAuditLog(t, s.AuditDir)) {
		if !strings.Contains(line, text) {
			continue
		}
		var rec JSON
		check(t, json.Unmarshal([]byte(line), &rec))
		out = append(out, rec)
	}
	return out
}

// Events returns the records with the given event name that belong to no request.
func (s *Solo) Events(t testing.TB, name string) (out []JSON) {
	t.Helper()
	for _, rec := range s.recordsWith(t, name) {
		if rec["eventName"] == name && rec["eventType"] == "AwsServiceEvent" {
			out = append(out, rec)
		}
	}
	return out
}

// RecordsOf returns the records of one request.
func (s *Solo) RecordsOf(t testing.TB, requestID string) (out []JSON) {
	t.Helper()
	for _, rec := range s.recordsWith(t, requestID) {
		if rec["requestID"] == requestID {
			out = append(out, rec)
		}
	}
	return out
}

// Record returns the one record of a call.
func (s *Solo) Record(t testing.TB, a Answer) JSON {
	t.Helper()
	recs := s.RecordsOf(t, a.RequestID)
	if len(recs) != 1 {
		t.Fatalf("request %s has %d records", a.RequestID, len(recs))
	}
	return recs[0]
}

// Prune drops every pending audit record from the state and returns the state's
// digest: what a call has changed apart from its audit.
func (s *Solo) Prune(t testing.TB) [32]byte {
	t.Helper()
	var indexes []uint64
	for _, p := range s.Machine.View().PendingAudit(0, 1_000_000) {
		indexes = append(indexes, p.Index)
	}
	s.ApplyMeta(t, fsm.Meta{Time: s.now.Load(), Recorded: indexes}, fsm.PruneAudit{})
	return s.Machine.Digest()
}

// Rotate gives a key new material, as the leader's scheduled task does, and returns the material's
// ID.
func Rotate(t testing.TB, s *Solo, k *fsm.Key, due int64, kind awstypes.RotationType) string {
	t.Helper()
	secret := crypto.NewMaterial()
	id := crypto.MaterialID(k.ID, secret)
	sealed, err := s.Keyring.Seal(kmsapi.MaterialPurpose, k.ID+"/"+id, secret)
	check(t, err)
	s.Apply(t, fsm.RotateKey{Account: k.Account, Region: k.Region, KeyID: k.ID, Type: kind, Due: due,
		Material: fsm.Material{KeyID: k.ID, ID: id, Created: s.Now().UnixMilli(), Sealed: sealed}})
	return id
}

// CallUnsigned runs a call of STS without a signature.
func (s *Solo) CallUnsigned(t testing.TB, op, body string) Answer {
	t.Helper()
	session, err := s.Service.Open(t.Context())
	check(t, err)
	return s.In(session, awstypes.Principal{}, Caller{Region: Region}, "sts", op, body)
}
