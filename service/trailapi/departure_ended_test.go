package trailapi_test

import (
	"encoding/json"
	"testing"

	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestAccessHasNotEndedIfAnEarlierReleaseHasSearchedAPage(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	ann, id := s.NewUser(t, testkit.Account, "ann")
	s.Raw(t, testkit.Root, "iam", "DeleteAccessKey", "UserName=ann&AccessKeyId="+ann.AccessKey)
	if a := s.Raw(t, testkit.Root, "iam", "DeleteUser", "UserName=ann"); a.Refusal != nil {
		t.Fatal(a.Refusal)
	}
	markers := pagetoken.For("GetDepartureReport", testkit.Account, admin.PersonFilter{User: &id})
	now := s.Now().Unix()
	for _, c := range []struct {
		name     string
		position testkit.JSON
		ended    bool
	}{
		{"the first page of leftovers", testkit.JSON{"Part": 1}, true},
		{"after a page without a way back", testkit.JSON{"Part": 1, "To": now, "NoWayBack": true}, true},
		{"after a page with a way back", testkit.JSON{"Part": 1, "To": now}, false},
	} {
		body, _ := json.Marshal(testkit.JSON{"user": id, "marker": markers.Marshal(c.position)})
		a := s.Raw(t, testkit.Root, admin.ServiceName, "GetDepartureReport", string(body))
		var page admin.GetDepartureReportResponse
		if err := json.Unmarshal(a.Raw, &page); err != nil || a.Refusal != nil {
			t.Fatal(c.name, err, a.Refusal)
		}
		if page.Ended.IsZero() == c.ended {
			t.Errorf("%s: the access has ended at %v", c.name, page.Ended)
		}
	}
}
