package inventory_test

import (
	"testing"

	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
)

// A marker is either rejected, or describes a cursor that survives another round trip.
func FuzzMarker(f *testing.F) {
	const binding = "0011223344556677"
	valid := pagetoken.Encode(binding + "/a/b/c/7/x/y")
	if _, err := inventory.ParseMarker(&valid, binding); err != nil {
		f.Fatal(err)
	}
	f.Add(valid)
	f.Add("x")
	f.Fuzz(func(t *testing.T, marker string) {
		first, err := inventory.ParseMarker(&marker, binding)
		if err != nil {
			return
		}
		if again, err := inventory.ParseMarker(new(first.Marker(binding)), binding); err != nil || again != first {
			t.Errorf("%+v became %+v, %v", first, again, err)
		}
	})
}
