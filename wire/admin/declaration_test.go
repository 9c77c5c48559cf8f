package admin_test

import (
	"net/http"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

func TestEncode(t *testing.T) {
	t.Parallel()
	encoded := func(path string, body []byte, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(path + " " + string(body))
	}
	for got, want := range map[string]string{
		encoded(admin.GetStatus.Encode(nil)):                                                                                 "/v1/status",
		encoded(admin.RotateRootKey.Encode(nil)):                                                                             "/v1/root-key {}",
		encoded(admin.UnblockSubject.Encode(&admin.UnblockSubjectRequest{Subject: "s"})):                                     `/v1/blocked-subjects/removal {"subject":"s"}`,
		encoded(admin.ListKMIPObjects.Encode(&admin.ListKMIPObjectsRequest{Name: new("a&b=c"), Group: new("false")})):        "/v1/kmip/objects?group=false&name=a%26b%3Dc",
		encoded(admin.RemoveMember.Encode(&admin.RemoveMemberRequest{MemberID: "../{force}?", Force: new(true)})):            "/v1/members/..%2F%7Bforce%7D%3F?force=true",
		encoded(admin.RotateKeyStore.Encode(&admin.RotateKeyStoreRequest{Name: "a", Finish: new(false), Cancel: new(true)})): "/v1/key-stores/a/credential?cancel=true",
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// A URL can carry only strings and booleans, and its variable must name a member that is always sent.
func TestRequestsInURLs(t *testing.T) {
	t.Parallel()
	variable := regexp.MustCompile(`\{(\w+)}`)
	for _, d := range admin.Operations {
		named := variable.FindStringSubmatch(d.Path)
		if named == nil && d.Method != http.MethodGet && d.Method != http.MethodDelete {
			continue
		}
		found := named == nil
		for _, field := range reflect.VisibleFields(d.Request) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			found = found || field.Tag.Get("json") == named[1]
			isText := field.Type == reflect.TypeFor[string]() || field.Type == reflect.TypeFor[*string]()
			if isText == d.IsBoolean(name) {
				t.Errorf("the member %s of %s is a %s", name, d.Name, field.Type)
			}
		}
		if !found {
			t.Errorf("the request of %s has no required member %s", d.Name, named[1])
		}
	}
}
