//go:build slow

package disks

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/mongocrypt"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// testMongoDB gives the page's settings to libmongocrypt.
func testMongoDB(t *testing.T, c *realcluster.Cluster) {
	key := c.NewKey("alias/mongodb")
	address := strings.TrimPrefix(c.Nodes[0].Endpoint, "https://")
	page := strings.NewReplacer(
		"AKIAEXAMPLE", c.AccessKeyID, "SECRETEXAMPLE", c.SecretAccessKey, exampleARN, key,
		"kms.example.com:9400", address,
	).Replace(manual.Read(t, manual.Databases))
	var providers, masterKey map[string]any
	check(t, json.Unmarshal([]byte(codeBlocks(page, "json")[0]), &providers))
	check(t, json.Unmarshal([]byte(codeBlocks(page, "json")[1]), &masterKey))
	masterKey["provider"] = "aws"
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(readFile(t, c.CAFile))
	newClient := func() *mongocrypt.Client {
		return mongocrypt.New(t, mongocrypt.BSON(providers), address, &tls.Config{RootCAs: roots})
	}

	dataKey, err := newClient().CreateDataKey(mongocrypt.BSON(masterKey))
	check(t, err)
	field := mongocrypt.BSON(map[string]any{"v": cardNumber})
	encrypted, err := newClient().Encrypt(dataKey, field)
	check(t, err)
	if bytes.Contains(encrypted, []byte(cardNumber)) {
		t.Fatal("the encrypted field contains the plaintext")
	}
	if decrypted, err := newClient().Decrypt(dataKey, encrypted); err != nil || !bytes.Equal(decrypted, field) {
		t.Fatalf("decrypted %q, %v", decrypted, err)
	}

	c.SetEnabled(key, false)
	if _, err := newClient().Decrypt(dataKey, encrypted); err == nil || !strings.Contains(err.Error(), "DisabledException") {
		t.Fatalf("decrypting with a disabled key: %v", err)
	}
}
