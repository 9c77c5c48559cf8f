package ageplugin_test

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"filippo.io/age/plugin"

	"github.com/kmsd/kmsd/cmd/kmsd/client/ageplugin"
	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/test/kit/fakekms"
)

const fileKey = "sixteen byte key"

// stanza is a message of the plugin protocol.
type stanza struct{ line, body string }

func (s stanza) String() string {
	text, body := "-> "+s.line+"\n", base64.RawStdEncoding.EncodeToString([]byte(s.body))
	for ; len(body) >= 64; body = body[64:] {
		text += body[:64] + "\n"
	}
	return text + body + "\n"
}

func readStanza(lines *bufio.Scanner) (stanza, bool) {
	if !lines.Scan() {
		return stanza{}, false
	}
	line, encoded := strings.TrimPrefix(lines.Text(), "-> "), ""
	for full := true; full && lines.Scan(); full = len(lines.Text()) == 64 {
		encoded += lines.Text()
	}
	body, err := base64.RawStdEncoding.DecodeString(encoded)
	return stanza{line, string(body)}, err == nil
}

// converse plays age's part, and returns the plugin's last message of each type.
func converse(t *testing.T, connect func() (envelope.KMS, error), phase string, sent ...stanza) map[string]stanza {
	var input strings.Builder
	for _, s := range append(sent, stanza{line: "done"}) {
		input.WriteString(s.String())
	}
	fromPlugin, stdout := io.Pipe()
	replies, toPlugin := io.Pipe()
	go func() {
		explain := func(err error) error { return err }
		_, err := ageplugin.Serve(t.Context(), phase, connect, explain, io.MultiReader(strings.NewReader(input.String()), replies), stdout, io.Discard)
		replies.Close()
		stdout.CloseWithError(err)
	}()
	received := map[string]stanza{}
	for lines := bufio.NewScanner(fromPlugin); ; {
		s, ok := readStanza(lines)
		if !ok {
			return received
		}
		kind, _, _ := strings.Cut(s.line, " ")
		received[kind] = s
		reply := stanza{line: "unsupported"}
		if slices.Contains([]string{"recipient-stanza", "file-key", "error", "msg"}, kind) {
			reply.line = "ok"
		}
		fmt.Fprint(toPlugin, reply)
	}
}

func using(kms envelope.KMS) func() (envelope.KMS, error) {
	return func() (envelope.KMS, error) { return kms, nil }
}

func wrap(t *testing.T, kms envelope.KMS, key string, context map[string]string) stanza {
	t.Helper()
	recipient, err := ageplugin.Recipient(key, context, false)
	if err != nil {
		t.Fatal(err)
	}
	return converse(t, using(kms), "recipient-v1", stanza{line: "add-recipient " + recipient}, stanza{"wrap-file-key", fileKey})["recipient-stanza"]
}

func addIdentity(payload string) stanza {
	return stanza{line: "add-identity " + plugin.EncodeIdentity("kmsd", []byte(payload))}
}

// TestEncodings pins what users store.
func TestEncodings(t *testing.T) {
	t.Parallel()
	context := map[string]string{"a": "b"}
	recipient, err := ageplugin.Recipient("alias/app", context, false)
	if want := plugin.EncodeRecipient("kmsd", []byte(`{"key":"alias/app","context":{"a":"b"}}`)); err != nil || recipient != want {
		t.Errorf("got the recipient %s, %v", recipient, err)
	}
	identity, err := ageplugin.Identity(envelope.Policy{Keys: []string{fakekms.ARN("k")}, Accounts: []string{fakekms.Account}, Context: context})
	want := `{"keys":["` + fakekms.ARN("k") + `"],"accounts":["123456789012"],"context":{"a":"b"}}`
	if err != nil || identity != plugin.EncodeIdentity("kmsd", []byte(want)) {
		t.Errorf("got the identity %s, %v", identity, err)
	}
	kms := new(fakekms.KMS)
	s := wrap(t, kms, "alias/app", context)
	if want := "recipient-stanza 0 kmsd " + fakekms.ARN("app") + " eyJhIjoiYiJ9"; s.line != want {
		t.Errorf("got the stanza %q, want %q", s.line, want)
	}
	key, err := kms.Decrypt(t.Context(), fakekms.ARN("app"), []byte(s.body), map[string]string{"a": "b", "kmsd:purpose": "age"})
	if err != nil || !bytes.Equal(key.Plaintext, []byte(fileKey)) {
		t.Errorf("the stanza's body is not the wrapped file key: %v", err)
	}
	if _, err := ageplugin.Recipient("alias/app", map[string]string{"kmsd:purpose": "other"}, false); err == nil {
		t.Error("a recipient may change the purpose")
	}
}

func TestUnwrap(t *testing.T) {
	t.Parallel()
	kms := new(fakekms.KMS)
	app, off := wrap(t, kms, "alias/app", map[string]string{"a": "b"}), wrap(t, kms, "alias/off", nil)
	kms.Fail(fakekms.ARN("off"), fakekms.ErrDisabled)
	secret, _ := kms.GenerateDataKey(t.Context(), "alias/app", 16, nil)
	clear(secret.Plaintext)
	const prefix = "recipient-stanza 0 kmsd "
	for name, c := range map[string]struct {
		identity   string
		stanzas    []stanza
		calls      int
		kind, text string
	}{
		"no restriction":   {"", []stanza{app}, 1, "file-key", fileKey},
		"second key":       {"{}", []stanza{off, app}, 2, "file-key", fileKey},
		"allowed key":      {`{"keys":["` + fakekms.ARN("app") + `"]}`, []stanza{off, app}, 1, "file-key", fileKey},
		"required context": {`{"context":{"a":"b"}}`, []stanza{off, app}, 1, "file-key", fileKey},
		"other account":    {`{"accounts":["999999999999"]}`, []stanza{app}, 0, "msg", "allowed key"},
		"other context":    {`{"context":{"a":"c"}}`, []stanza{app}, 0, "msg", "wrong encryption context"},
		"other recipient":  {"", []stanza{{"recipient-stanza 0 X25519 abc", "x"}}, 0, "done", ""},
		"disabled key":     {"", []stanza{off}, 1, "error", "DisabledException"},
		"not made for age": {"", []stanza{{prefix + secret.KeyARN, string(secret.Ciphertext)}}, 1, "error", "InvalidCiphertext"},
		"too many":         {"", slices.Repeat([]stanza{off}, envelope.MaxKeys+1), 0, "error", "limit"},
		"no ARN":           {"", []stanza{{prefix + "alias/app", app.body}}, 0, "error", "malformed"},
		"bad context":      {"", []stanza{{prefix + secret.KeyARN + " e30K!", app.body}}, 0, "error", "malformed"},
		"newer identity":   {`{"regions":["eu-west-1"]}`, []stanza{app}, 0, "error", "newer kmsd"},
	} {
		kms.Calls()
		got := converse(t, using(kms), "identity-v1", append([]stanza{addIdentity(c.identity)}, c.stanzas...)...)
		answer, answered := got[c.kind]
		_, unwrapped := got["file-key"]
		if calls := kms.Calls(); !answered || !strings.Contains(answer.body, c.text) || unwrapped != (c.kind == "file-key") || len(calls) != c.calls {
			t.Errorf("%s: got %q after the calls %q", name, got, calls)
		}
	}
	if !kms.Wiped() {
		t.Error("a file key was not wiped")
	}
}

// TestConfigurationErrorsReachAge matters because age discards a plugin's standard error.
func TestConfigurationErrorsReachAge(t *testing.T) {
	t.Parallel()
	broken := func() (envelope.KMS, error) { return nil, errors.New("no such profile") }
	got := converse(t, broken, "identity-v1", addIdentity(""), wrap(t, new(fakekms.KMS), "alias/app", nil))
	if got["error"].body != "no such profile" {
		t.Errorf("got %q", got)
	}
}

// FuzzIdentityAndStanza checks that nothing unwraps a file key that the KMS has not wrapped.
func FuzzIdentityAndStanza(f *testing.F) {
	f.Add(`{"accounts":["123456789012"],"context":{"a":"b"}}`, fakekms.ARN("app")+" eyJhIjoiYiJ9")
	f.Fuzz(func(t *testing.T, identity, arguments string) {
		got := converse(t, using(new(fakekms.KMS)), "identity-v1", addIdentity(identity),
			stanza{"recipient-stanza 0 kmsd " + strings.ReplaceAll(arguments, "\n", ""), "body"})
		if _, unwrapped := got["file-key"]; unwrapped {
			t.Errorf("got %q", got)
		}
	})
}
