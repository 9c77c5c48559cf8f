package sweep_test

import (
	"flag"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

type skipRecorder struct {
	testing.TB
	skipped bool
}

func (r *skipRecorder) Skip(...any) { r.skipped = true }

func TestOnlyAPlainRunIsLimited(t *testing.T) {
	defer flag.Set("test.run", flag.Lookup("test.run").Value.String())
	for _, c := range []struct {
		all, full, run string
		skipped        bool
	}{
		{skipped: true},
		{all: "1"},
		{full: "1"},
		{run: "Other"},
	} {
		t.Setenv("KMSD_TEST_ALL", c.all)
		t.Setenv("KMSD_TEST_FULL", c.full)
		flag.Set("test.run", c.run)
		test := &skipRecorder{TB: t}
		sweep.Long(test)
		if test.skipped != c.skipped {
			t.Errorf("%+v: skipped is %t", c, test.skipped)
		}
	}
}
