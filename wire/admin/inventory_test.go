package admin_test

import (
	"reflect"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

// A decoded request is within its limits, and a rejected one is cleared.
func FuzzDecodeInventory(f *testing.F) {
	f.Add([]byte(`{"search":"a","states":["Enabled"],"tags":["a=b"],"sort":"alias","limit":1000,"unusedSince":1}`))
	f.Add([]byte(`{"keyId":"a","since":1,"until":2,"interval":"day"}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var list admin.ListKeyInventoryRequest
		err := admin.Decode(body, &list)
		if err != nil && !reflect.ValueOf(list).IsZero() || len(list.Tags) > 10 || list.Limit != nil && (*list.Limit < 1 || *list.Limit > 1000) {
			t.Errorf("got %+v, %v", list, err)
		}
		var activity admin.GetKeyActivityRequest
		if err := admin.Decode(body, &activity); (err != nil) != (activity == admin.GetKeyActivityRequest{}) {
			t.Errorf("got %+v, %v", activity, err)
		}
	})
}
