package webidentity_test

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
)

// modulus has 2,048 bits, and both characters in which the alphabets of base64 differ.
var modulus = bytes.Repeat([]byte{0xfb}, 256)

// jwk returns a good RSA key with some members changed.
func jwk(changed obj) obj {
	key := obj{"kty": "RSA", "kid": "one", "n": base64.RawURLEncoding.EncodeToString(modulus), "e": "AQAB"}
	maps.Copy(key, changed)
	return key
}

func jwks(t *testing.T, keys ...obj) string {
	t.Helper()
	text, err := json.MarshalIndent(obj{"keys": keys}, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func saved(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestHarmlessFlawsInKeys(t *testing.T) {
	t.Parallel()
	want := &rsa.PublicKey{N: new(big.Int).SetBytes(modulus), E: 65537}
	for _, changed := range []obj{
		{"x5t": base64.URLEncoding.EncodeToString(make([]byte, 20))}, {"x5t": strings.Repeat("ab", 20)}, {"x5t#S256": "?"},
		{"x5c": []string{"AAAA"}}, {"x5c": "AAAA"}, {"x5u": "://"}, {"x": 1}, {"exp": json.Number("1e999")},
		{"n": base64.URLEncoding.EncodeToString(modulus)}, {"n": base64.StdEncoding.EncodeToString(modulus)},
	} {
		keys, err := webidentity.ParseKeys([]byte(jwks(t, jwk(changed))))
		if err != nil || keys[0].KeyID != "one" || !want.Equal(keys[0].Key) {
			t.Errorf("%v: got %v, %v", changed, keys, err)
		}
	}
}

func TestUnusableKeysAreNamed(t *testing.T) {
	t.Parallel()
	for want, changed := range map[string]obj{
		`key 1 (kid "one"): it is a private key`: {"d": "AQAB"},
		`"kty" is not "RSA", "EC" or "OKP"`:      {"kty": "rsa"},
		`"e" is missing or not a string`:         {"e": 65537},
		`"use" is not "sig"`:                     {"use": "tls"},
		`"use" is not a string`:                  {"use": []string{"enc"}},
		`"alg" is not a string`:                  {"alg": 256},
		"illegal base64":                         {"n": "!"},
		"it has 1024 bits":                       {"n": base64.RawURLEncoding.EncodeToString(modulus[:128])},
		`(kid "\x1b[2J")`:                        {"kid": "\x1b[2J", "kty": nil},
	} {
		if _, err := webidentity.ParseKeys([]byte(jwks(t, jwk(changed)))); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", changed, err, want)
		}
	}
	_, err := webidentity.ParseKeys([]byte(`{"keys":[{}` + strings.Repeat(",{}", 999) + `]}`))
	if err == nil || len(err.Error()) > 1000 || !strings.HasSuffix(err.Error(), "and 995 more") {
		t.Errorf("a thousand keys: got %v", err)
	}
}

// A key that is left out is logged once, not each time that the set is read.
func TestSkippedKeysAreLogged(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	others := jwks(t, jwk(obj{"kid": "broken", "e": nil}), jwk(obj{"kid": "encrypts", "use": "enc"}))
	good := fakeissuer.JWKS(map[string]crypto.PublicKey{"one": c.issuer.Key.Public()})
	set := strings.TrimSuffix(string(good), "]}") + "," + others[strings.Index(others, "[")+1:]
	c.issuer.Answer(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/keys" {
			fmt.Fprint(w, "\ufeff"+set)
			return
		}
		fmt.Fprintf(w, "\ufeff"+`{"issuer":%q,"jwks_uri":%q}`, c.issuer.URL, c.issuer.URL+"/keys")
	})
	for name, files := range map[string]map[string]string{"fetched": nil, "from a file": {c.issuer.URL: saved(t, set)}} {
		var log bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&log, nil))
		source := fakeissuer.NewKeySource(logger, c.now)
		c.nodes[0] = webidentity.NewVerifier(webidentity.Config{Ask: source.Answer, Files: files, Logger: logger, Now: c.now})
		for range 2 {
			_, err := c.check(t, 0, c.issuer.Sign(t, c.claims(nil)))
			wantError(t, name, err, "")
			c.pass(10 * time.Minute)
		}
		if got := log.String(); strings.Count(got, "broken") != 1 || strings.Contains(got, "encrypts") {
			t.Errorf("%s: the log has %q", name, got)
		}
	}
}

func TestKeyFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	good := jwks(t, jwk(nil))
	longest := good + strings.Repeat(" ", 1<<20-len(good))
	utf16 := func(ascii string) string { return "\xff\xfe" + strings.Join(strings.Split(ascii, ""), "\x00") + "\x00" }
	for _, tt := range []struct{ name, text, want string }{
		{"a byte order mark and CRLF", "\ufeff" + strings.ReplaceAll(good, "\n", "\r\n") + "\r\n\r\n", ""},
		{"UTF-16", utf16(good), ""},
		{"the longest in UTF-16", utf16(longest), ""},
		{"too long", longest + " ", "it is longer than 1048576 bytes"},
		{"too long in UTF-16", utf16(longest + " "), "it is longer than 1048576 bytes"},
		{"a comment before", "# staging\n" + good, "line 1, column 1: JSON does not allow comments"},
		{"a comment inside", utf16(strings.Replace(good, "\n", "\n // staging\n", 1)), "line 2, column 2: JSON does not allow comments"},
		{"a comment behind", good + " /* staging */", "column 3: JSON does not allow comments"},
		{"curly quotes", `{“keys”:[]}`, "line 1, column 2: a curly quotation mark (U+201C) is not allowed here"},
		{"truncated", `{"keys":[{"x5u":"https:/`, "it is empty or truncated"},
		{"empty", "", "it is empty or truncated"},
	} {
		keys, err := webidentity.ReadKeys(saved(t, tt.text))
		if tt.want == "" && len(keys) != 1 || tt.want != "" && (err == nil || !strings.HasSuffix(err.Error(), tt.want)) {
			t.Errorf("%s: got %d keys and %v, want %q", tt.name, len(keys), err, tt.want)
		}
	}
}
