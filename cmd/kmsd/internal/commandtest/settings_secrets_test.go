package commandtest

import (
	"bytes"
	"errors"
	"log/slog"
	"reflect"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/nodecmd"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func wantNoSecret(t *testing.T, what string, got result) {
	t.Helper()
	if strings.Contains(strings.ToLower(got.out+got.err), "planted") {
		t.Errorf("%s shows the secret: %+v", what, got)
	}
}

func TestConfigCheckHidesThePasswordOfTheProxy(t *testing.T) {
	t.Parallel()
	config := testtext.WriteFile(t, base+"oidc: {proxy: 'http://ann:planted@proxy.example.com:3128'}\n")
	for _, got := range []string{effectiveConfig(t, "--config", config), effectiveConfig(t, "--config", config, "--json")} {
		if strings.Contains(got, "planted") || !strings.Contains(got, "http://xxxxx@proxy.example.com:3128") {
			t.Errorf("got %s", got)
		}
	}
}

// Whichever setting gets a credential, config check neither prints it nor quotes it in an error.
func TestNoSettingEchoesCredentials(t *testing.T) {
	t.Parallel()
	const value = "https://ann:planted/planted@127.0.0.1:1"
	parsed, err := parse(t, "config", "check", "--config", testtext.WriteFile(t, base))
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range config.Settings() {
		command := parsed.Selected().Target.Interface().(nodecmd.ConfigCheck)
		switch field := reflect.ValueOf(&command.Config).Elem().FieldByIndex(s.Index).Addr().Interface().(type) {
		case *string:
			*field = value
		case *[]string:
			*field = []string{value}
		default:
			continue
		}
		var out bytes.Buffer
		std := cli.NewStreams(newMachine(t).process(&out, &out))
		err := command.Validate()
		if err == nil {
			err = command.Run(t.Context(), std)
		}
		if err != nil {
			std.PrintError(err)
		}
		wantNoSecret(t, s.Key, result{out: out.String()})
	}
}

func TestErrorsDoNotEchoCredentials(t *testing.T) {
	t.Parallel()
	const pem = "-----BEGIN PRIVATE KEY-----\nplanted\n-----END PRIVATE KEY-----\n"
	check := []string{"config", "check", "--config", testtext.WriteFile(t, base)}
	for _, args := range [][]string{
		append(check, "--data", "https://ann:planted@127.0.0.1:1"), // audit.dir is derived from it
		append(check, "--drain", "https://ann:planted@127.0.0.1:1"),
		append(check, "--audit-syslog", "ann:planted@127.0.0.1:1"),
		append(check, "--oidc-keys", "https://ann:planted planted@issuer.example.com"),
		append(check, "--seal", "pkcs11:object=a?module-path=/m.so;pin-value=planted"),
		append(check, "--tls-cert", testtext.WriteFile(t, ""), "--tls-key="+pem),
		append(check, "--hsm-clusters", oneHSM),
		append(check, "http://ann:planted@127.0.0.1:1"),
		{"config", "check", "--config", testtext.WriteFile(t, "oidc: {proxy:http://ann:planted@a}\n")},
		{"config", "check", "--config", testtext.WriteFile(t, "oidc: {proxy: http://ann:a,planted@a}\n")},
		{"status", "--endpoint", "https://ann:planted/@127.0.0.1:1"},
		{"backup", "verify", "file", "--recovery-identity", "AGE-SECRET-KEY-1PLANTEDPLANTEDPLANTED"},
	} {
		got := runCLI(t, args...)
		wantNoSecret(t, args[len(args)-1], got)
		if got.out+got.err == "" {
			t.Errorf("%q printed nothing", args)
		}
	}
}

// An unquoted password is parsed as YAML syntax if it starts with a special character.
func TestYAMLErrorsDoNotQuoteTheFile(t *testing.T) {
	t.Parallel()
	for _, password := range []string{
		"*planted", "|planted", ">planted", "&planted", "!planted", "@planted", "`planted", "[planted", "{planted", `"planted\q"`,
		"!!bool planted", "planted: x", "{planted: 1, planted: 2}", "a\n%YAML planted\n---", "'planted",
	} {
		modules := testtext.WriteFile(t, strings.Replace(oneHSM, "'planted-word'", password, 1))
		_, err := (&config.HSM{Clusters: modules}).Read(t.Context(), slog.New(slog.DiscardHandler))
		if err == nil || !strings.Contains(err.Error(), modules) || strings.Contains(err.Error(), "lanted") {
			t.Errorf("%s: got %v", password, err)
		}
	}
	wantNoSecret(t, "another file", runCLI(t, "config", "set", "xks.routes="+testtext.WriteFile(t, "a: *planted\n")))
}

func TestLogHidesCredentials(t *testing.T) {
	t.Parallel()
	const url = "http://ann:planted@proxy.example.com"
	for _, format := range []string{"text", "json"} {
		var log bytes.Buffer
		(&config.Log{Level: "info", Format: format}).Logger(&log).With("store", url).Warn(url, "err", errors.New("dialing "+url))
		if got := log.String(); strings.Contains(got, "planted") || strings.Count(got, "http://xxxxx@proxy.example.com") != 3 {
			t.Errorf("got %s", got)
		}
	}
}
