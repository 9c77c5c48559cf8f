package awss3

import (
	"crypto/fips140"
	"os"
	"os/exec"
	"testing"
)

func TestETagsFailWhereMD5IsForbidden(t *testing.T) {
	t.Parallel()
	if !fips140.Enforced() {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = []string{"GODEBUG=fips140=only"}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	} else if acknowledged(nil, new(""), nil) == nil {
		t.Error("the upload is confirmed")
	}
}
