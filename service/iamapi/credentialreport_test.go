package iamapi_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func credentialReport(t *testing.T, s *testkit.Solo) []string {
	t.Helper()
	content, err := base64.StdEncoding.DecodeString(between(t, ask(t, s, testkit.Root, "GetCredentialReport"), "Content"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(string(content), "\n")
}

// The report has the columns that AWS documents, the root user first, and the users by name.
func TestCredentialReport(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "/eng/Zoe,x")
	s.NewIdentity(t, fsm.KindUser, testkit.OtherAccount, "theirs")
	bob, _ := s.NewUser(t, testkit.Account, "bob", allow(`"kms:*"`, "*", ""))
	s.Advance(time.Hour)
	second := between(t, ask(t, s, testkit.Root, "CreateAccessKey", "UserName", "bob"), "AccessKeyId")
	ask(t, s, testkit.Root, "UpdateAccessKey", "UserName", "bob", "AccessKeyId", second, "Status", "Inactive")
	s.Advance(time.Hour)
	s.Call(t, bob, "ListKeys", `{}`)
	s.Advance(time.Hour)
	walk(t, s, []step{{"GenerateCredentialReport", nil, "<GenerateCredentialReportResult><State>COMPLETE</State></GenerateCredentialReportResult>"}})
	if got := ask(t, s, testkit.Root, "GetCredentialReport"); between(t, got, "ReportFormat") != "text/csv" || between(t, got, "GeneratedTime") != "2026-11-24T15:00:00Z" {
		t.Errorf("got %s", got)
	}
	keys := []string{"true,2026-11-24T12:00:00Z,2026-11-24T14:00:00Z,us-east-1,kms", "false,2026-11-24T13:00:00Z,N/A,N/A,N/A"}
	if second < bob.AccessKey {
		keys[0], keys[1] = keys[1], keys[0]
	}
	const certificates = ",false,N/A,false,N/A"
	want := []string{
		"user,arn,user_creation_time,password_enabled,password_last_used,password_last_changed,password_next_rotation,mfa_active," +
			"access_key_1_active,access_key_1_last_rotated,access_key_1_last_used_date,access_key_1_last_used_region,access_key_1_last_used_service," +
			"access_key_2_active,access_key_2_last_rotated,access_key_2_last_used_date,access_key_2_last_used_region,access_key_2_last_used_service," +
			"cert_1_active,cert_1_last_rotated,cert_2_active,cert_2_last_rotated",
		"<root_account>,arn:aws:iam::111122223333:root,1970-01-01T00:00:00Z,false,no_information,N/A,not_supported,false," +
			"true,1970-01-01T00:00:00Z,2026-11-24T15:00:00Z,us-east-1,iam,false,N/A,N/A,N/A,N/A" + certificates,
		"bob,arn:aws:iam::111122223333:user/bob,2026-11-24T12:00:00Z,false,N/A,N/A,N/A,false," + keys[0] + "," + keys[1] + certificates,
		`"Zoe,x","arn:aws:iam::111122223333:user/eng/Zoe,x",2026-11-24T12:00:00Z,false,N/A,N/A,N/A,false,false,N/A,N/A,N/A,N/A,false,N/A,N/A,N/A,N/A` + certificates,
	}
	if got := credentialReport(t, s); strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// An account with more users than an account of AWS can have gets no report.
func TestCredentialReportIsBounded(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	add := func(from, n int) {
		s.ApplyAll(t, n, func(i int) fsm.Args {
			return fsm.CreateIdentity{Identity: fsm.Identity{
				ID: fmt.Sprintf("AIDA%017d", from+i), Kind: fsm.KindUser, Account: testkit.Account, Name: fmt.Sprint("user", from+i), Path: "/",
			}}
		})
	}
	add(0, 5000)
	if got := credentialReport(t, s); len(got) != 5002 {
		t.Errorf("%d lines", len(got))
	}
	add(5000, 1)
	walk(t, s, []step{
		{"GenerateCredentialReport", nil, "LimitExceeded: Cannot exceed quota for UsersPerCredentialReport: 5000"},
		{"GetCredentialReport", nil, "ReportNotPresent: No report is present."},
	})
}
