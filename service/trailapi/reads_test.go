package trailapi_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/trailapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// readSite is an account in which the user bob reads values.
type readSite struct {
	*testkit.Solo
	t   testing.TB
	bob testkit.Caller
}

func newReadSite(t testing.TB) *readSite {
	s := &readSite{Solo: testkit.Start(t), t: t}
	s.bob, _ = s.NewUser(t, testkit.Account, "bob", allowing(`"*"`))
	return s
}

func (s *readSite) do(who testkit.Caller, op, members string, args ...any) {
	s.t.Helper()
	name := "secretsmanager"
	if strings.Contains(op, "Parameter") {
		name = "ssm"
	}
	if a := s.Raw(s.t, who, name, op, "{"+fmt.Sprintf(members, args...)+"}"); a.Err != nil || a.Refusal != nil {
		s.t.Fatal(op, a.Err, a.Refusal)
	}
}

func (s *readSite) put(name, kind, value string) {
	s.do(testkit.Root, "PutParameter", `"Name":%q,"Type":%q,"Value":%q,"Overwrite":true`, name, kind, value)
}

// search returns the states of the values that bob read, by name, and the pages.
func (s *readSite) search(who testkit.Caller) (states map[string]string, pages []admin.SearchEventsResponse) {
	s.t.Helper()
	states = map[string]string{}
	marker := ""
	for {
		page := wantFound(s.t, s.Solo, who, `"valuesRead":true,"user":"bob"`+marker, "")
		pages = append(pages, page)
		for _, v := range page.ValuesRead.Values {
			states[v.Name] = v.State
		}
		if page.NextMarker == "" {
			return states, pages
		}
		marker = `,"marker":"` + page.NextMarker + `"`
	}
}

// want checks the names of the values in each state, and returns the last page.
func (s *readSite) want(who testkit.Caller, unchanged, unknown, changed string) admin.SearchEventsResponse {
	s.t.Helper()
	want := map[string]string{}
	for state, names := range map[string]string{"unchanged": unchanged, "unknown": unknown, "changed": changed} {
		for name := range strings.FieldsSeq(names) {
			want[name] = state
		}
	}
	got, pages := s.search(who)
	if diff := cmp.Diff(want, got); diff != "" {
		s.t.Errorf("-want +got:\n%s", diff)
	}
	return pages[len(pages)-1]
}

type scanFunc = func(context.Context, *search.Query, func(*search.Event)) (int64, error)

// searchWith replaces the audit log that is searched.
func (s *readSite) searchWith(scan scanFunc, missing ...admin.MissingRecords) {
	s.Service = s.NewServiceWith(func(cfg *service.Config) {
		cfg.Operations = slices.DeleteFunc(cfg.Operations, func(r *service.Operation) bool {
			return r.Name == "LookupEvents" || r.Name == "SearchEvents" || r.Name == "GetDepartureReport" || r.Name == "ListKeyErasures"
		})
		cfg.Operations = append(cfg.Operations, trailapi.Operations(trailapi.Config{
			Scan: scan, Beginning: func() int64 { return 1 }, Missing: func(*fsm.View, int64, int64) []admin.MissingRecords { return missing },
		})...)
	})
}

func (s *readSite) index() *search.Index {
	logger := slog.New(slog.DiscardHandler)
	index := search.NewIndex(s.t.TempDir(), logger)
	search.NewFollower(logger, index).Follow(s.t.Context(), search.Log{Name: "solo", Dir: s.AuditDir, Wait: func(context.Context, uint64) error { return io.EOF }})
	return index
}

func TestSecretsRead(t *testing.T) {
	t.Parallel()
	s, root := newReadSite(t), testkit.Root
	began := s.Now().Truncate(time.Second)
	first, second := strings.Repeat("1", 32), strings.Repeat("2", 32)
	for name := range strings.FieldsSeq("batch reference described rotated back previous unread replica") {
		s.do(root, "CreateSecret", `"Name":%q,"SecretString":"a","ClientRequestToken":%q`, name, first)
	}
	s.do(root, "ReplicateSecretToRegions", `"SecretId":"replica","AddReplicaRegions":[{"Region":"eu-west-1"}]`)
	s.do(s.bob.In("eu-west-1"), "GetSecretValue", `"SecretId":"replica"`)
	s.do(root, "RemoveRegionsFromReplication", `"SecretId":"replica","RemoveReplicaRegions":["eu-west-1"]`)
	s.do(s.bob, "BatchGetSecretValue", `"SecretIdList":["batch"]`)
	s.do(s.bob, "GetParameter", `"Name":"/aws/reference/secretsmanager/reference","WithDecryption":true`)
	for name := range strings.FieldsSeq("described rotated back") {
		s.do(s.bob, "GetSecretValue", `"SecretId":%q`, name)
	}
	for name := range strings.FieldsSeq("rotated back previous") {
		s.do(root, "PutSecretValue", `"SecretId":%q,"SecretString":"b","ClientRequestToken":%q`, name, second)
	}
	s.do(s.bob, "GetSecretValue", `"SecretId":"previous","VersionStage":"AWSPREVIOUS"`)
	s.Raw(t, s.bob, "secretsmanager", "GetSecretValue", `{"SecretId":"unread","VersionStage":"absent"}`)
	s.do(root, "GetSecretValue", `"SecretId":"unread"`)
	s.Advance(100 * 24 * time.Hour)
	s.do(root, "UpdateSecret", `"SecretId":"described","Description":"new"`)
	s.do(root, "UpdateSecretVersionStage", `"SecretId":"back","VersionStage":"AWSCURRENT","MoveToVersionId":%q,"RemoveFromVersionId":%q`, first, second)

	if page := s.want(root, "batch reference described back replica", "", "rotated previous"); page.Incomplete || !page.SearchedTo.Equal(began) {
		t.Errorf("got %+v", page)
	}
	s.want(testkit.Other, "", "", "")
	regional, _ := s.NewUser(t, testkit.Account, "regional", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*",`+
		`"Condition":{"StringEquals":{"aws:RequestedRegion":"`+testkit.Region+`"}}}}`)
	if !s.want(regional, "batch reference described back", "", "rotated previous").Incomplete {
		t.Error("the forbidden Region is not reported")
	}
	wantFound(t, s.Solo, root, `"valuesRead":true`, awstypes.CodeValidation)
	wantFound(t, s.Solo, root, `"valuesRead":true,"user":"bob","secret":"replica"`, awstypes.CodeValidation)
	wantFound(t, s.Solo, root, `"valuesRead":true,"user":"bob","marker":"x"`, awstypes.CodeInvalidMarker)
}

func TestValuesReadRevealNothingOfAnotherAccount(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	policy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"%s","Resource":"*","Principal":{"AWS":["` + testkit.Account + `","` + testkit.OtherAccount + `"]}}}`
	key := s.MustAs(t, testkit.Other, "CreateKey", testkit.JSON{"Policy": fmt.Sprintf(policy, "kms:*")})["KeyMetadata"].(testkit.JSON)["Arn"]
	s.do(testkit.Other, "CreateSecret", `"Name":"shared","SecretString":"a","KmsKeyId":%q`, key)
	s.do(testkit.Other, "PutResourcePolicy", `"SecretId":"shared","ResourcePolicy":%q`, fmt.Sprintf(policy, "secretsmanager:GetSecretValue"))
	secret, _ := s.Machine.View().Secret(testkit.OtherAccount, testkit.Region, "shared")
	s.do(s.bob, "GetSecretValue", `"SecretId":%q`, secret.ARN())
	s.do(testkit.Other, "PutSecretValue", `"SecretId":"shared","SecretString":"b"`)
	s.want(testkit.Root, "", secret.ARN(), "")
	s.want(testkit.Other, "", "", "")
}

func TestParametersRead(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	for name := range strings.FieldsSeq("/path/a history same back rotated deleted recreated") {
		s.put(name, "String", "a")
	}
	for name := range strings.FieldsSeq("/path/encrypted secure again longer") {
		s.put(name, "SecureString", "a")
	}
	s.put("history", "String", "b")
	s.do(s.bob, "GetParametersByPath", `"Path":"/path"`)
	s.do(s.bob, "GetParameterHistory", `"Name":"history"`)
	s.do(s.bob, "GetParameter", `"Name":"secure:1","WithDecryption":true`)
	s.do(s.bob, "GetParameters", `"Names":["same","back","rotated","deleted","recreated","again","longer","absent"],"WithDecryption":true`)
	s.put("rotated", "String", "b")
	s.Advance(time.Hour)
	s.put("back", "String", "b")
	s.do(testkit.Root, "DeleteParameters", `"Names":["deleted","recreated"]`)
	for name := range strings.FieldsSeq("history same back recreated absent") {
		s.put(name, "String", "a")
	}
	s.put("again", "SecureString", "a")
	s.put("longer", "SecureString", "bb")

	decrypts := len(s.Events(t, "Decrypt"))
	s.want(testkit.Root, "/path/a secure history same back", "again recreated", "rotated longer")
	if len(s.Events(t, "Decrypt")) != decrypts {
		t.Error("the search decrypted a value")
	}
	auditor, _ := s.NewUser(t, testkit.Account, "auditor", allowing(`"cloudtrail:LookupEvents"`))
	s.want(auditor, "/path/a secure", "history same back again recreated rotated longer", "")
}

func TestValuesReadInOlderAndMissingRecords(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	for _, name := range []string{"kept", "rotated"} {
		s.put("/"+name, "String", "a")
		s.do(testkit.Root, "CreateSecret", `"Name":%q,"SecretString":"a"`, name)
		s.do(s.bob, "GetSecretValue", `"SecretId":%q`, name)
		s.do(s.bob, "GetParameter", `"Name":%q`, name)
	}
	expired := s.Now().Truncate(time.Second)
	s.Advance(time.Hour)
	s.put("/rotated", "String", "b")
	s.do(testkit.Root, "PutSecretValue", `"SecretId":"rotated","SecretString":"b"`)
	withoutVersions := func(ctx context.Context, q *search.Query, visit func(*search.Event)) (int64, error) {
		return s.index().Scan(ctx, q, func(e *search.Event) {
			e.Additional = nil
			visit(e)
		})
	}
	s.searchWith(withoutVersions, admin.MissingRecords{To: &expired}, admin.MissingRecords{From: &expired}, admin.MissingRecords{From: &expired, To: new(s.Now())})
	if page := s.want(testkit.Root, "kept /kept", "", "rotated /rotated"); !page.SearchedTo.Equal(expired) || len(page.ValuesRead.NotSearched) != 2 {
		t.Errorf("got %v, %q", page.SearchedTo, page.ValuesRead.NotSearched)
	}
}

func TestValuesReadFillSeveralPages(t *testing.T) {
	t.Parallel()
	const count = 600
	s := newReadSite(t)
	for i := range count {
		name := fmt.Sprintf("p%0900d", i)
		s.put(name, "String", "a")
		s.do(s.bob, "GetParameter", `"Name":%q`, name)
		s.Advance(time.Second / 7)
	}
	if got, pages := s.search(testkit.Root); len(got) != count || len(pages) < 2 {
		t.Errorf("found %d values on %d pages", len(got), len(pages))
	}
}

// BenchmarkValuesRead searches 200,000 reads by one person.
func BenchmarkValuesRead(b *testing.B) {
	const values, readsEach = 200, 1000
	s := newReadSite(b)
	for i := range values {
		s.put(fmt.Sprint("p", i), "String", "a")
		for range readsEach {
			s.do(s.bob, "GetParameter", `"Name":"p%d"`, i)
			s.Advance(time.Millisecond)
		}
	}
	s.searchWith(s.index().Scan)
	for b.Loop() {
		got, pages := s.search(testkit.Root)
		if len(got) != values {
			b.Fatalf("found %d values", len(got))
		}
		b.ReportMetric(float64(len(pages)), "pages")
	}
}
