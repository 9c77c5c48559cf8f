package trailapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func allowing(actions string) string {
	return `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":[` + actions + `],"Resource":"*"}}`
}

// wantFound compares the names of a page's events, or the error code.
func wantFound(t testing.TB, s *testkit.Solo, who testkit.Caller, members, want string) (page admin.SearchEventsResponse) {
	t.Helper()
	s.Advance(time.Second)
	var got []string
	if a := s.Admin(t, who, "SearchEvents", "{"+members+"}"); a.Refusal != nil {
		got = append(got, a.Refusal.Code)
	} else if err := json.Unmarshal(a.Raw, &page); err != nil {
		t.Fatal(err)
	}
	for _, found := range page.Events {
		var e search.Event
		if err := e.Parse([]byte(found.Record)); err != nil {
			t.Fatal(err)
		}
		got = append(got, string(e.Name))
	}
	if strings.Join(got, " ") != want {
		t.Fatalf("%s: got %v, want %s", members, got, want)
	}
	return page
}

func TestSearchCombinesConditions(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	old, key, unrelated := s.NewKey(t), s.NewKey(t), s.NewKey(t)
	auditor, _ := s.NewUser(t, testkit.Account, "auditor", allowing(`"cloudtrail:LookupEvents"`))
	s.Must(t, "CreateAlias", testkit.JSON{"AliasName": "alias/shop", "TargetKeyId": old})
	s.Advance(100 * 24 * time.Hour)
	s.Must(t, "Encrypt", testkit.JSON{"KeyId": "alias/shop", "Plaintext": "AA=="})
	s.Must(t, "UpdateAlias", testkit.JSON{"AliasName": "alias/shop", "TargetKeyId": key})
	s.Do(t, auditor, "UpdateAlias", testkit.JSON{"AliasName": "alias/shop", "TargetKeyId": unrelated})
	s.Must(t, "DescribeKey", testkit.JSON{"KeyId": unrelated})
	s.Do(t, auditor, "GetKeyPolicy", testkit.JSON{"KeyId": key})

	for _, name := range []string{"shop", "alias/shop", "arn:aws:kms:" + testkit.Region + ":" + testkit.Account + ":alias/shop"} {
		page := wantFound(t, s, testkit.Root, `"readOnly":true,"key":"`+name+`"`, "GetKeyPolicy Encrypt")
		if page.AliasIncomplete || page.Events[0].Aliases[testkit.ARN(key)] != "alias/shop" {
			t.Errorf("got %+v", page)
		}
	}
	page := wantFound(t, s, auditor, `"key":"shop","principal":"auditor","refused":true,"readOnly":true`, "GetKeyPolicy")
	if !page.AliasIncomplete || page.Events[0].Aliases != nil {
		t.Errorf("without kms:ListAliases: %+v", page)
	}
	marker := `"marker":"` + wantFound(t, s, testkit.Root, `"key":"shop","refused":false,"limit":1`, "UpdateAlias").NextMarker + `"`
	wantFound(t, s, testkit.Root, `"key":"shop","refused":false,`+marker, "Encrypt")
	wantFound(t, s, testkit.Other, marker, "InvalidMarkerException")
	wantFound(t, s, testkit.Other, `"key":"`+testkit.ARN(key)+`"`, "")
	wantFound(t, s, testkit.Other, `"key":"shop"`, "NotFoundException")
	wantFound(t, s, testkit.Root, `"until":1000`, "ValidationException")
}

func TestSearchByKeyAndSecret(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	for _, name := range []string{"db", "db2"} {
		s.Raw(t, testkit.Root, "secretsmanager", "CreateSecret", `{"Name":"`+name+`","SecretString":"x","KmsKeyId":"`+key+`"}`)
	}
	s.Advance(time.Minute)
	since := fmt.Sprintf(`"since":%d,`, s.Now().Unix())
	for _, name := range []string{"db", "db2"} {
		s.Raw(t, testkit.Root, "secretsmanager", "GetSecretValue", `{"SecretId":"`+name+`"}`)
	}
	wantFound(t, s, testkit.Root, since+`"secret":"db"`, "GetSecretValue")
	wantFound(t, s, testkit.Root, since+`"secret":"db","key":"`+key+`"`, "Decrypt")
}

func TestAliasWithoutARecordOfItsFirstKey(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Apply(t, fsm.CreateAlias{Account: testkit.Account, Region: testkit.Region, Name: "alias/shop", KeyID: s.NewKey(t)})
	before := wantFound(t, s, testkit.Root, `"key":"shop"`, "CreateKey")
	s.Must(t, "UpdateAlias", testkit.JSON{"AliasName": "alias/shop", "TargetKeyId": s.NewKey(t)})
	if after := wantFound(t, s, testkit.Root, `"key":"shop"`, "UpdateAlias CreateKey"); before.AliasIncomplete || !after.AliasIncomplete {
		t.Error("want the search marked as incomplete only after the alias has moved")
	}
}

func TestOnlyTheSearchersOwnReadsAreHidden(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key, role := s.NewKey(t), s.NewIdentity(t, fsm.KindRole, testkit.Account, "auditor", allowing(`"cloudtrail:*","kms:DescribeKey","kms:Encrypt"`))
	viewer, imitator := s.Session(t, role), s.Session(t, role)
	s.MustAs(t, viewer, "DescribeKey", testkit.JSON{"KeyId": key})
	s.MustAs(t, viewer, "Encrypt", testkit.JSON{"KeyId": key, "Plaintext": "AA=="})
	s.Do(t, viewer, "ListGrants", testkit.JSON{"KeyId": key})
	s.MustAs(t, imitator, "DescribeKey", testkit.JSON{"KeyId": key})
	s.Must(t, "GetKeyPolicy", testkit.JSON{"KeyId": key})
	const others = "GetKeyPolicy DescribeKey ListGrants Encrypt "
	wantFound(t, s, viewer, `"hideOwnReads":true,"key":"`+key+`"`, others+"CreateKey")
	wantFound(t, s, viewer, `"key":"`+key+`"`, others+"DescribeKey CreateKey")
	wantFound(t, s, testkit.Root, `"hideOwnReads":true,"key":"`+key+`"`, others+"DescribeKey CreateKey") // others may have a long-term key
}

func TestLookupsAreHiddenUnlessRefused(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key, role := s.NewKey(t), s.NewIdentity(t, fsm.KindRole, testkit.Account, "app", allowing(`"kms:DescribeKey","kms:Encrypt"`))
	app := s.Session(t, role)
	s.MustAs(t, app, "DescribeKey", testkit.JSON{"KeyId": key})
	s.MustAs(t, app, "Encrypt", testkit.JSON{"KeyId": key, "Plaintext": "AA=="})
	s.Do(t, app, "ListGrants", testkit.JSON{"KeyId": key})
	s.Must(t, "GetKeyPolicy", testkit.JSON{"KeyId": key})
	wantFound(t, s, testkit.Root, `"hideLookups":true,"key":"`+key+`"`, "ListGrants Encrypt CreateKey")
	wantFound(t, s, testkit.Root, `"hideLookups":false,"key":"`+key+`"`, "GetKeyPolicy ListGrants Encrypt DescribeKey CreateKey")
}
