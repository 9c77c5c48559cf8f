package inventory

import "testing"

// A marker is either rejected, or describes a cursor that survives another round trip.
func FuzzMarker(f *testing.F) {
	const binding = "0011223344556677"
	f.Add((&cursor{from: "a", to: "b", last: position{value{"x/y", 7}, "c"}}).marker(binding))
	f.Add("x")
	f.Fuzz(func(t *testing.T, marker string) {
		first, err := parseMarker(&marker, binding)
		if err != nil {
			return
		}
		if again, err := parseMarker(new(first.marker(binding)), binding); err != nil || again != first {
			t.Errorf("%+v became %+v, %v", first, again, err)
		}
	})
}
