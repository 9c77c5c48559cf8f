package server

import "testing"

func FuzzReceipt(f *testing.F) {
	f.Add("1f:7:1700000000000:cluster")
	f.Add("1f:0:-1:cluster and more")
	f.Fuzz(func(t *testing.T, text string) {
		r, ok := parseReceipt(text)
		if ok && (r.String() != text || r.position.Index == 0 || r.made <= 0 || r.clusterID == "") {
			t.Errorf("%q is accepted as %s", text, r)
		}
	})
}
