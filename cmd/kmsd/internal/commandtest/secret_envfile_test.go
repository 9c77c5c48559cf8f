package commandtest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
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
			"hunter2", "{}", `{"A":{}}`, `{"A": null}`, `{"A":["hunter2"]}`, `{"A=hunter2":1}`, `{"A":"hunter2\u0000"}`, `{"A":"\ud800"}`, `{"A":"","A":""}`,
		} {
			s.line(0, value, "secret put db --replace")
			if got := s.line(1, "", "secret get db --env", "leave out --env"); got.out != "" || strings.Contains(got.err, "hunter2") {
				t.Errorf("%s: got %+v", value, got)
			}
		}
		s.line(0, "{\n  \"A\" : \"1\"\n}\n", "secret put db --replace")
		s.line(0, "", "secret get db --env", "^A=1\n$")
	})
}

func TestSecretGetEnvWarnsOfWhatOthersMisread(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, c := range []struct{ value, file, warning string }{
			{`{"URL":"db?ssl=1","HASH":"$2b$x","NAME":"it's","PEM":"a\nb"}`, "HASH='$2b$x'\nNAME=\"it's\"\nPEM='a\nb'\nURL='db?ssl=1'\n", `^$`},
			{`{"A":"it's-$5","B":"x","C":"${B}"}`, "A=\"it's-\\$5\"\nB=x\nC='${B}'\n", `^kmsd: warning: .* misread the fields "A", "C", .*\n.*kmsd run\n$`},
			{`{"port":5432,"rate":-1.50e+3,"tls":true,"user":"1"}`, "port=5432\nrate=-1.50e+3\ntls=true\nuser=1\n", `^kmsd: warning: .*"port", "rate", "tls" into text.\n.*\n$`},
		} {
			s.line(0, c.value, "secret put db --replace")
			if got := s.line(0, "", "secret get db --env"); got.out != c.file || !regexp.MustCompile(c.warning).MatchString(got.err) {
				t.Errorf("%s: got %+v", c.value, got)
			}
		}
	})
}

func TestSecretPutWarnsOfDoubledDollars(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const line = "HASH=$$2b$$10$$rye"
		s.line(0, line, "secret put db --env-file -", `warning: .*line 1: .*\$\$\n.*--expand`)
		s.wantSecret("db", `{"HASH":"$$2b$$10$$rye"}`)
		s.line(0, line, "secret put expanded --env-file - --expand", storedSilently)
		s.wantSecret("expanded", `{"HASH":"$2b$10$rye"}`)
		s.line(0, line, "secret put kept --env-file - --no-expand", storedSilently)
	})
}

func TestSecretPutNeedsADecisionAboutOwnReferences(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const file = "HOST=db\nURL=postgres://${HOST}/x"
		for _, text := range []string{file, "HOST=db\nURL=\"$HOST\"", "A=1\nURL=${B:-${HOST}}\nHOST=db"} {
			s.wantAbsent(s.line(2, text, "secret put db --env-file -", `line 2: nothing was stored.*\n.*--expand .*--no-expand`), "HOST")
		}
		s.line(3, "", "secret get db", "ResourceNotFound")
		s.line(0, file, "secret put db --env-file - --expand", storedSilently)
		s.wantSecret("db", `{"HOST":"db","URL":"postgres://db/x"}`)
		s.line(0, file, "secret put kept --env-file - --no-expand", storedSilently)
		s.wantSecret("kept", `{"HOST":"db","URL":"postgres://${HOST}/x"}`)
		s.line(0, "A=pa$word\nB='${A}'\nC=\"\\$A\"\nD=$$A", "secret put passwords --env-file -")
		s.wantSecret("passwords", `{"A":"pa$word","B":"${A}","C":"$A","D":"$$A"}`)
	})
}

func TestRunGivesThePlaceOfAMistakeInJSON(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "{\n\"A\": hunter2}", "secret put db")
		for _, line := range []string{"run --secret db -- true", "run --env A=secret:db#A -- true", "secret get db --env"} {
			s.wantAbsent(s.line(1, "", line, "not a JSON object.*near line 2, column 6"), "hunter2")
		}
	})
}
