package valuecmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// environmentUnder returns the warnings, variables and error of a start on a system. A stored entry that begins with
// "!" is from --env.
func environmentUnder(t *testing.T, system, inherited, stored string) string {
	var warnings strings.Builder
	std := cli.NewStreams(cli.Process{
		Stderr:  &warnings,
		Environ: func() []string { return strings.Fields(inherited) },
		Getenv:  func(string) string { return "" },
		LoadAWSConfig: func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) {
			return aws.Config{}, nil
		},
	})
	var run Run
	run.Endpoint = []string{"http://127.0.0.1:1"} // it is never called
	client, err := run.Connect(t.Context(), std)
	if err != nil {
		t.Fatal(err)
	}
	var variables []variable
	for entry := range strings.FieldsSeq(stored) {
		entry, explicit := strings.CutPrefix(entry, "!")
		name, value, _ := strings.Cut(entry, "=")
		variables = append(variables, variable{name: name, value: value, source: "secret:s", explicit: explicit})
	}
	env, _, err := run.environment(t.Context(), std, client, rulesOf(system), variables)
	return fmt.Sprint(warnings.String(), env, err)
}

func TestOnlyWindowsIgnoresCase(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ inherited, stored, onlyWindows, onlyLinux string }{
		{"", "comspec=x", "would set comspec", "comspec=x"},
		{"", "Temp=x", "would set Temp", "Temp=x"},
		{"", "db=1 DB=2", "DB is set twice, by secret:s and by secret:s, because Windows does not tell it from db", "db=1"},
		{"", "!db=1 !DB=2", "DB is set twice", "db=1"},
		{"", "db=1 !Db=2", "Db=2]", "db=1"},
		{"Db=1", "db=2", "db is already set", "db=2"},
		{"Path=1", "!PATH=2", "PATH=2]", "Path=1"},
		{"Aws_Secret_Access_Key=1", "", "null]", "Key=1"},
		{"aws_profile=admin", "", "null]", "admin"},
		{"aws_config_file=mine", "", "null]", "mine"},
		{"", "aws_secret_access_key=1", "pass --own-aws", ""},
		{"", "A=\xff", "binary or too long", "A=\xff"},
		{"", "A=" + strings.Repeat("x", 32<<10), "needs Linux or WSL", "A=xx"},
	} {
		windows := environmentUnder(t, "windows", tt.inherited, tt.stored)
		linux := environmentUnder(t, "linux", tt.inherited, tt.stored)
		if !strings.Contains(windows, tt.onlyWindows) || strings.Contains(linux, tt.onlyWindows) {
			t.Errorf("want %q only on Windows, got %.200q there and %.200q on Linux", tt.onlyWindows, windows, linux)
		}
		if tt.onlyLinux != "" && (!strings.Contains(linux, tt.onlyLinux) || strings.Contains(windows, tt.onlyLinux)) {
			t.Errorf("want %q only on Linux, got %.200q there and %.200q on Windows", tt.onlyLinux, linux, windows)
		}
	}
}

func TestEmptyInheritedVariablesCountAsUnset(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		inherited, stored, want string
		warns                   bool
	}{
		{"DB_PASSWORD=", "DB_PASSWORD=stored", "DB_PASSWORD=stored", false},
		{"TRUST_PROXY=", "TRUST_PROXY=1", "TRUST_PROXY=1", false},
		{"OTHER=", "DB_PASSWORD=stored", "OTHER=", false},
		{"DB_HOST=localhost", "DB_HOST=production", "DB_HOST=localhost", true},
		{"no_proxy=", "no_proxy=*", "no_proxy=", true},
		{"HTTPS_PROXY=mine", "https_proxy=", "HTTPS_PROXY=mine", true},
	} {
		for _, system := range []string{"linux", "windows"} {
			got := environmentUnder(t, system, tt.inherited, tt.stored)
			_, env, _ := strings.Cut(got, "[")
			env, _, _ = strings.Cut(env, "]")
			if !slices.Contains(strings.Fields(env), tt.want) || strings.Contains(got, "already set") != tt.warns {
				t.Errorf("%+v on %s: got %s", tt, system, got)
			}
		}
	}
}

func TestWindowsKeepsSpellingsAndDrives(t *testing.T) {
	t.Parallel()
	got := environmentUnder(t, "windows", `=C:=C:\a =D:=D:\b windir=C:\Windows`, "Db=1")
	if !strings.HasPrefix(got, `[=C:=C:\a =D:=D:\b `) || !strings.Contains(got, ` Db=1 windir=C:\Windows]`) {
		t.Errorf("got %s", got)
	}
}
