package settings_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// read returns the settings of a file and flags. It sees no environment variables.
func read(t *testing.T, file string, flags ...string) (*config.Config, error) {
	t.Helper()
	var tree struct {
		Read struct {
			cli.ConfigFile
			Config config.Config `embed:""`
		} `cmd:""`
	}
	parser, err := kong.New(&tree, settings.FlagSources(func(string) (string, bool) { return "", false })...)
	if err != nil {
		t.Fatal(err)
	}
	if file != "" {
		flags = append(flags, "--config", testtext.WriteFile(t, file))
	}
	_, err = parser.Parse(append([]string{"read"}, flags...))
	return &tree.Read.Config, err
}

func valueOf(c *config.Config, key string) any {
	all := config.Settings()
	i := slices.IndexFunc(all, func(s config.Setting) bool { return s.Key == key })
	return reflect.ValueOf(c).Elem().FieldByIndex(all[i].Index).Interface()
}

func TestCommasSeparateEveryList(t *testing.T) {
	t.Parallel()
	for _, s := range config.Settings() {
		if s.Type.Kind() != reflect.Slice {
			continue
		}
		for text, want := range map[string][]string{
			`a`: {"a"}, `a,b`: {"a", "b"}, `"a,b"`: {"a", "b"}, `a\,b,c`: {"a,b", "c"}, `[a, b]`: {"a", "b"}, `["a, b"]`: {"a, b"}, `[]`: {},
			`a , b, `: {"a", "b"}, `a \, b, c`: {"a , b", "c"}, `" a, b "`: {" a", "b "}, `" a"`: {" a"}, `[" a ", b]`: {" a ", "b"},
		} {
			c, err := settings.FromFile(testtext.WriteFile(t, s.Key+": "+text))
			if got := valueOf(c, s.Key).([]string); err != nil || !slices.Equal(got, want) || len(c.FileWarnings()) > 0 {
				t.Errorf("%s: %s: got %q, %v and the warnings %q, want %q", s.Key, text, got, err, c.FileWarnings(), want)
			}
		}
	}
}

func TestFileWarnings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		file, key string
		value     any
		warning   string
	}{
		{"name: 010", "name", "8", "name in the configuration file is read as 8, not as it is written: put it in quotes"},
		{"name: '010'", "name", "010", ""},
		{"name: !!str 010", "name", "8", "is read as 8"},
		{"name: 1.10", "name", "1.1", "is read as 1.1"},
		{"name: True", "name", "true", "is read as true"},
		{"name: no", "name", "no", ""},
		{"name: 2027-01-04", "name", "2027-01-04", ""},
		{"name: a,b", "name", "a,b", ""},
		{"console:\n  client: 000000000017", "console.client", "15", "console.client in the configuration file is read as 15"},
		{"---\napi.memory: &a 0x10\nname: *a\n---\n", "name", "16", "name in the configuration file is read as 16"},
		{"api: {<<: {name: [a, 1_000]}}", "api.name", []string{"a", "1000"}, "api.name in the configuration file is read as 1000"},
		{"api: {memory: 0640}", "api.memory", 416, ""},
		{"api: {memory: 1.0e3}", "api.memory", 1000, "is read as 1000, although --api-memory would refuse it: write 1000"},
		{"api: {fast-path: FALSE}", "api.fast-path", false, ""},
		{"api: {name: ''}", "api.name", []string{""}, "has an empty element"},
		{"log.level: warn\nlog: {level: debug}", "log.level", "warn", "log.level is in the configuration file twice"},
		{"name: a\n---\nname: b", "name", "a", "only the first is read"},
	} {
		got, err := read(t, c.file)
		if err != nil || !reflect.DeepEqual(valueOf(got, c.key), c.value) {
			t.Errorf("%q: got %#v, %v, want %#v", c.file, valueOf(got, c.key), err, c.value)
		}
		warnings := strings.Join(got.FileWarnings(), "\n")
		if len(got.FileWarnings()) != min(len(c.warning), 1) || !strings.Contains(warnings, c.warning) {
			t.Errorf("%q: got the warnings %q, want %q", c.file, warnings, c.warning)
		}
	}
	if got, err := read(t, "name: 010", "--name=a"); err != nil || len(got.FileWarnings()) > 0 {
		t.Errorf("with a flag: got %v and the warnings %q", err, got.FileWarnings())
	}
}

func TestRefusalsNameTheirCause(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"name: ~":                           "YAML reads it as no value",
		"name: [a]":                         "YAML reads it as a list",
		"usage: {prices: {keyMonth: 1}}":    "YAML reads it as a mapping",
		"name: !!binary YQ==":               "remove its YAML tag",
		"console: {origins: ['']}\nname: a": "has an empty element",
	} {
		c, err := read(t, file, "--seal=file:/seal.key", "--cluster-advertise=a:1")
		if err == nil {
			err = c.Finalize()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", file, err, want)
		}
	}
}

// Of the texts that the file accepts for a setting, exactly those have a warning that its flag reads differently.
func TestEverySettingIsReadAsItsFlagOrWarnedOf(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const common = 4 // the other texts are tried with one setting of each type
	all := strings.Fields(`010 1.0 True 0.0 0 00 1 0x1 0640 08 0x10 0o17 0b11 +5 -0 1e3 1.0e3 1_000 1__0 1.10 .5 1. .inf .NaN 1:30 true FALSE
		yes no on off ~ null 2027-01-04 2027-01-04T10:00:00Z 012345670123 012345678901 123456789012 99999999999999999999 5s a,b 1,000`)
	tried := map[reflect.Type]bool{}
	for _, s := range config.Settings() {
		texts := all
		if tried[s.Type] {
			texts = all[:common]
		}
		tried[s.Type] = true
		for _, text := range texts {
			file, err := read(t, s.Key+": "+text)
			if err != nil {
				continue
			}
			flag, err := read(t, "", "--"+s.Flag+"="+text)
			differs := err != nil || !reflect.DeepEqual(valueOf(file, s.Key), valueOf(flag, s.Key))
			warnings := file.FileWarnings()
			if warned := len(warnings) == 1 && strings.HasPrefix(warnings[0], s.Key+" "); warned != differs {
				t.Errorf("%s: %s: the file gives %#v with the warnings %q, and the flag %#v, %v",
					s.Key, text, valueOf(file, s.Key), warnings, valueOf(flag, s.Key), err)
			}
		}
	}
}
