package kmipapi_test

import (
	"encoding/json"
	"testing"

	"github.com/kmsd/kmsd/service/kmipapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestDeletionOfAnObjectsKeyIsAnnounced(t *testing.T) {
	t.Parallel()
	k := start(t)
	c := k.client("db")
	id := c.create()
	k.Service = k.NewService() // as after a crash, the key's use is not on record
	k.handler = kmipapi.NewHandler(k.Service, k.Now)
	k.Must(t, "ScheduleKeyDeletion", testkit.JSON{"KeyId": k.key})
	wantRefused := func(want bool) {
		t.Helper()
		var out admin.GetDeadlinesResponse
		err := json.Unmarshal(k.Admin(t, testkit.Root, "GetKeyDeadlines", "{}").Raw, &out)
		if err != nil || len(out.Deadlines) != 1 {
			t.Fatalf("got %+v, %v, want one deadline", out, err)
		}
		k.same("refused", !out.Deadlines[0].LastRefused.IsZero(), want)
	}
	c.locate()
	wantRefused(false)
	c.send(c.message(get(id)))
	wantRefused(true)
}
