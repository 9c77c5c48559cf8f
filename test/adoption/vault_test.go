//go:build slow

package adoption

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

const migrateVault = "kmsd migrate vault --key shop "

type vault struct {
	*user
	address string
}

// post is quicker than Vault's command. It returns the response's data.
func (v vault) post(path string, in input) input {
	v.Helper()
	body, err := json.Marshal(in)
	v.check(err)
	r, err := http.NewRequestWithContext(v.Context(), http.MethodPost, v.address+"/v1/"+path, bytes.NewReader(body))
	v.check(err)
	r.Header.Set("X-Vault-Token", "root")
	response, err := http.DefaultClient.Do(r)
	v.check(err)
	defer response.Body.Close()
	var out struct {
		Data   input
		Errors []string
	}
	if err := json.NewDecoder(response.Body).Decode(&out); response.StatusCode >= 300 {
		v.Fatal(path, out.Errors, err)
	}
	return out.Data
}

func (v vault) put(name string, passwords ...string) {
	v.Helper()
	for _, password := range passwords {
		v.post("secret/data/"+name, input{"data": input{"password": password}})
	}
}

func testVault(u *user) {
	address := strings.Replace(testport.Addr(u), "127.0.0.1", "127.0.0.82", 1) // Vault also takes the next port
	v := vault{u, "http://" + address}
	u.start("vault server -dev -dev-root-token-id=root -dev-listen-address="+address, "Development mode should NOT")
	u.setenv("VAULT_ADDR=" + v.address)
	realcluster.Until(u, "the KV mount", func() bool { return u.command("vault read secret/config").Run() == nil })
	v.testVersions()
	v.testRefusals()
	v.testMutualTLS()
	v.testTransit()
}

func (v vault) testVersions() {
	v.put("shop/db", "first", "deleted", "destroyed", marker)
	v.put("shop/gone", marker, marker)
	v.put("shop/deep/100%25%20sure%3F", marker)
	v.post("secret/delete/shop/db", input{"versions": []int{2}})
	v.post("secret/destroy/shop/db", input{"versions": []int{3}})
	v.post("secret/delete/shop/gone", input{"versions": []int{2}})
	v.post("secret/metadata/shop/db", input{"custom_metadata": input{"team": "shop", "note": "a, b", "aws:x": "y", "long": strings.Repeat("x", 257)}})
	steps := manual.Steps(manual.Section(v, manual.MigrateFromVault, "Copy KV secrets"))
	catchUp := len(steps) - 1
	v.shell.Run(v, steps[:catchUp])
	v.migrate(0, migrateVault+"secret", `version 2 \(deleted\), version 3 \(deleted\), tag "aws:x".*"long".*"note"`, "skipped .*shop/gone", "shop/deep/100__sure_", "1 skipped, 2 unchanged")
	v.match(v.call("secretsmanager:DescribeSecret", input{"SecretId": "shop/db"}), `"Tags":\[{[^}]*},{[^}]*},{"Key":"kmsd:synced"[^}]*}\]`,
		`{"Key":"team","Value":"shop"}`, `"kmsd:source","Value":"`+v.address+`/secret/shop/db kv_`)
	v.migrate(0, migrateVault+"--yes --current-only --prefix last/ secret/shop/db", `last/shop/db +1 `)
	v.run(0, "kmsd secret get last/shop/db --field password", marker)
	v.run(0, "kmsd secret rollback shop/db; kmsd secret get shop/db", `{"password":"first"}$`)
	v.migrate(1, migrateVault+"--yes secret/shop/db", "Plan: 1 refused") // the rollback stays
	v.put("shop/deep/100%25%20sure%3F", "changed")
	v.shell.Run(v, steps[catchUp:])
	v.run(0, "kmsd secret get shop/db; kmsd secret get shop/deep/100__sure_", `^{"password":"first"}{"password":"changed"}$`)

	v.post("sys/mounts/team/v1", input{"type": "kv"})
	v.post("team/v1/shop/db", input{"password": marker})
	v.migrate(1, migrateVault+"--yes --overwrite team/v1/shop", "another source, .*/secret/shop/db")
	v.post("team/v1/a", input{"password": marker})
	v.post("team/v1/a/b", input{"id": 1<<53 + 1, "xml": `\u003c` + strings.Repeat("<a>&", 6000)})
	var calls atomic.Int32
	throttled := v.proxy(v.address, func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodGet {
			v.Errorf("Vault got %s %s", r.Method, r.URL)
		}
		if calls.Add(1)%3 != 0 {
			return false
		}
		w.WriteHeader(http.StatusTooManyRequests)
		return true
	})
	v.migrate(0, "VAULT_ADDR="+throttled+" "+migrateVault+"--yes --prefix v1/ team/v1/a", "waiting up to", "Result: 2 copied")
	v.run(0, "kmsd secret get v1/a/b --field xml", `^\\u003c(<a>&)+$`)
	v.run(0, "kmsd secret get v1/a/b --field id", "^9007199254740993$")
}

func (v vault) testRefusals() {
	for _, name := range []string{"a%20b", "a:b", "good", "private/x", "unreadable", strings.Repeat("x", 513)} {
		v.put("bad/"+name, marker)
	}
	v.put("bad/large", strings.Repeat(marker, 8000))
	v.post("sys/policies/acl/reader", input{"policy": `path "secret/*" { capabilities = ["read", "list"] }
path "secret/metadata/bad/private*" { capabilities = ["deny"] }
path "secret/data/bad/unreadable" { capabilities = ["deny"] }`})
	v.post("auth/token/create", input{"id": "reader", "policies": []string{"reader"}})
	v.migrate(1, "VAULT_TOKEN=reader "+migrateVault+"--yes secret/bad", `"bad/a b" has the same`, `"bad/a:b" has the same`, "large .*more than 64 KiB",
		"private/ .*listing the folder", "unreadable .*permission denied", "name is too long", "Result: 6 refused, 1 copied")
	v.post("sys/policies/acl/reader", input{"policy": `path "secret/+/shop/deep/*" { capabilities = ["read", "list"] }
path "secret/+/bad/good" { capabilities = ["read"] }`})
	for path, unknown := range map[string]string{"shop/deep": "secret", "bad/good": "folder"} {
		v.migrate(0, "VAULT_TOKEN=reader "+migrateVault+"secret/"+path, "whether this is a "+unknown, "1 skipped, 1 unchanged")
	}
	v.migrate(1, "VAULT_TOKEN=wrong "+migrateVault+"secret", "invalid|denied")
	v.migrate(1, migrateVault+"identity", `its type is "identity"`)
	redirecting := v.proxy(v.address, func(w http.ResponseWriter, r *http.Request) bool {
		http.Redirect(w, r, v.address+r.URL.Path, http.StatusTemporaryRedirect)
		return true
	})
	v.migrate(1, "VAULT_ADDR="+redirecting+" "+migrateVault+"secret", "it redirects")
}

func (v vault) testMutualTLS() {
	target, err := url.Parse(v.address)
	v.check(err)
	server := httptest.NewUnstartedServer(httputil.NewSingleHostReverseProxy(target))
	server.TLS, server.Config.ErrorLog = &tls.Config{ClientAuth: tls.RequireAnyClientCert}, log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	v.write("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	v.run(0, "openssl req -x509 -newkey ed25519 -nodes -subj /CN=client -keyout key.pem -out client.pem")
	command := "VAULT_CLIENT_CERT=client.pem VAULT_CLIENT_KEY=key.pem VAULT_ADDR=" + server.URL + " " + migrateVault + "secret/bad/good"
	v.migrate(1, command, "unknown authority")
	v.migrate(0, "VAULT_CACERT=ca.pem "+command, "1 unchanged")
}

// testTransit checks in kmsd what Vault has made before each move.
func (v vault) testTransit() {
	message := []byte("hello")
	bare := func(text any) string { return strings.TrimPrefix(text.(string), "vault:v1:") }
	v.post("sys/mounts/transit", input{"type": "transit"})
	for _, key := range []struct{ typ, spec, algorithm string }{
		{"ecdsa-p256", "ECC_NIST_P256", "ECDSA_SHA_256"}, {"ed25519", "ECC_NIST_EDWARDS25519", "ED25519_SHA_512"}, {"rsa-2048", "RSA_2048", "RSASSA_PSS_SHA_256"},
	} {
		v.post("transit/keys/"+key.typ, input{"type": key.typ})
		signature := bare(v.post("transit/sign/"+key.typ, input{"input": message, "salt_length": "hash"})["signature"])
		v.follow(manual.MigrateFromVault, "Move a Transit key pair", "release", key.typ, "ECC_NIST_P256", key.spec)
		v.match(v.call("kms:Verify", input{"KeyId": "alias/" + key.typ, "Message": message, "Signature": signature, "SigningAlgorithm": key.algorithm}), `Valid":true`)
	}
	ciphertext := bare(v.post("transit/encrypt/rsa-2048", input{"plaintext": message})["ciphertext"])
	v.follow(manual.MigrateFromVault, "Move a Transit key pair", "wrap-release", "wrap-oaep", "$KEY release", "$KEY oaep", "release", "rsa-2048",
		"ECC_NIST_P256", "RSA_2048", "SIGN_VERIFY", "ENCRYPT_DECRYPT")
	v.match(v.call("kms:Decrypt", input{"KeyId": "alias/oaep", "CiphertextBlob": ciphertext, "EncryptionAlgorithm": "RSAES_OAEP_SHA_256"}), `"aGVsbG8="`)

	v.post("transit/keys/tokens", input{})
	mac := bare(v.post("transit/hmac/tokens", input{"input": message})["hmac"])
	v.follow(manual.MigrateFromVault, "Move an HMAC key")
	v.match(v.call("kms:VerifyMac", input{"KeyId": "alias/tokens", "Message": message, "Mac": mac, "MacAlgorithm": "HMAC_SHA_256"}), `Valid":true`)

	v.write("order.vault", v.post("transit/encrypt/orders", input{"plaintext": message})["ciphertext"].(string))
	v.follow(manual.MigrateFromVault, "What cannot move")
	v.run(0, "kmsd decrypt order.enc", "^hello$")
}
