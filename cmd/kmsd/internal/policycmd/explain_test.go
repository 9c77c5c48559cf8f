package policycmd

import (
	"strings"
	"testing"
)

func TestParseContext(t *testing.T) {
	t.Parallel()
	got, err := parseContext([]string{"aws:TagKeys=a", "aws:tagkeys=b,c", "kms:EncryptionContext:k=x=y", "kms:ViaService="})
	if err != nil || len(got) != 3 || strings.Join(got["aws:TagKeys"], "|") != "a|b,c" || got["kms:EncryptionContext:k"][0] != "x=y" || got["kms:ViaService"][0] != "" {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := parseContext(nil); got != nil || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	for _, bad := range []string{"aws:SourceIp", "=x", ""} {
		if _, err := parseContext([]string{bad}); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}
