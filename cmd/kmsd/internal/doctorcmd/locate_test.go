package doctorcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestOnlyASelectedProfileReplacesTheMachine(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "config")
	if err := os.WriteFile(file, []byte("[profile kmsd]\nendpoint_url = https://kms.invalid\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "node.json"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CONFIG_FILE", file)
	for _, c := range []struct {
		profile, variable, flag, data, note string
		follows                             bool
	}{
		{"kmsd", "", "json", "absent", "kmsd doctor --endpoint=", true},
		{"", "", "json", "absent", "kmsd doctor --profile kmsd", false},
		{"", "https://dev.invalid", "json", "absent", `kmsd doctor --endpoint "$AWS_ENDPOINT_URL"`, false},
		{"kmsd", "", "endpoint", "absent", "", false},
		{"kmsd", "", "json", ".", "", false},
	} {
		t.Setenv("AWS_ENDPOINT_URL", c.variable)
		t.Setenv("AWS_PROFILE", c.profile)
		var printed strings.Builder
		p := cli.CurrentProcess()
		p.Stderr = &printed
		var command Doctor
		command.Config.Data = filepath.Join(dir, c.data)
		parsed := &kong.Context{Path: []*kong.Path{{Flag: &kong.Flag{Value: &kong.Value{Name: c.flag}}}}}
		err := command.followProfile(t.Context(), cli.NewStreams(p), parsed)
		if err != nil || command.HasEndpoint() != c.follows || !strings.Contains(printed.String(), c.note) {
			t.Errorf("%+v: got the endpoint %v, %q and %v", c, command.Endpoint, &printed, err)
		}
	}
}
