package seed

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const sample = `keys:
  - alias: orders
    description: |
      Größe
      two
secrets:
  - name: db
    value: 007
    key: orders
parameters:
  - {name: /a, value: 1.10}
  - {name: /b, value: no}
`

// bodies returns the requests of a file.
func bodies(t *testing.T, text string) (out []string) {
	t.Helper()
	file, err := parse([]byte(text), "123456789012", "us-east-1")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range slices.Concat(file.stages[:]...) {
		body, _ := json.Marshal(c.in) // parse has done the same
		out = append(out, c.preset.ID+string(body))
	}
	return out
}

func TestValuesAreTakenAsWritten(t *testing.T) {
	t.Parallel()
	got := strings.Join(bodies(t, sample+"  - {name: /c, value: 'a\u00a0 b'}\n"), "")
	for _, want := range []string{`"SecretString":"007"`, `"Value":"1.10"`, `"Value":"no"`, `"Größe\ntwo\n"`, "a\u00a0 b"} {
		if !strings.Contains(got, want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	crlf := strings.ReplaceAll(sample, "\n", "\r\n")
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+crlf))) // of a fixed size
	want := bodies(t, sample)
	for name, text := range map[string]string{
		"CRLF": crlf, "byte-order mark": "\ufeff" + sample, "UTF-16": string(wide),
		"no-break spaces":  strings.ReplaceAll(sample, "  ", "\u00a0\u00a0"),
		"document markers": "%YAML 1.2\n---\n" + sample + "...\n---\n",
		"Latin-1 comment":  "# Gr\xf6\xdfe\n" + sample + "aliases:\n",
		"anchors":          strings.NewReplacer("alias: orders", "alias: &k orders", "key: orders", "key: *k").Replace(sample),
		"JSON": `{
	"keys": [{"alias": "alias/orders", "description": "Gr\u00f6\u00dfe\ntwo\n"}],
	"secrets": [{"name": "db", "value": "007", "key": "orders"}],
	"parameters": [{"name": "\/a", "value": 1.10}, {"name": "/b", "value": "no"}]
}`,
	} {
		t.Run(name, func(t *testing.T) {
			if got := bodies(t, text); !reflect.DeepEqual(got, want) {
				t.Errorf("got %q\nwant %q", got, want)
			}
		})
	}
}

var badFiles = map[string]string{
	"# nothing\n":                                        "line 1: the file is empty",
	"- a":                                                "line 1: a seed file must be a mapping",
	"Keys:\n  Symmetric: {}":                             "line 1: unknown field Keys: the fields of a seed file are keys, aliases, secrets, parameters, users, roles\nTo convert",
	"\nkey: []":                                          "line 2: unknown field key: the fields of a seed file are keys,",
	"keys:\n  alias: a":                                  "line 2: keys must be a list",
	"keys:\n\t- alias: a":                                "line 2, column 1: YAML is indented with spaces",
	"keys: []\nkeys: []":                                 "line 2, column 1: this key is already defined",
	"keys: []\n---\nsecrets: []":                         "line 3: a second YAML document",
	"keys:\n- spec: HMAC_256":                            "line 2: a key needs an alias or an id",
	"keys:\n- alias: a\n- alias: alias/a":                "line 3: this alias is already defined in line 2",
	"keys:\n- alias: aws/ssm":                            "line 2: aliases that begin with aws/ are reserved",
	"keys:\n- alias: a b":                                "line 2: CreateAlias: ",
	"keys:\n- id: 1":                                     "line 2: id must be a UUID",
	"keys:\n- alias: a\n  spec: AES":                     "line 3: spec must be one of",
	"keys:\n- alias: a\n  usage: sign":                   "line 2: CreateKey: ",
	"keys:\n- alias: a\n  region: Mars":                  "line 3: region is not a valid Region name",
	"keys:\n- alias: a\n  material: aGk=":                "line 3: material is not a key of spec SYMMETRIC_DEFAULT, which needs 32 bytes",
	"keys:\n- alias: a\n  material: hunter2":             "line 3: material is not base64",
	"aliases:\n- {name: a, key: b}":                      "line 2: key must be the alias or ID of a key that this file defines in us-east-1",
	"secrets:\n- name: a":                                "line 2: value is required",
	"secrets:\n- name: a\n  value: #hunter2":             "line 3: value is empty",
	"secrets:\n- name: a\n  value: *hunter2":             "line 3: there is no such anchor",
	"secrets:\n- name: a\n  value: !hunter2 a":           "line 3: a value that begins with ! must be in quotes",
	"secrets:\n- name: a\n  value: 'hunter2":             "line 3, column 10: the closing quotation mark is missing",
	"secrets:\n- name: a\n  value: hunter2\xf6":          "line 3: this is not valid UTF-8",
	"secrets:\n- name: a\n  value: {\"a\": \"hunter2\"}": "line 3: value must be text: if it is JSON, put it in single quotes",
	"secrets:\n- {name: a, value: x, hunter2}":           "line 2: unknown field: ",
	"secrets:\n- name: a\n  value: hunter2" + strings.Repeat("x", 65536): "line 2: CreateSecret: ",
	"parameters:\n- {name: a, value: x}\n- {name: /a, value: y}":         "line 3: this parameter is already defined in line 2",
	"keys:\n" + strings.Repeat("[", 1000):                                "line 2: this is nested too deeply",

	"users:\n- name: a\n- name: A":                                       "line 3: this user is already defined in line 2",
	"roles:\n- name: a\n  policy: {Statement: [{Action: [kms:Sign]}]}":   "line 3: this list must contain text",
	"roles:\n- name: a b":                                                "line 2: CreateRole: ",
	"roles:\n- name: a\n  managed-policies: b":                           "line 3: managed-policies must be a list",
	"users:\n- {name: a, secret-access-key: hunter2}":                    "line 2: access-key-id is required",
	"users:\n- {name: a, access-key-id: hunter2/, secret-access-key: x}": "line 2: access-key-id must be up to 128",
	"users:\n- {name: a, access-key-id: hunter2, secret-access-key: ''}": "line 2: secret-access-key is required",
}

func TestBadFiles(t *testing.T) {
	t.Parallel()
	for text, want := range badFiles {
		_, err := parse([]byte(text), "123456789012", "us-east-1")
		if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.60q: got %.200v, want %s", text, err, want)
		}
	}
}

func TestErrorAboutALongValueIsShort(t *testing.T) {
	t.Parallel()
	_, err := parse([]byte("keys:\n- alias: a\n  description: "+strings.Repeat("x", 10000)), "123456789012", "us-east-1")
	if err == nil || len(err.Error()) > 500 || !strings.Contains(err.Error(), "at 'description' failed to satisfy") {
		t.Errorf("got %.600v", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(sample)
	for text := range badFiles {
		f.Add(text[:min(len(text), 200)])
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := parse([]byte(text), "123456789012", "us-east-1"); err != nil && !strings.HasPrefix(err.Error(), "line ") &&
			!strings.Contains(err.Error(), "not valid YAML") {
			t.Errorf("the error names no line: %v", err)
		}
	})
}

func TestOwnPrivateKey(t *testing.T) {
	t.Parallel()
	secret, public, err := derive(awstypes.ECCNistP256, "any")
	if err != nil {
		t.Fatal(err)
	}
	key, _ := x509.ParsePKCS8PrivateKey(secret) // derive has checked it
	sec1, _ := x509.MarshalECPrivateKey(key.(*ecdsa.PrivateKey))
	for _, block := range []*pem.Block{{Type: "PRIVATE KEY", Bytes: secret}, {Type: "EC PRIVATE KEY", Bytes: sec1}} {
		indented := strings.ReplaceAll(string(pem.EncodeToMemory(block)), "\n", "\n    ")
		file, err := parse([]byte("keys:\n- alias: a\n  spec: ECC_NIST_P256\n  material: |\n    "+indented), "123456789012", "us-east-1")
		if err != nil || !bytes.Equal(file.stages[keyStage][0].preset.Public, public) {
			t.Errorf("%s: another key, or %v", block.Type, err)
		}
	}
}

func TestOwnSecp256k1Key(t *testing.T) {
	t.Parallel()
	sec1, _ := asn1.Marshal(struct {
		Version int
		Key     []byte
		Curve   asn1.ObjectIdentifier `asn1:"explicit,tag:0"`
	}{1, bytes.Repeat([]byte{7}, 32), asn1.ObjectIdentifier{1, 3, 132, 0, 10}})
	material := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: sec1})
	for spec, valid := range map[awstypes.KeySpec]bool{awstypes.ECCSecgP256K1: true, awstypes.ECCNistP256: false} {
		_, err := parse(fmt.Appendf(nil, "keys:\n- alias: a\n  spec: %s\n  material: %q", spec, material), "123456789012", "us-east-1")
		if valid != (err == nil) {
			t.Errorf("as %s: %v", spec, err)
		}
	}
}

// Users' fixtures depend on these values, so they must never change. The larger RSA sizes take too
// long, and have no code of their own.
func TestDerivedKeysNeverChange(t *testing.T) {
	t.Parallel()
	all := sha256.New()
	for _, spec := range slices.Sorted(maps.Keys(derivations)) {
		if spec == awstypes.RSA3072 || spec == awstypes.RSA4096 {
			continue
		}
		secret, public, err := derive(spec, "1234abcd-12ab-34cd-56ef-1234567890ab")
		if err != nil {
			t.Fatalf("%s: %v", spec, err)
		}
		if spec.Asymmetric() {
			all.Write(public)
			_, err = crypto.OpenPrivateKey(spec, secret, public)
		} else {
			all.Write(secret)
		}
		if err != nil {
			t.Errorf("%s: %v", spec, err)
		}
	}
	if got, want := fmt.Sprintf("%x", all.Sum(nil)), "cba2d13a4e30909adc1ab52c2107df882cf28be2a0566f0faca652d957593cb5"; got != want {
		t.Errorf("the keys have the digest %s, want %s", got, want)
	}
}
