package valuecmd

import (
	"maps"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/test/manual"
)

const envSample = `# comment
export A=1
  B = two words # comment

C="x\ny \"$HOME\"" # comment
D='line \n
# two'
E=
F= # nothing
G=a#b=$A
`

func TestEnvFile(t *testing.T) {
	t.Parallel()
	want := map[string]string{"A": "1", "B": "two words", "C": "x\ny \"$HOME\"", "D": "line \\n\n# two", "E": "", "F": "", "G": "a#b=$A"}
	crlf := strings.ReplaceAll(envSample, "\n", "\r\n")
	utf16 := "\xff\xfe" + strings.Join(strings.Split(crlf, ""), "\x00") + "\x00"
	for _, text := range []string{envSample, strings.TrimSpace(envSample), "\ufeff" + crlf, utf16} {
		if got, err := parseEnvFile([]byte(text)); !maps.Equal(got, want) {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
	for _, line := range []string{
		"hunter2", "A=hunter2", `B="hunter2`, `B='hun'ter2`, `B="hun"#ter2`, `B="\hunter2"`, "B=#hunter2", `B=hunter2\`, "B=“hunter2”",
		"B=hunter2\xf6", "B=hunter2\u00a0", "B: hunter2", "export B=1 C=hunter2", "B=\"hunter2\nC=\"x\"",
	} {
		_, err := parseEnvFile([]byte("A='1\n2'\n" + line))
		if err == nil || !strings.HasPrefix(err.Error(), "line 3: ") || strings.Contains(err.Error(), "ter2") {
			t.Errorf("%q: got %v", line, err)
		}
	}
}

// What the parser accepts comes back unchanged from the stored secret.
func FuzzEnvFile(f *testing.F) {
	f.Add([]byte(envSample))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = stored{data: data}.fields()
		if want, err := parseEnvFile(data); err == nil {
			if got, err := (stored{data: encodeFields(want)}).fields(); !maps.Equal(got, want) {
				t.Errorf("got %q, %v, want %q", got, err, want)
			}
		}
	})
}

func TestReservedNamesAreDocumented(t *testing.T) {
	t.Parallel()
	page := manual.Read(t, manual.Run)
	for _, pattern := range reservedNames {
		if !strings.Contains(page, "`"+pattern+"`") {
			t.Errorf("the manual lacks %s", pattern)
		}
	}
}
