package commandtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"unicode"
	"unicode/utf8"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/auditcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/admin"
)

// hostile erases a line, forges a line and a column, and reverses what follows.
const hostile = "\x1b[2K\r\u009b2K\x7f\nFORGED\tFORGED  FORGED\u2028\u202eEND"

var (
	forged = regexp.MustCompile(`(?m)(^|\t|  )FORGED`)
	// prose matches the start of lines that have no columns: JSON, errors and warnings.
	prose = regexp.MustCompile(`^(\s*"|kmsd: |Warning: |Not counted: )`)
)

// wantHarmless checks that output contains no character that can control a terminal.
func wantHarmless(t *testing.T, what, output string) {
	t.Helper()
	isControl := func(r rune) bool { return r != '\n' && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp) }
	if !utf8.ValidString(output) || strings.ContainsFunc(output, isControl) {
		t.Errorf("%s has terminal control characters: %q", what, output)
	}
}

// wantText checks that a command shows hostile text, and that this forges no line and no column.
func wantText(t *testing.T, what, output string) {
	t.Helper()
	wantHarmless(t, what, output)
	if !strings.Contains(strings.ToUpper(output), `\NFORGED`) {
		t.Errorf("%s does not show the text: %s", what, output)
	}
	for line := range strings.Lines(output) {
		if !prose.MatchString(line) && forged.MatchString(line) {
			t.Errorf("%s has a forged line or column: %s", what, line)
		}
	}
}

// wantValue checks that the output is JSON in which a string has the hostile text unchanged.
func wantValue(t *testing.T, what, output, text string) {
	t.Helper()
	wantHarmless(t, what, output)
	for d := json.NewDecoder(strings.NewReader(output)); ; {
		token, err := d.Token()
		if err != nil {
			t.Errorf("%s does not have the text: %v\n%s", what, err, output)
			return
		}
		if s, _ := token.(string); strings.Contains(s, text) {
			return
		}
	}
}

// asJSON returns a JSON string in ASCII.
func asJSON(text string) string {
	var b strings.Builder
	for _, r := range text {
		fmt.Fprintf(&b, `\u%04x`, r)
	}
	return `"` + b.String() + `"`
}

// plantHostileText puts hostile text wherever an account can, and returns the ARN of a key.
func (n *testNode) plantHostileText() string {
	n.t.Helper()
	ctx, text := n.t.Context(), asJSON(hostile)
	n.iam("CreateUser", "UserName", "carol")
	statement := func(sid, principal, condition string) string {
		return `{"Sid":` + sid + `,"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::` + n.created.Account + `:` + principal +
			`"},"Action":"kms:*","Resource":"*"` + condition + `}`
	}
	condition := `,"Condition":{"StringNotEquals":{` + asJSON("kms:EncryptionContext:"+hostile) + `:` + text + `}}`
	policy := `{"Version":"2012-10-17","Statement":[` + statement(`"root"`, "root", "") + `,` + statement(text, "user/carol", condition) + `]}`
	made, err := n.kms().CreateKey(ctx, &awskms.CreateKeyInput{Policy: &policy, Description: new(hostile)})
	if err != nil {
		n.t.Fatal(err)
	}
	key := made.KeyMetadata.Arn
	n.iam("PutUserPolicy", "UserName", "carol", "PolicyName", "p", "PolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"kms:ListKeys","Resource":"*"`+condition+`}}`)
	if _, err := n.kms().Encrypt(ctx, &awskms.EncryptInput{KeyId: key, Plaintext: []byte("a"), EncryptionContext: map[string]string{hostile: hostile}}); err != nil {
		n.t.Fatal(err)
	}
	// These may be refused, and are recorded in either case.
	_, _ = n.kms().TagResource(ctx, &awskms.TagResourceInput{KeyId: key, Tags: []types.Tag{{TagKey: new(hostile), TagValue: new(hostile)}}})
	_, _ = n.kms().CreateAlias(ctx, &awskms.CreateAliasInput{TargetKeyId: key, AliasName: new("alias/" + hostile)})
	_, _ = n.kms().CreateGrant(ctx, &awskms.CreateGrantInput{KeyId: key, Name: new(hostile), Operations: []types.GrantOperation{"Decrypt"},
		GranteePrincipal: new("arn:aws:iam::" + n.created.Account + ":user/carol")})
	n.want(cli.ExitOK, "(?s).*", "", "xks", "create", "store", "--key", *key, "--principal", hostile, "--via", hostile)
	return *key
}

// Text that an account has written cannot control the operator's terminal.
func TestTextOfAccountsStaysText(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		before, after, identity := filepath.Join(n.dir, "before"), filepath.Join(n.dir, "after"), testtext.WriteFile(t, n.created.RecoveryIdentity)
		n.want(cli.ExitOK, "(?s).*", "", "backup", "create", "-o", before)
		key := n.plantHostileText()
		n.want(cli.ExitOK, "(?s).*", "", "backup", "create", "-o", after)
		for _, args := range [][]string{
			{"explain", "carol", "kms:Decrypt", key},
			{"explain", "carol", "kms:ListKeys"},
			{"explain", "--who", "kms:Decrypt", key},
			{"xks", "list"},
		} {
			what := strings.Join(args, " ")
			wantText(t, what, n.want(cli.ExitOK, "(?s).*", "("+valuesNotListed+")?", args...).out)
			wantValue(t, what+" --json", n.want(cli.ExitOK, "(?s).*", "", append(args, "--json")...).out, hostile)
		}
		wantText(t, "a node's refusal", n.want(cli.ExitRefused, "", "kmsd: .*\n", "explain", hostile, "kms:Decrypt", key).err)
		wantText(t, "backup verify", runCLI(t, "backup", "verify", after, "--list", "--recovery-identity", identity).out)
		wantValue(t, "backup verify --json", runCLI(t, "backup", "verify", after, "--list", "--json", "--recovery-identity", identity).out, hostile)
		var records bytes.Buffer
		terminal := auditcmd.RecordPrinter{Out: cli.NewStreams(cli.Process{Stdout: &records}).Out}
		if err := terminal.Page(strings.Split(runCLI(t, "audit", "search", "--data", n.data).out, "\n")); err != nil {
			t.Fatal(err)
		}
		wantValue(t, "audit search --json", records.String(), hostile)
		for _, args := range [][]string{
			{"status"}, {"members"}, {"account", "list"}, {"config", "get"}, {"usage", "--keys"}, {"usage", "--csv"},
			{"restore", before, "--recovery-identity", identity, "--remove-newer", "--undo-revocations", "--yes"},
			{"restore", after, "--recovery-identity", identity, "--undo-revocations", "--yes", "--json"},
		} {
			got := n.want(cli.ExitOK, "(?s).+", "(?s).*", args...)
			wantHarmless(t, args[0], got.out+got.err)
			if args[0] != "restore" && forged.MatchString(got.out) {
				t.Errorf("%s has a forged line or column: %s", args[0], got.out)
			}
		}
		wantHarmless(t, "the log", string(n.out.Bytes()))
	})
}

// Commands do not rely on a node to have sanitized its responses.
func TestTextOfNodesStaysText(t *testing.T) {
	t.Parallel()
	answers := map[string]any{
		"/v1/status":   admin.GetStatusResponse{Ready: true, Name: hostile, Warnings: []string{hostile}},
		"/v1/members":  admin.ListMembersResponse{Members: []admin.Member{{Name: "a", Address: hostile, Warnings: []string{hostile}, NotReady: []string{hostile}}}},
		"/v1/usage":    admin.GetUsageResponse{Month: "=1+1", Usage: []admin.Usage{{AccountID: hostile}}, Missing: []admin.MissingRecords{{Name: hostile}}},
		"/v1/accounts": map[string]any{"accounts": []any{map[string]string{"accountId": hostile}}},
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("x-amzn-RequestId", "1")
		answer, ok := answers[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusBadRequest)
			answer = map[string]string{"__type": "ValidationException", "message": hostile}
		}
		_ = json.NewEncoder(w).Encode(answer)
	}))
	defer node.Close()
	m := newMachine(t)
	m.useKey("AKIAEXAMPLE", "example")
	ask := func(command string) result {
		return m.run(append(strings.Fields(command), "--endpoint", node.URL)...)
	}
	for _, command := range []string{"status", "members", "usage", "account list"} {
		wantText(t, command, ask(command).out)
		wantValue(t, command+" --json", ask(command+" --json").out, hostile)
	}
	for _, command := range []string{"config get", "token list", "xks list", "ca", "audit search", "rotate-root"} {
		got := ask(command)
		wantText(t, command, got.err)
		if got.code != cli.ExitRefused || strings.Count(got.err, "\n") != 1 {
			t.Errorf("%s: got %+v", command, got)
		}
	}
	got := ask("usage --csv")
	wantHarmless(t, "usage --csv", got.out+got.err)
	if !strings.Contains(got.out, "\n'=1+1,\\x1b[2K") || strings.Count(got.out, "\n") != 2 {
		t.Errorf("usage --csv: got %+v", got)
	}
}

// A terminal receives escaped records, and a pipe their exact bytes, whatever the file contains.
func TestTextOfRecordsStaysText(t *testing.T) {
	t.Parallel()
	dir, text := t.TempDir(), asJSON(hostile)
	record := `{"eventTime":"2026-12-01T10:00:00Z","eventName":` + text + `,"errorCode":` + text + `,"recipientAccountId":` + text +
		`,"userAgent":"` + "\u009b\u202e" + `","userIdentity":{"type":"AssumedRole","arn":` + asJSON("arn:aws:sts::1:assumed-role/a/"+hostile) +
		`},"kmsd":{"seq":1,"prev":"` + strings.Repeat("0", 64) + "\"}}\n"
	if err := os.WriteFile(filepath.Join(dir, "audit-00000000000000000001-20261201T100000Z.jsonl"), []byte(record), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := runCLI(t, "audit", "search", dir); got.out != record {
		t.Errorf("a pipe got %+v, want %s", got, record)
	}
	var table, lines bytes.Buffer
	for _, p := range []auditcmd.RecordPrinter{{Out: cli.NewStreams(cli.Process{Stdout: &table}).Out, Table: true}, {Out: cli.NewStreams(cli.Process{Stdout: &lines}).Out}} {
		if err := p.Page([]string{strings.TrimSpace(record)}); err != nil {
			t.Fatal(err)
		}
	}
	wantText(t, "the table", table.String())
	wantValue(t, "--json", lines.String(), "\u009b\u202e")
}

func TestTextOfFilesAndArgumentsStaysText(t *testing.T) {
	t.Parallel()
	const top = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*",`
	wantText(t, "a fault", runCLI(t, "policy", "check", testtext.WriteFile(t, top+asJSON(hostile)+`:1}}`)).err)
	wantText(t, "a warning", runCLI(t, "policy", "check", testtext.WriteFile(t, top+`"Condition":{"Null":{`+asJSON("kms:"+hostile)+`:"true"}}}}`)).out)
	for _, args := range [][]string{{hostile + "\xff"}, {"policy", "check", hostile + "\xff"}} {
		got := runCLI(t, args...)
		wantHarmless(t, args[0], got.err)
		if strings.Contains(got.err, "\nFORGED") || !strings.Contains(got.err, "FORGED") {
			t.Errorf("%q: got %+v", args, got)
		}
	}
	var log bytes.Buffer
	(&config.Log{Level: "info", Format: "json"}).Logger(cli.NewStreams(cli.Process{Stderr: &log}).Err).Info("a call", "agent", hostile)
	wantValue(t, "the log in JSON", log.String(), hostile)
}
