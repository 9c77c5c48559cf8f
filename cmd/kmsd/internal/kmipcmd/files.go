package kmipcmd

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/text/textfile"
	"github.com/kmsd/kmsd/service/kmipapi/kmipcert"
	"github.com/kmsd/kmsd/wire/admin"
)

// The files of a client's directory.
const (
	kmipCAFile   = "ca.pem"
	kmipCertFile = "client-cert.pem"
	kmipKeyFile  = "client-key.pem"
	kmipBothFile = "client.pem" // the certificate and the key
	// kmipServerCAFile verifies a listener that has kmip.cert. A renewal leaves it unchanged.
	kmipServerCAFile = "server-ca.pem"
	// kmipPendingFile has the client's name for as long as a generated key lacks its certificate.
	kmipPendingFile = "pending"
)

// kmipFiles is embedded by the commands that issue a certificate.
type kmipFiles struct {
	Out     string `short:"o" placeholder:"DIR" help:"The directory for client-key.pem, client-cert.pem, client.pem, which has both, and ca.pem. Default: ./NAME."`
	Days    int    `default:"730" help:"The certificate's validity period in days, at most 3650."`
	KeyType string `default:"rsa" enum:"rsa,ecdsa" help:"The type of a new key pair: rsa (2,048 bits), which the most products accept, or ecdsa (P-256)."`
	CSR     string `name:"csr" placeholder:"FILE" help:"Use this PEM signing request instead of generating a key pair. Its subject must be /O=ACCOUNT/CN=NAME."`

	// generated is set once this command has written a private key.
	generated bool
	// resumed is set if it uses the key of an earlier run, which the cluster may have accepted.
	resumed bool
}

func (f *kmipFiles) checkDays() error {
	if f.Days < 1 || f.Days > 3650 {
		return errors.New("--days must be 1 to 3650")
	}
	return nil
}

func (f *kmipFiles) dir(name string) string {
	dir := cmp.Or(f.Out, name)
	if absolute, err := filepath.Abs(dir); err == nil {
		return absolute
	}
	return dir
}

func (f *kmipFiles) keyPath(name string) string { return filepath.Join(f.dir(name), kmipKeyFile) }

func (f *kmipFiles) pendingPath(name string) string {
	return filepath.Join(f.dir(name), kmipPendingFile)
}

// newRequest returns the signing request for a new key pair. It saves a generated key first, so that the
// cluster never has a client whose key is lost.
func (f *kmipFiles) newRequest(account, name string) (string, error) {
	if _, err := os.Lstat(f.keyPath(name)); err == nil {
		return f.resume(account, name)
	}
	if f.CSR != "" {
		return readRequest(f.CSR)
	}
	key, err := f.generate()
	if err != nil {
		return "", fmt.Errorf("generating the private key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err == nil {
		err = durable.MkdirAll(f.dir(name))
	}
	if err == nil {
		err = durable.WriteFile(f.pendingPath(name), []byte(name))
	}
	if err == nil {
		err = durable.CreateFile(f.keyPath(name), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	}
	if err != nil {
		return "", fmt.Errorf("saving the private key: %w", err)
	}
	f.generated = true
	return kmipcert.NewRequest(key, account, name)
}

// resume returns the signing request for the key that a failed run has left for the same client.
func (f *kmipFiles) resume(account, name string) (string, error) {
	if f.CSR != "" || !f.isPending(name) {
		return "", cli.Usagef("%s exists: name another directory with --out", f.keyPath(name))
	}
	key, err := f.savedKey(name)
	if err != nil {
		return "", err
	}
	f.resumed = true
	return kmipcert.NewRequest(key, account, name)
}

func (f *kmipFiles) isPending(name string) bool {
	text, err := bounded.ReadFile(f.pendingPath(name), bounded.DefaultLimit)
	return err == nil && string(text) == name
}

func (f *kmipFiles) generate() (crypto.Signer, error) {
	if f.KeyType == "ecdsa" {
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	return rsa.GenerateKey(rand.Reader, 2048)
}

// readRequest returns only the signing request in a file, which may also hold its private key.
func readRequest(path string) (string, error) {
	text, err := bounded.ReadFile(path, bounded.DefaultLimit)
	if err != nil {
		return "", fmt.Errorf("reading --csr: %w", err)
	}
	if err := textfile.CheckEncoding(text); err != nil {
		return "", cli.Usagef("--csr: %s: %v", path, err)
	}
	for block, rest := pem.Decode(textfile.PEM(text)); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, "CERTIFICATE REQUEST") {
			return string(pem.EncodeToMemory(block)), nil
		}
	}
	return "", cli.Usagef("--csr: %s contains no signing request in PEM", path)
}

// abandon returns the error of a failed run. It removes a generated key if the cluster has refused the
// call and keeps nothing that belongs to the key.
func (f *kmipFiles) abandon(name string, err error) error {
	switch {
	case f.generated && isRefused(err) && !errors.Is(err, errRoleRemains):
		err = errors.Join(err, os.Remove(f.keyPath(name)), os.Remove(f.pendingPath(name)))
		_ = os.Remove(f.dir(name)) // only if it is empty
	case f.generated || f.resumed:
		return fmt.Errorf("%w\nThe private key stays in %s. Repeat the command to continue with it", err, f.dir(name))
	}
	return err
}

func (f *kmipFiles) savedKey(name string) (crypto.Signer, error) {
	text, err := bounded.ReadFile(f.keyPath(name), bounded.DefaultLimit)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	parsed, _ := x509.ParsePKCS8PrivateKey(cmp.Or(block, new(pem.Block)).Bytes)
	key, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, cli.Usagef("%s is not a PKCS #8 private key in PEM: name another directory with --out", f.keyPath(name))
	}
	return key, nil
}

// savedFingerprint identifies the private key in the directory. It returns nil if there is none.
func (f *kmipFiles) savedFingerprint(name string) (*string, error) {
	key, err := f.savedKey(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	sum := sha256.Sum256(public)
	return new(hex.EncodeToString(sum[:])), err
}

// save writes the certificates, and the combined file if the directory has the private key.
func (f *kmipFiles) save(name string, out *admin.KMIPCredential) error {
	files := map[string][]byte{kmipCAFile: []byte(out.CA), kmipCertFile: []byte(out.Certificate)}
	if key, err := bounded.ReadFile(f.keyPath(name), bounded.DefaultLimit); err == nil {
		files[kmipBothFile] = slices.Concat(files[kmipCertFile], key)
	}
	err := durable.MkdirAll(f.dir(name))
	for file, content := range files {
		err = cmp.Or(err, durable.WriteFile(filepath.Join(f.dir(name), file), content))
	}
	if err == nil && f.isPending(name) {
		err = os.Remove(f.pendingPath(name))
	}
	if err != nil {
		return fmt.Errorf("the certificate was issued but not saved; kmsd kmip client renew %s fetches it again: %w", name, err)
	}
	return nil
}
