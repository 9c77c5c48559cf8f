package commandtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// asUTF16 is text as PowerShell saves it.
func asUTF16(text string) string {
	out := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		out = append(out, byte(unit), byte(unit>>8))
	}
	return string(out)
}

func TestPolicyCheck(t *testing.T) {
	t.Parallel()
	const (
		key      = "{\n  \"Version\": \"2012-10-17\",\n  \"Statement\": [{\n    \"Effect\": \"Allow\",\n    \"Principal\": {\"AWS\": \"123456789012\"},\n    \"Action\": \"kms:*\",\n    \"Resource\": \"*\"\n  }]\n}\n"
		identity = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*"}}`
		trust    = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"123456789012"},"Action":"sts:AssumeRole"}}`
	)
	file := filepath.Join(t.TempDir(), "p.json")
	for _, tt := range []struct{ text, kind, out, err string }{
		{key, "", "key", ""}, {identity, "", "identity", ""}, {trust, "", "trust", ""},
		{"\ufeff" + strings.ReplaceAll(key, "\n", "\r\n"), "", "key", ""}, {asUTF16(key), "", "key", ""},
		{strings.Replace(key, "\"Effect\": ", "\"Effect\":\u00a0", 1), "", "", "line 4, column 14: a no-break space (U+00A0) is not allowed here (Policy contains invalid json)"},
		{strings.Replace(key, `"Allow"`, "“Allow”", 1), "", "", "line 4, column 15: a curly quotation mark (U+201C) is not allowed here (Policy contains invalid json)"},
		{strings.Replace(key, "kms:*", "kms:Decrypt\u00a0", 1), "", "", "line 6, column 27: a no-break space (U+00A0) appears in a string, which therefore matches nothing"},
		{strings.Replace(key, `"Allow"`, `"allow"`, 1), "", "", `line 4, column 5: Statement[0].Effect: it must be "Allow" or "Deny" (Syntax errors in policy.)`},
		{key[:40], "", "", "line 3, column 12: unexpected end of file (Policy contains invalid json)"},
		{identity, "key", "", "line 1, column 37: Statement[0]: the element Principal is missing (Policy contains a statement with no principal.)"},
	} {
		if err := os.WriteFile(file, []byte(tt.text), 0o600); err != nil {
			t.Fatal(err)
		}
		args := []string{"policy", "check", file}
		if tt.kind != "" {
			args = append(args, "--kind", tt.kind)
		}
		got := runCLI(t, args...)
		wantOut, wantErr, wantCode := "", "", cli.ExitOK
		if tt.err != "" {
			wantErr, wantCode = "kmsd: "+file+", "+tt.err+"\n", cli.ExitFailed
		} else {
			wantOut = file + " is a valid " + tt.out + " policy\n"
		}
		if want := (result{wantCode, wantOut, wantErr}); got != want {
			t.Errorf("%q: got %+v, want %+v", tt.text, got, want)
		}
	}
}

func TestPolicyCheckFindsRestrictionsWithoutEffect(t *testing.T) {
	t.Parallel()
	const onTag = `"Resource":"*","Condition":{"StringEquals":{"aws:ResourceTag/stage":"live"}}`
	for _, tt := range []struct {
		elements, want string
		code           int
	}{
		{`"Action":"kms:Decrypt",` + onTag, "aws:ResourceTag/stage never has a value", cli.ExitFailed},
		{`"Action":"secretsmanager:GetSecretValue",` + onTag, "is a valid", cli.ExitOK},
		{`"Action":"kms:Decrypt"`, "line 2, column 1: The statement has no effect, because it has no Resource", cli.ExitOK},
	} {
		file := testtext.WriteFile(t, `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*"},`+"\n"+
			`{"Effect":"Deny","Principal":"*",`+tt.elements+"}]}")
		if got := runCLI(t, "policy", "check", file); got.code != tt.code || !strings.Contains(got.out+got.err, tt.want) {
			t.Errorf("%s: got %+v", tt.elements, got)
		}
	}
}
