package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/test/sweep"
)

func TestSecretGetEnv(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const value = `{"A":"plain","B":"$2b$$ #x","C":"it's \"${A}\"\r\n\\\u001b","D":""}`
		s.line(0, value, "secret put db")
		text := s.line(0, "", "secret get db --env", `^A=plain\nB='\$2b\$\$ #x'\n`).out
		for _, flag := range []string{"", "--expand", "--no-expand"} {
			s.line(0, text, "secret put db --env-file - "+flag, "already has this value")
		}
		s.line(2, "", "secret get db --env --json")
		s.line(2, "", "secret get db --env --field A")
		for _, value := range []string{
			"hunter2", "{}", `{"A":1}`, `{"A": null}`, `{"A":["hunter2"]}`, `{"A=hunter2":1}`, `{"A":"hunter2\u0000"}`, `{"A":"\ud800"}`, `{"A":"","A":""}`,
		} {
			s.line(0, value, "secret put db")
			if got := s.line(1, "", "secret get db --env", "leave out --env"); got.out != "" || strings.Contains(got.err, "hunter2") {
				t.Errorf("%s: got %+v", value, got)
			}
		}
		s.line(0, "{\n  \"A\" : \"1\"\n}\n", "secret put db")
		s.line(0, "", "secret get db --env", "^A=1\n$")
	})
}

func TestSecretPutWarnsOfDoubledDollars(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const line = "HASH=$$2b$$10$$rye"
		s.line(0, line, "secret put db --env-file -", `warning: .*line 1: .*\$\$\n.*--expand`)
		s.wantSecret("db", `{"HASH":"$$2b$$10$$rye"}`)
		s.line(0, line, "secret put db --env-file - --expand", storedSilently)
		s.wantSecret("db", `{"HASH":"$2b$10$rye"}`)
		s.line(0, line, "secret put db --env-file - --no-expand", storedSilently)
	})
}
