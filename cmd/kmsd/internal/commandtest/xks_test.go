package commandtest

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"io"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testsign"
	"github.com/kmsd/kmsd/wire/admin"
)

// clientCA is a CA that issues client certificates like those of AWS KMS. Its own
// certificate is in a file.
type clientCA struct {
	t    *testing.T
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	file string
}

func newClientCA(t *testing.T) *clientCA {
	t.Helper()
	a := &clientCA{t: t, file: filepath.Join(t.TempDir(), "clients.pem")}
	a.cert = &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "clients"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	pair := a.issue(a.cert)
	a.key = pair.PrivateKey.(*ecdsa.PrivateKey)
	if err := os.WriteFile(a.file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}), 0o600); err != nil {
		t.Fatal(err)
	}
	return a
}

func (a *clientCA) issue(template *x509.Certificate) tls.Certificate {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	signer := a.key
	if signer == nil {
		signer = key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key.Public(), signer)
	if err != nil {
		a.t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// named returns a client's certificate.
func (a *clientCA) named(name string) tls.Certificate {
	a.t.Helper()
	return a.issue(&x509.Certificate{SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
}

// externalStore plays the role of AWS KMS calling a node's key store.
type externalStore struct {
	t    *testing.T
	http *http.Client
	addr string
	admin.KeyStoreCredential
}

const requestMetadata = `"requestMetadata":{"awsPrincipalArn":"arn:aws:iam::123456789012:user/Alice","kmsKeyArn":"arn:aws:kms:eu-test-1:123456789012:key/a","kmsOperation":"Encrypt","kmsRequestId":"1"}`

// ask signs and sends a request, and returns the response's status and fields.
func (e *externalStore) ask(path, more string) (status int, body map[string]string) {
	e.t.Helper()
	text := "{" + requestMetadata + more + "}"
	r, err := http.NewRequestWithContext(e.t.Context(), http.MethodPost, "https://"+e.addr+e.URIPathPrefix+"/kms/xks/v1"+path, strings.NewReader(text))
	if err != nil {
		e.t.Fatal(err)
	}
	signer := aws.Credentials{AccessKeyID: e.AccessKeyID, SecretAccessKey: string(e.SecretAccessKey)}
	if err := testsign.Sign(r, text, signer, "kms-xks-proxy", testRegion, time.Now()); err != nil {
		e.t.Fatal(err)
	}
	res, err := e.http.Do(r)
	if err != nil {
		e.t.Fatal(err)
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if err != nil {
		e.t.Fatal(err)
	}
	body = map[string]string{}
	if path != "/health" {
		if err := json.Unmarshal(answer, &body); err != nil {
			e.t.Fatalf("%s answered %q: %v", path, answer, err)
		}
	}
	return res.StatusCode, body
}

// TestExternalKeyStore has AWS KMS use a key of a node over mutual TLS, until the key is disabled.
func TestExternalKeyStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		addr, clients := m.freeAddr(), newClientCA(t)
		caFile, certFile, keyFile := testkit.WriteServerCertificate(t, t.TempDir())
		n := m.newNode("xks: {listen: '" + addr + "', cert: " + certFile + ", key: " + keyFile + ", client-roots: " + clients.file + ", client-name: cks.kms.eu-test-1.amazonaws.com}\n")
		n.init()
		n.serve()
		n.asRoot()
		made, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{})
		if err != nil {
			t.Fatal(err)
		}
		connect := func(certificates ...tls.Certificate) *http.Client {
			client := n.https(caFile)
			client.Transport.(*http.Transport).TLSClientConfig.Certificates = certificates
			return client
		}
		store := &externalStore{t: t, addr: addr, http: connect(clients.named("cks.kms.eu-test-1.amazonaws.com")), KeyStoreCredential: n.newKeyStore("xks", "create", "archive", "--key", *made.KeyMetadata.Arn)}
		for name, client := range map[string]*http.Client{"no certificate": connect(), "another name": connect(clients.named("cks.kms.eu-test-2.amazonaws.com")), "another CA": connect(newClientCA(t).named("cks.kms.eu-test-1.amazonaws.com"))} {
			if res, err := client.Get("https://" + addr + "/readyz"); err == nil {
				res.Body.Close()
				t.Errorf("%s: the node answers %s", name, res.Status)
			}
		}
		n.wantInvalid("certificate 2 refused")

		if status, _ := store.ask("/health", ""); status != http.StatusOK {
			t.Errorf("health: got %d", status)
		}
		key := "/keys/" + *made.KeyMetadata.KeyId
		status, parts := store.ask(key+"/encrypt", `,"plaintext":"SGVsbG8gV29ybGQh","encryptionAlgorithm":"AES_GCM"`)
		if status != http.StatusOK {
			t.Fatalf("encrypt: got %d %v", status, parts)
		}
		text, err := json.Marshal(parts)
		if err != nil {
			t.Fatal(err)
		}
		ciphertext := "," + string(bytes.Trim(text, "{}")) + `,"encryptionAlgorithm":"AES_GCM"`
		if status, got := store.ask(key+"/decrypt", ciphertext); status != http.StatusOK || got["plaintext"] != "SGVsbG8gV29ybGQh" {
			t.Errorf("decrypt: got %d %v", status, got)
		}
		if _, err := n.kms().DisableKey(t.Context(), &awskms.DisableKeyInput{KeyId: made.KeyMetadata.KeyId}); err != nil {
			t.Fatal(err)
		}
		if status, got := store.ask(key+"/decrypt", ciphertext); status != http.StatusBadRequest || got["errorName"] != "InvalidStateException" {
			t.Errorf("decrypt with a disabled key: got %d %v", status, got)
		}
		n.rotateStore(store)
	})
}

// newKeyStore runs a command that prints a credential.
func (n *testNode) newKeyStore(args ...string) (out admin.KeyStoreCredential) {
	n.t.Helper()
	got := n.run(append(args, "--json", "--config", n.config, "--data", n.data)...)
	if got.code != cli.ExitOK {
		n.t.Fatalf("%q: %+v", args, got)
	}
	if err := json.Unmarshal([]byte(got.out), &out); err != nil {
		n.t.Fatal(err)
	}
	return out
}

// rotateStore rotates the credential and deletes the key store.
func (n *testNode) rotateStore(store *externalStore) {
	n.t.Helper()
	run := func(want string, args ...string) {
		n.t.Helper()
		if got := n.run(append(append([]string{"xks"}, args...), "--config", n.config, "--data", n.data)...); got.code != cli.ExitOK || !strings.Contains(got.out, want) {
			n.t.Errorf("%q: %+v, want %s", args, got, want)
		}
	}
	old := store.KeyStoreCredential
	store.KeyStoreCredential = n.newKeyStore("xks", "rotate", "archive")
	n.wantPrinted(n.run("xks", "rotate", "archive", "--cancel", "--data", n.data), cli.ExitUsage, "last two minutes")
	store.ask("/health", "")
	run("Only the credential "+store.AccessKeyID+" is valid.", "rotate", "archive", "--finish")
	store.KeyStoreCredential, old = old, store.KeyStoreCredential
	if status, _ := store.ask("/health", ""); status != http.StatusUnauthorized {
		n.t.Errorf("the old credential: got %d", status)
	}
	store.KeyStoreCredential = old
	run("The key store archive was updated.", "set", "archive", "--via", "s3.*", "--rate", "1800")
	run("--via=s3.* --rate=1800", "list")
	run("The key store archive was updated.", "set", "archive", "--via=*", "--rate", "0")
	run("--via=* ", "list")
	run("The key store archive was deleted.", "delete", "archive", "--yes")
	if status, _ := store.ask("/health", ""); status != http.StatusUnauthorized {
		n.t.Errorf("a deleted key store: got %d", status)
	}
}
