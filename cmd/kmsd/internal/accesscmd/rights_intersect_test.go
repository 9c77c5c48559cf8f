package accesscmd

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/apis/rights"
)

func TestIntersectKeepsWhatBothSidesGive(t *testing.T) {
	parse := func(text string) rights.Set {
		r := rights.None()
		lists := map[string]*[]string{
			"keys": &r.KeyPrefixes, "create": &r.CreateKeys, "secret": &r.Secrets, "write-secret": &r.WriteSecrets,
			"path": &r.Paths, "parameter": &r.ReadParameters, "write-parameter": &r.WriteParameters,
		}
		for field := range strings.FieldsSeq(text) {
			kind, entry, _ := strings.Cut(field, "=")
			*lists[kind] = append(*lists[kind], entry)
		}
		return r
	}
	// Each row must hold with either side as the held one.
	for _, c := range []struct{ one, other, want string }{
		{"keys=a/b/* keys=c/*", "keys=a/*", "keys=a/b/*"},
		{"create=a/b/*", "create=a/* keys=a/*", "create=a/b/*"},
		{"secret=b/x-?????? secret=bb/x-??????", "secret=b/*", "secret=b/x-??????"},
		{"secret=x-AbCdEf secret=x-y-AbCdEf", "secret=x-??????", "secret=x-AbCdEf"},
		{"secret=a/*", "write-secret=a/*", "secret=a/*"},
		{"secret=a/*", "write-secret=a/b/*", "secret=a/b/*"},
		{"secret=a/b/*", "write-secret=a/*", "secret=a/b/*"},
		{"write-secret=a/b/*", "write-secret=a/*", "write-secret=a/b/*"},
		{"secret=a/* write-secret=a/b/*", "write-secret=a/*", "secret=a/* write-secret=a/b/*"},
		{"parameter=/a/x parameter=/a", "parameter=/a/*", "parameter=/a/x"},
		{"parameter=/a/*", "write-parameter=/a/*", "parameter=/a/*"},
		{"parameter=/a/*", "write-parameter=/a/x", "parameter=/a/x"},
		{"write-parameter=/a/x", "write-parameter=/a/*", "write-parameter=/a/x"},
		{"path=/a/b path=/ab", "path=/a", "path=/a/b"},
		{"path=/a/b", "write-parameter=/a/*", "path=/a/b"},
		{"path=/a", "parameter=/a/*", "parameter=/a/*"},
		{"path=/a", "write-parameter=/a", "parameter=/a"},
	} {
		want := parse(c.want).Policy().String()
		for _, sides := range [][2]string{{c.one, c.other}, {c.other, c.one}} {
			wanted, held := parse(sides[0]), parse(sides[1])
			for run := range 2 { // a repeated line changes nothing
				held = new(session).intersect(t.Context(), wanted, held)
				if got := held.Policy().String(); got != want {
					t.Errorf("%q in run %d: got %+v, want %s", sides, run, held, c.want)
				}
			}
		}
	}
}
