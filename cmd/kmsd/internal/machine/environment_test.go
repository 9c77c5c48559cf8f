package machine

import (
	"os"
	"path/filepath"
	"testing"
)

func TestProgramsDoNotGetTheServicesVariables(t *testing.T) {
	t.Setenv("SEAL_SECRET", "")
	host, config := NewHost(os.Getenv("PATH")), filepath.Join(t.TempDir(), "kmsd.yaml")
	if err := os.WriteFile(EnvironmentFile(config), []byte("# a=b\nSEAL_SECRET=\"secret\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := LoadEnvironment(config); err != nil || os.Getenv("SEAL_SECRET") != "secret" {
		t.Fatalf("the variable is %q, %v", os.Getenv("SEAL_SECRET"), err)
	}
	if out, err := host.run(t.Context(), nil, "sh", "-c", "printf %s $SEAL_SECRET"); err != nil || len(out) > 0 {
		t.Errorf("a program sees %q, %v", out, err)
	}
}
