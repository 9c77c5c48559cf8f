//go:build slow

package adoption

import (
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// TestFormsOfOtherTools gives kmsd what OpenSSL, OpenSSH and the AWS CLI write. Where kmsd refuses a form,
// the scripts run the command in its message. They run in turn, because a busy node throttles concurrent imports.
func TestFormsOfOtherTools(t *testing.T) {
	t.Parallel()
	c := realcluster.Start(t, 1)
	for _, name := range []string{"private", "symmetric", "public", "signatures", "aws", "subjects", "profiles"} {
		t.Run(name, func(t *testing.T) {
			u := newUser(t, c, "us-"+name+"-1")
			dir, err := filepath.Abs("testdata/forms")
			u.check(err)
			u.setenv("FORMS=" + dir)
			u.run(0, `. "$FORMS/common.sh"; . "$FORMS/`+name+`.sh"; test ! -e failed`)
		})
	}
}
