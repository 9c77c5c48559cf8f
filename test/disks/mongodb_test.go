//go:build disks

package disks

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/test/manual"
	"github.com/kmsd/kmsd/internal/test/realcluster"
)

// testMongoDB gives the page's settings to libmongocrypt.
func testMongoDB(t *testing.T, c *realcluster.Cluster) {
	key := c.NewKey("alias/mongodb")
	page := strings.NewReplacer(
		"AKIAEXAMPLE", c.AccessKeyID, "SECRETEXAMPLE", c.SecretAccessKey, exampleARN, key,
		"kms.example.com:9400", strings.TrimPrefix(c.Nodes[0].Endpoint, "https://"),
	).Replace(manual.Read(t, manual.Databases))
	var providers, masterKey map[string]any
	check(t, json.Unmarshal([]byte(codeBlocks(page, "json")[0]), &providers))
	check(t, json.Unmarshal([]byte(codeBlocks(page, "json")[1]), &masterKey))
	masterKey["provider"] = "aws"
	newClient := func() *mongocrypt { return newMongocrypt(t, c, bson(providers)) } // each has an empty key cache

	dataKey, err := newClient().createDataKey(bson(masterKey))
	check(t, err)
	field := bson(map[string]any{"v": cardNumber})
	encrypted, err := newClient().encrypt(dataKey, field)
	check(t, err)
	if bytes.Contains(encrypted, []byte(cardNumber)) {
		t.Fatal("the encrypted field contains the plaintext")
	}
	if decrypted, err := newClient().decrypt(dataKey, encrypted); err != nil || !bytes.Equal(decrypted, field) {
		t.Fatalf("decrypted %q, %v", decrypted, err)
	}

	c.SetEnabled(key, false)
	if _, err := newClient().decrypt(dataKey, encrypted); err == nil || !strings.Contains(err.Error(), "DisabledException") {
		t.Fatalf("decrypting with a disabled key: %v", err)
	}
}

// bson encodes a document of strings and documents.
func bson(document map[string]any) []byte {
	const stringType, documentType = "\x02", "\x03"
	out := make([]byte, 4)
	for name, value := range document {
		if text, ok := value.(string); ok {
			out = append(out, stringType+name+"\x00"...)
			out = binary.LittleEndian.AppendUint32(out, uint32(len(text)+1))
			out = append(out, text+"\x00"...)
		} else {
			out = append(out, documentType+name+"\x00"...)
			out = append(out, bson(value.(map[string]any))...)
		}
	}
	out = append(out, 0)
	binary.LittleEndian.PutUint32(out, uint32(len(out)))
	return out
}
