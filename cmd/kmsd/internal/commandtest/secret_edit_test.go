package commandtest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// firstCallAfterEditor follows the two reads with which kmsd secret edit begins.
const firstCallAfterEditor = 3

func prepareEditor(s *faultSite) {
	s.do(stepField)
	s.env["EDITOR"] = `sh -c 'grep -q ^a= "$0" || echo a=1 >>"$0"'`
}

// useEditor sets an editor that runs the next script each time that it opens the file $f. In a script, "change"
// runs sed and saves by renaming. The result returns the texts that the editor got, and checks the cleanup.
func (s *appSite) useEditor(scripts ...string) (opened func() []string) {
	dir := filepath.Join(s.t.TempDir(), "my editor")
	mustWork(s.t, os.Mkdir(dir, 0o700))
	program := `cd "$1"; f=$2; echo "$f" >path; n=$(ls | grep -c opened); cp "$f" opened$n
change() { sed "$@" "$f" >"$f.new" && mv "$f.new" "$f"; }
case $n in
`
	for i, script := range scripts {
		program += fmt.Sprintf("%d) %s;;\n", i, script)
	}
	mustWork(s.t, os.WriteFile(filepath.Join(dir, "run"), []byte(program+"esac\n"), 0o600))
	s.env["VISUAL"] = fmt.Sprintf(`sh '%s/run' "%[1]s"`, dir)
	s.env["EDITOR"] = "false"
	return func() (texts []string) {
		s.t.Helper()
		path, err := os.ReadFile(filepath.Join(dir, "path"))
		mustWork(s.t, err)
		if _, err := os.Stat(filepath.Dir(string(path))); !os.IsNotExist(err) {
			s.t.Errorf("the directory of %s remains", path)
		}
		files, _ := filepath.Glob(filepath.Join(dir, "opened*"))
		for _, file := range files {
			text, err := os.ReadFile(file)
			mustWork(s.t, err)
			texts = append(texts, string(text))
		}
		return texts
	}
}

func TestSecretEdit(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const plain = `{"A":"hunter2","B":"2"}`
		const awkward = `{ "bad name":"x", "nul":"\u0000", "damaged":"\ufffd", "crlf":"a\r\nb", "lines":"a\n#b\n", "quotes":"'\"` + "`" + `\\$A", "space":" x ",` +
			` "half":"\ud800", "null":null, "big":1.10, "o":{"a": [true]}, "ref":"${A}", "A":"`
		const typed = `{"n":1,"o":{"a":1},"pin":"1","z":null}`
		for i, c := range []struct {
			name, before string
			scripts      []string // one for each time that the editor must open
			code         int
			output       string
			after        string // if it differs
		}{
			{"change, add and remove", plain, []string{`change -e s/hunter2/hunter3/ -e s/^B=/C=/`}, 0,
				`^Stored .*: changed the field "A" and added the field "C" and removed "B"\.\n$`, `{"A":"hunter3","C":"2"}`},
			{"unchanged", plain, []string{`cat "$f"; cat "$f" >&2`}, 0, `(?s)no field has changed.*--wait`, ""},
			{"only the form", plain, []string{`change -e "s/^B=2/export B='2' # two/"`}, 0, `^Nothing was stored, because no field`, ""},
			{"empty", plain, []string{`: >"$f"`}, 0, "the file is empty", ""},
			{"only comments", plain, []string{`change /=/d`}, 0, "the file is empty", ""},
			{"failing editor", plain, []string{`echo C=1 >>"$f"; exit 1`}, 1, "nothing was stored: the editor .* failed", ""},
			{"deleted file", plain, []string{`rm "$f"`}, 1, "nothing was stored", ""},
			{"BOM and CRLF", plain, []string{`printf '\357\273\277A=hunter2\r\nB=3\r\n' >"$f"`}, 0, storedSilently, `{"A":"hunter2","B":"3"}`},
			{"awkward values", awkward + `1"}`, []string{`change s/^A=1/A=2/`}, 0, `^Stored .*: changed the field "A"\.\n$`, awkward + `2"}`},
			{"types", typed, []string{`change s/1/2/`}, 0, storedSilently, `{"n":2,"o":{"a":2},"pin":"2","z":null}`},
			{"broken JSON", typed, []string{`change 's/1}/2/'`, ":"}, 2, `"o" is a number, Boolean`, ""},
			{"corrected typo", plain, []string{`echo C=3 >>"$f"; echo D hunter2 >>"$f"`, `change 's/^D /D=/'`}, 0,
				"line 6: expected NAME=VALUE", `{"A":"hunter2","B":"2","C":"3","D":"hunter2"}`},
			{"abandoned typo", plain, []string{`echo "C='3" >>"$f"`, ":"}, 2, "closing quote", ""},
			{"endless typos", plain, strings.Split(strings.Repeat(`,echo x >>"$f"`, 5), ",")[1:], 2, "lines 5-9", ""},
			{"repeated name", plain, []string{`change s/^B=/A=/`, ":"}, 2, "line 4: an earlier line has the same name", ""},
			{"too large", plain, []string{`printf 'C=%070000d' 1 >>"$f"`, ":"}, 2, "can hold 65536", ""},
			{"warnings", plain, []string{`echo 'PATH=a#b' >>"$f"`}, 0, "warning: line 5: .*#.*\n.*would set PATH", `{"A":"hunter2","B":"2","PATH":"a#b"}`},
			{"a value's last line as a name", `{"A":"1","hunter2hunter2":"="}`, []string{`change /^hunter/d`}, 0, "removed .*base64", `{"A":"1"}`},
			{"wrapped base64", plain, []string{`printf 'K=%s\nhunter2Hunter2hunter22==\n' ` + strings.Repeat("Zz", 32) + ` >>"$f"`, ":"}, 2, "line 6: .* join the two lines", ""},
			{"a stored end of base64", `{"A":"` + strings.Repeat("Zz", 32) + `","Bb":"=","C":"1"}`, []string{`change s/^C=1/C=2/`}, 0, storedSilently, `{"A":"` + strings.Repeat("Zz", 32) + `","Bb":"=","C":"2"}`},
			{"reference", plain, []string{`echo 'C=${B}' >>"$f"`, `change "s/^C=\(.*\)/C='\1'/"`}, 0, "line 5: a reference", `{"A":"hunter2","B":"2","C":"${B}"}`},
			{"a dollar that refers to nothing", plain, []string{`echo 'C=pa$word' >>"$f"`}, 0, storedSilently, `{"A":"hunter2","B":"2","C":"pa$word"}`},
			{"curly quotes", plain, []string{`echo 'C=“hunter2”' >>"$f"`, ":"}, 2, "line 5: the curly quotes", ""},
			{"two exports", plain, []string{`echo 'export C=1 D=2' >>"$f"`, ":"}, 2, "line 5: everything after", ""},
			{"renamed fields", typed, []string{`change -e s/^n=/m=/ -e s/^o=/p=/ -e s/^z=/y=/`}, 0, "removed", `{"pin":"1","m":1,"p":{"a":1},"y":null}`},
			{"a renamed string beside a removed number", typed, []string{`change -e /^n=/d -e s/^pin=/code=/`}, 0, "removed", `{"o":{"a":1},"z":null,"code":"1"}`},
			{"new secret", "", []string{`echo A=1 >>"$f"`}, 0, "did not exist", `{"A":"1"}`},
		} {
			name := fmt.Sprint("db", i)
			if c.before != "" {
				s.line(0, c.before, "secret put "+name)
			}
			opened := s.useEditor(c.scripts...)
			s.wantAbsent(s.line(c.code, "", "secret edit "+name, c.output), "hunter")
			if got := opened(); len(got) != len(c.scripts) {
				t.Errorf("%s: the editor got %.300q, want %d files", c.name, got, len(c.scripts))
			}
			versions := 1
			if c.after == "" {
				c.after = c.before
			} else if c.before != "" {
				versions = 2
			}
			s.wantSecret(name, c.after)
			s.line(0, "", "secret history "+name, fmt.Sprintf(`^VERSION.*\n(.*\n){%d}$`, versions))
		}

		s.line(0, "hunter2", "secret put text")
		s.wantAbsent(s.line(1, "", "secret edit text", "not a JSON object", "kmsd secret put text"), "hunter2")
		s.wantSecret("text", "hunter2")
		delete(s.env, "VISUAL")
		s.env["EDITOR"] = "echo A=1 >>"
		s.line(0, "", "secret edit own --key shop", "added")
		s.line(0, "", "secret list own", "shop")
		delete(s.env, "EDITOR")
		s.line(2, "", "secret edit own", "no terminal")
	})
}

func TestTwoMembersEditOneSecret(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("shop/")
		const keepYours, keepTheirs = `change -e '/^<<</d' -e '/^===/,/^>>>/d'`, `change -e '/^<<</,/^===/d' -e '/^>>>/d'`
		const both = "<<<<<<< yours\nA=bob\n=======\nA=carol\n>>>>>>> theirs\nB=bob\nC=carol\n"
		const bobs, carols = "s/^[AB]=1/&bob/;s/1bob/bob/", "s/^[AC]=1/&carol/;s/1carol/carol/"
		for i, c := range []struct {
			bob, carol, resolution string
			code                   int
			output, reopened, want string
		}{
			{"s/^A=1/A=bob/", "s/^B=1/B=carol/;/^C=/d", "", 0, `Somebody else changed the fields "B", "C" meanwhile`, "", `{"A":"bob","B":"carol"}`},
			{"s/^A=1/A=2/;/^B=/d;s/^C=1/C=bob/", "s/^A=1/A=2/;/^B=/d", "", 0, storedSilently, "", `{"A":"2","C":"bob"}`},
			{bobs, carols, keepYours, 0, `also changed the field "A"`, both, `{"A":"bob","B":"bob","C":"carol"}`},
			{bobs, carols, keepTheirs, 0, `changed the field "B"\.`, both, `{"A":"carol","B":"bob","C":"carol"}`},
			{bobs, carols, ":", 3, "nothing was stored", both, `{"A":"carol","B":"1","C":"carol"}`},
			{"/^A=/d", carols, keepYours, 0, `removed "A"`, "yours\n=======\nA=carol\n", `{"B":"1","C":"carol"}`},
			{bobs, "/^A=/d", keepYours, 0, `added the field "A"`, "A=bob\n=======\n>>>", `{"B":"bob","C":"1","A":"bob"}`},
		} {
			name := fmt.Sprint("shop/env", i)
			s.line(0, `{"A":"1","B":"1","C":"1"}`, "secret put "+name)
			carolEdits := func() {
				s.as(members[1], func() {
					s.useEditor("change '" + c.carol + "'")
					s.line(0, "", "secret edit "+name, storedSilently)
				})
			}
			meanwhile := s.beforeCall(firstCallAfterEditor, carolEdits)
			s.as(members[0], func() {
				opened := s.useEditor("change '"+c.bob+"'", c.resolution)
				s.line(c.code, "", "secret edit "+name+meanwhile, c.output)
				if got := strings.Join(opened()[1:], ""); !strings.Contains(got, c.reopened) || (got == "") != (c.reopened == "") {
					t.Errorf("row %d: the editor reopened with %q, want %q", i, got, c.reopened)
				}
			})
			s.wantSecret(name, c.want)
		}
	})
}

func TestSecretEditHidesAValueThatAColleagueRemoved(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"A":"1","hunter2hunter2":"="}`, "secret put db")
		s.useEditor("change s/^A=1/A=2/")
		meanwhile := s.beforeCall(firstCallAfterEditor, func() { s.line(0, `{"A":"1"}`, "secret put db --replace") })
		s.wantAbsent(s.line(0, "", "secret edit db"+meanwhile, "Somebody else changed .*base64"), "hunter")
		s.wantSecret("db", `{"A":"2"}`)
	})
}

// This takes minutes if any step reads the whole value for each field.
func TestSecretEditOfThousandsOfFields(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		object := func(value int) string {
			var members []string
			for i := range 5900 {
				members = append(members, fmt.Sprintf(`"a%04d":%d`, i, value))
			}
			return "{" + strings.Join(members, ",") + "}"
		}
		s.line(0, object(1), "secret put db")
		s.useEditor("change s/=1/=2/")
		s.line(0, "", "secret edit db", "changed the fields")
		s.wantSecret("db", object(2))
		s.useEditor(`change -e /^a/d; echo B=1 >>"$f"`)
		s.line(0, "", "secret edit db", `removed "a0000"`)
		s.wantSecret("db", `{"B":"1"}`)
	})
}

func TestSecretPutFrom(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const production = `{"URL":"prod","A":"old","N":"1","OLD":"x"}`
		s.line(0, `{"URL":"hunter2","A":"reviewed","N":2,"O":{"a":null}}`, "secret put staging")
		s.line(0, production, "secret put prod")
		s.line(0, "hunter2", "secret put text")
		for flags, code := range map[string]int{
			"--from staging": 2, "--from staging --remove-field A": 2, "--from-version AWSCURRENT --field A": 2,
			"--from staging --field A --generate": 2, "--from staging --field A --field N=hunter2": 2,
			"--from staging --field A --field N --remove-field N": 2, "--from staging --field A --field typo": 1,
			"--from text --field A": 1, "--from absent --field A": 3,
		} {
			s.wantAbsent(s.line(code, "x", "secret put prod "+flags), "hunter2")
		}
		s.followSecretHint(s.line(2, "", "secret put prod --from staging"), "To see which differ:", "O +only in staging")
		s.wantSecret("prod", production)

		s.line(0, "later", "secret put staging --field A")
		const promote = "secret put prod --from staging --from-version AWSPREVIOUS --field A --field N --field O"
		s.line(0, "", promote+" --remove-field OLD", storedSilently, regexp.QuoteMeta(`changed the fields "A", "N" and added the field "O" and removed "OLD".`))
		s.line(0, "", promote, "already has")
		s.wantSecret("prod", `{"URL":"prod","A":"reviewed","N":2,"O":{"a":null}}`)
		s.line(0, "", "secret history prod", `^VERSION.*\n(.*\n){2}$`)
		s.line(0, "", "secret put new --new --from staging --field A")
		s.wantSecret("new", `{"A":"later"}`)

		s.useEditor(`echo B=1 >>"$f"`)
		s.followSecretHint(s.line(2, "A=1", "secret put prod --env-file -", "--from"), "or run:", `added the field "B"`)
	})
}
