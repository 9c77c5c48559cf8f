package accesscmd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

func TestReportSaysWhichAddressesItLacks(t *testing.T) {
	t.Parallel()
	type page = admin.GetDepartureReportResponse
	var uses []admin.AddressUsed
	for i := range int64(101) {
		uses = append(uses, admin.AddressUsed{Address: fmt.Sprint("192.0.2.", i), FirstUse: time.Unix(i, 0), LastUse: time.Unix(i, 0)})
	}
	for _, tt := range []struct {
		second page
		count  int
		note   string
	}{
		{page{Addresses: []admin.AddressUsed{}}, 51, ""},
		{page{Addresses: uses[1:60]}, 100, ""},
		{page{Addresses: uses[:60]}, 100, "Only 100"},
		{page{Addresses: uses[1:], MoreAddresses: true}, 100, "Only 100"},
	} {
		var d departure
		d.mergeAddresses([]page{{Addresses: uses[50:]}, tt.second})
		notes := strings.Join(d.NotChecked, "")
		if len(d.Addresses) != tt.count || d.Addresses[0] != uses[100] || !strings.Contains(notes, tt.note) || (notes == "") != (tt.note == "") {
			t.Errorf("got %d addresses from %v and %q, want %d and %q", len(d.Addresses), d.Addresses[0], notes, tt.count, tt.note)
		}
	}
}
