package kmsclient

import (
	"os"
	"path/filepath"
	"testing"
)

func TestQuotedProfileIsRefusedOnlyIfItsSettingsMatter(t *testing.T) {
	for _, c := range []struct {
		settings, variable string
		refused            bool
	}{
		{"output = json", "", false},
		{"region = us-east-1", "", false},
		{"region = eu-north-1", "", true},
		{"region = eu-north-1", "AWS_REGION", false},
		{"endpoint_url = https://kms.example.com", "", true},
		{"endpoint_url = https://kms.example.com", "AWS_ENDPOINT_URL", false},
		{"role_arn = a\ncredential_source = Environment", "", true},
		{"role_arn = a\nsource_profile = gone", "", true},
	} {
		path := filepath.Join(t.TempDir(), "config")
		if err := os.WriteFile(path, []byte("[profile 'my work']\n"+c.settings+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		env := map[string]string{"AWS_CONFIG_FILE": path, "AWS_SHARED_CREDENTIALS_FILE": path + ".absent", c.variable: "set"}
		err := checkProfileWithSpaces(t.Context(), Options{Profile: "my work", Getenv: func(name string) string { return env[name] }})
		if (err != nil) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
