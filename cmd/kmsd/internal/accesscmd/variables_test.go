package accesscmd

import (
	"os/exec"
	"testing"
)

func TestExportsSurviveTheShell(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"", "a+b/c", "it's", "$(echo x) `echo y` $HOME", "a\nb", "~", `a\ "b";*`} {
		out, err := exec.Command("sh", "-c", exports(map[string]string{"V": value})+`printf %s "$V"`).Output()
		if err != nil || string(out) != value {
			t.Errorf("%q became %q, %v", value, out, err)
		}
	}
}
