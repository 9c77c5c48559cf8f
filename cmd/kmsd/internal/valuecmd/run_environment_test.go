package valuecmd

import (
	"maps"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/valuecmd/internal/envfile"
	"github.com/kmsd/kmsd/test/kit/manual"
)

// What the parser accepts comes back unchanged from the stored secret.
func FuzzEnvFile(f *testing.F) {
	f.Add([]byte("A=1\nB=\"<x>\\n\""))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = stored{data: data}.fields()
		if file, err := envfile.Parse(data, envfile.Options{}); err == nil {
			want := file.Values
			if got, err := (stored{data: encodeFields(want)}).fields(); !maps.Equal(got, want) {
				t.Errorf("got %q, %v, want %q", got, err, want)
			}
		}
	})
}

func TestReservedNamesAreDocumented(t *testing.T) {
	t.Parallel()
	page := manual.Read(t, manual.Values)
	for _, pattern := range reservedNames {
		if !strings.Contains(page, "`"+pattern+"`") {
			t.Errorf("the manual lacks %s", pattern)
		}
	}
}

func TestHarmlessSettingsAreNotReserved(t *testing.T) {
	t.Parallel()
	for entries, want := range map[string]bool{
		"LD_SDK_KEY=x ld_client_id=x LD_TOKEN=x GEM_HOST_API_KEY=x GIT_SSH_KEY=x HTTP_PROXY= all_proxy=":     false,
		"LD_PRELOAD= LD_KEY_PATH=x GIT_SSH_COMMAND=x HTTP_PROXY=x PATH= AWS_CONTAINER_AUTHORIZATION_TOKEN=x": true,
		"DOCKER_HOST=x CONTAINER_HOST=x":     true,
		"DOCKER_PASSWORD=x CONTAINER_NAME=x": false,
	} {
		for entry := range strings.FieldsSeq(entries) {
			name, value, _ := strings.Cut(entry, "=")
			if got := unixRules.isReserved(name, value); got != want {
				t.Errorf("%s: reserved is %t", entry, got)
			}
		}
	}
}
