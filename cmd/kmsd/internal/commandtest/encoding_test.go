package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestUnmarkedUTF16IsNamed(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "key create signer --type signing")
		text := strings.TrimPrefix(asUTF16("{\"Statement\": []}\n"), "\xff\xfe")
		file := testtext.WriteBytes(t, []byte(text))
		for _, command := range []string{
			"config check --config FILE", "policy check FILE", "key policy shop --yes --set FILE", "key import new FILE",
			"secret put db --env-file FILE", "verify --key signer --signature FILE FILE", "verify --public-key FILE --signature FILE FILE",
			"explain root Decrypt shop --session-policy FILE",
		} {
			got := s.run(strings.Fields(strings.ReplaceAll(command, "FILE", file))...)
			if got.code == 0 || !strings.Contains(got.err, "UTF-16 without a byte-order mark") {
				t.Errorf("%s: got %+v", command, got)
			}
		}
		s.line(2, text, "api kms:ListKeys", "UTF-16 without a byte-order mark")
		s.line(3, "", "secret get db", "db")
	})
}

// A resavedFile is a text as an editor or a shell may save it.
type resavedFile struct {
	form, path string
	readable   bool // otherwise a command must refuse it, and name the encoding
}

// resaved saves a text that contains "ü" in each form.
func resaved(t *testing.T, text string) (files []resavedFile) {
	add := func(form string, data []byte, readable bool) {
		files = append(files, resavedFile{form, testtext.WriteBytes(t, data), readable})
	}
	for ending, text := range map[string]string{"no newline": strings.TrimSpace(text), "a newline": text, "blank lines": "\n" + text + " \n\n"} {
		for encoding, data := range testtext.Encodings(text) {
			add(encoding+" and "+ending, data, true)
			if strings.HasPrefix(encoding, "UTF-16") {
				add("unmarked "+encoding+" and "+ending, data[2:], false)
			}
		}
		add("Windows-1252 and "+ending, []byte(strings.ReplaceAll(text, "ü", "\xfc")), false)
	}
	return files
}

func TestResavedFilesAreReadRightOrRefused(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		want := func(f resavedFile, command, result string) {
			t.Helper()
			got := s.run(strings.Fields(command)...)
			isRight := f.readable && got.code == 0 && strings.Contains(got.out, result)
			isRefused := !f.readable && got.code != 0 && strings.Contains(got.err, "UTF-8")
			if !isRight && !isRefused {
				t.Errorf("%s, with %s: got %+v", command, f.form, got)
			}
		}
		s.createSecrets("leaked/db", `{"PASSWORD":"Zürich-2027"}`)
		for _, f := range resaved(t, "Zürich-2027\n") {
			want(f, "secret find leaked/ --file "+f.path, "leaked/db")
		}

		for i, f := range resaved(t, "A=1\nCITY=Zürich\n") {
			name, value := fmt.Sprint("db", i), `{"A":"1"}`
			s.createSecrets(name, value)
			s.useEditor("cp "+f.path+` "$f"`, ":")
			want(f, "secret edit "+name, "Stored")
			if f.readable {
				value = `{"A":"1","CITY":"Zürich"}`
			}
			s.wantSecret(name, value)
		}

		s.kmsd(0, "team create pay --own pay/")
		const policy = `{"Version":"2012-10-17",
"Statement":{"Effect":"Allow","Action":"*","Resource":"*","Condition":{"StringEquals":{"aws:UserAgent":"Zürich"}}}}
`
		explain := "explain " + awstypes.TeamPrefix + "pay kms:ListAliases --json --context aws:UserAgent=Zürich --session-policy "
		for _, f := range resaved(t, policy) {
			want(f, "policy check "+f.path, "is a valid")
			want(f, explain+f.path, `"allowed": true`)
		}
	})
}

func TestEnvFileWithAMistakeIsNotStored(t *testing.T) {
	withAppSite(t, func(_ *testing.T, s *appSite) {
		for _, line := range []string{"P=“hunter2”", "export A=1 B=hunter2", `P=hunter2\`, "P=hunter2\ufffd", "export =hunter2"} {
			s.wantAbsent(s.line(2, line, "secret put db --env-file -", "line 1: "), "hunter2")
		}
		s.line(3, "", "secret get db", "db")
		s.line(0, "P='“hunter2”'\nDIR='C:\\'\n", "secret put db --env-file -", "Stored")
		s.wantSecret("db", `{"DIR":"C:\\","P":"“hunter2”"}`)
	})
}
