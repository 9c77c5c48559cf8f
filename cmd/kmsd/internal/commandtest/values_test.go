package commandtest

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestSecretCommands(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, value := range []string{" a\r\n", "\ufeff\x00\x1b[2J\u009b\u202e<", "\xff\xfe", strings.Repeat("é", 32768)} {
			warned := strings.Contains(s.line(0, value, "secret put bytes --file -").err, "byte-order mark")
			if want := strings.HasPrefix(value, "\ufeff") || value == "\xff\xfe"; warned != want {
				t.Errorf("%.50q: the warning about a byte-order mark is %t, want %t", value, warned, want)
			}
			var decoded struct {
				Value       string
				ValueBase64 []byte
			}
			err := json.Unmarshal([]byte(s.line(0, "", "secret get bytes --json").out), &decoded)
			if got := s.line(0, "", "secret get bytes").out; got != value || decoded.Value+string(decoded.ValueBase64) != value {
				t.Errorf("%.50q came back as %.50q and %.50q, %v", value, got, decoded, err)
			}
		}
		s.line(0, "LD_PRELOAD=x", "secret put loader --env-file -", "warning: .*LD_PRELOAD")
		s.line(2, "\n", "secret put a", "empty")
		s.line(2, strings.Repeat("x", 65537), "secret put a", "limit")
		s.line(2, "x", "secret put a --key=", "empty")
		for _, line := range []string{"secret put a hunter2", "secret put a --value=hunter2", "parameter put a hunter2", "run --env A=hunter2 -- true"} {
			if got := s.line(2, "x", line); strings.Contains(got.err, "hunter2") {
				t.Errorf("%s shows the value: %s", line, got.err)
			}
		}
		s.line(0, "A=1\nB=", "secret put shop/env --env-file -")
		s.line(0, "A=1\nB=", "secret put shop/env --env-file - --key shop", "Stored")
		s.line(0, "A=2", "secret put shop/env --env-file - --replace", "Stored")
		s.line(0, "A=2", "secret put shop/env --env-file - --key shop", "already")
		s.line(0, "", "secret list shop/", `^NAME.*\nshop/env +alias/shop .*-\n$`)
		s.line(0, "", "secret history shop/env", `^VERSION +CREATED +LABELS +AUTHOR\n.*AWSCURRENT +root user\n.*AWSPREVIOUS +root user\n.*- +root user\n$`)
		s.line(0, "", "secret history shop/env --json", `"kmsdAuthor": "root user"`)
		s.line(1, "", "secret get shop/env --field B", "no field")
		for _, code := range []int{0, 1} { // the second changes nothing
			s.line(code, "", "secret rollback shop/env")
			s.line(0, "", "secret get shop/env --field A", "^1$")
		}
		s.line(0, "", "secret rollback shop/env --to AWSPREVIOUS")
		s.line(2, "", "secret delete shop/env")
		s.line(0, "yes", "secret delete shop/env", "destroyed at 2000-01-31")
		s.line(0, "", "secret delete shop/env --yes", "already deleted")
		s.line(3, "", "secret get shop/env", "undelete")
		s.line(3, "x", "secret put shop/env")
		s.line(0, "", "secret undelete shop/env")
		s.line(0, "", "secret get shop/env --field A", "^2$")
	})
}

func TestPutWarnsOfFinalWhiteSpace(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, line := range []string{"secret put a", "secret put b --field A", "parameter put c"} {
			for _, end := range []string{" ", "\t", "\n\n", "\u00a0", "\u200b"} {
				s.line(0, "rye"+end, line, "warning: the value ends with white space")
			}
			s.line(0, "two\nlines\n", line, storedSilently)
		}
	})
}

func TestPutNeedsADecisionAboutAPipedNewline(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for put, get := range map[string]string{
			"secret put a": "secret get a", "secret put b --field A": "secret get b --field A", "parameter put c": "parameter get c",
		} {
			refused := func(input string) {
				t.Helper()
				s.wantAbsent(s.line(2, input, put, `nothing was stored.*final newline.*\n.*--trim-newline .*--file - `), "rye")
			}
			stores := func(input, flags, want string) {
				t.Helper()
				if got := s.line(0, input, put+flags); strings.Contains(got.err, "warning") {
					t.Errorf("%s%s with %q: %s", put, flags, input, got.err)
				}
				s.line(0, "", get, "^"+want+"$")
			}
			refused("rye\n")
			s.line(3, "", get, "NotFound")
			stores("rye", "", "rye")
			for _, input := range []string{"rye\n", "rye\r\n", "{rye}\n"} {
				refused(input)
			}
			s.line(0, "", get, "^rye$")
			stores("oat\n", " --trim-newline", "oat")
			stores("rice\r\n", " --trim-newline", "rice")
			stores("corn", " --trim-newline", "corn")
			stores("", s.valueFlag("millet\n")+" --trim-newline", "millet")
			stores("two\nlines\n", "", "two\nlines\n")
			stores("key\n", " --file -", "key\n")
			stores("key\n", "", "key\n")
			s.line(2, "\n", put+" --file - --trim-newline", "empty")
			s.line(0, "", put+s.valueFlag("spelt\n"), "warning: .*final newline.*--trim-newline")
			s.line(0, "", get, "^spelt\n$")
		}
		s.line(2, "rye\n", "secret put new --new", "--trim-newline")
		s.line(0, "rye\n", "secret put new --new --trim-newline", storedSilently)
		for _, binary := range []string{"\xff\n", "\x00\n"} {
			s.line(0, binary, "secret put binary", storedSilently)
		}
	})
}

func TestParameterCommands(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "1", "parameter put /shop/a --key shop")
		s.line(0, "1", "parameter put /top --type String")
		for _, value := range []string{strings.Repeat("x", 5000), " é\r\n"} {
			for _, name := range []string{"/shop/a", "top"} {
				s.line(0, value, "parameter put "+name+" --file -")
				s.line(0, "", "parameter get "+name, "^"+value+"$")
			}
		}
		s.line(0, "", "parameter list", `/shop/a +SecureString +alias/shop +3`, `top +String +- +3`)
		s.line(0, "", "parameter get /shop/a:1", "^1$")
		s.line(2, "\xff", "parameter put /b", "UTF-8")
		s.line(2, "", "parameter delete /shop/a")
		s.line(0, "", "parameter delete /shop/a --yes")
		s.line(0, "", "parameter list /shop --json", `"parameters": \[\]`)
	})
}
