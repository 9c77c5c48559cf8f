//go:build slow

package kmip_test

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/mongocrypt"
)

func testPyKMIP(t *testing.T, s *site) {
	c := s.newClient(t, "scripts", "pykmip")
	config := writeFile(t, c.dir, "pykmip.conf", c.settings)
	python := func(args ...string) string {
		args = append([]string{"testdata/pykmip_client.py", config}, args...)
		return strings.TrimSpace(output(t, exec.CommandContext(t.Context(), "/usr/bin/python3", args...)))
	}
	id := python("work")
	s.SetEnabled(c.key, false)
	python("locked", id)
}

func testMongocrypt(t *testing.T, s *site) {
	c := s.newClient(t, "orders-app", "mongodb-driver")
	var options struct {
		KMSProviders map[string]any
		TLSOptions   map[string]struct{ TLSCAFile, TLSCertificateKeyFile string }
	}
	check(t, json.Unmarshal([]byte(c.settings), &options))
	files := options.TLSOptions["kmip"]
	config := tlsConfig(t, files.TLSCAFile, files.TLSCertificateKeyFile, files.TLSCertificateKeyFile)
	driver := func() *mongocrypt.Client {
		return mongocrypt.New(t, mongocrypt.BSON(options.KMSProviders), s.address, config)
	}

	dataKey, err := driver().CreateDataKey(mongocrypt.BSON(map[string]any{"provider": "kmip"}))
	check(t, err)
	field := mongocrypt.BSON(map[string]any{"v": line})
	encrypted, err := driver().Encrypt(dataKey, field)
	check(t, err)
	if bytes.Contains(encrypted, []byte(line)) {
		t.Fatal("the encrypted field contains the plaintext")
	}
	if decrypted, err := driver().Decrypt(dataKey, encrypted); err != nil || !bytes.Equal(decrypted, field) {
		t.Fatalf("decrypted %q, %v", decrypted, err)
	}

	s.SetEnabled(c.key, false)
	if _, err := driver().Decrypt(dataKey, encrypted); err == nil || !strings.Contains(err.Error(), "disabled") {
		t.Fatalf("decrypting with a disabled key: %v", err)
	}
}
